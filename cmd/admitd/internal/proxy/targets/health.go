package targets

import "time"

// Health is the state of a target. Only connections, probes and responses change it: how long a caller is willing to
// wait says nothing about the target.
type Health int

const (
	// Healthy is the state of a new target.
	Healthy Health = iota
	// Down means that connecting failed. After each backoff, one call tries to connect. If that fails, its request
	// was not sent, so it can go to another target.
	Down
	// Stuck means that the target lists its models, but generates no token. It may only be full, so its running calls
	// continue.
	Stuck
	// Silent means that the target does not even list its models. Calls whose callers have left are cancelled,
	// after a grace period for background calls that it has accepted.
	Silent
	// Lost means that the target has sent nothing during probesForLoss probes. Its calls are cancelled if others need
	// their slots and another target is healthy, except for background calls that it has accepted.
	Lost

	healthStates
)

func (h Health) String() string {
	return [healthStates]string{"healthy", "down", "stuck", "silent", "lost"}[h]
}

// Unresponsive reports whether the target does not list its models.
func (h Health) Unresponsive() bool { return h == Silent || h == Lost }

// FailsProbes reports whether the target fails to list its models or to generate a token when probed.
func (h Health) FailsProbes() bool { return h == Stuck || h.Unresponsive() }

// yieldsTo reports whether a target in state h gets no new calls while a target in state other could serve them.
func (h Health) yieldsTo(other Health) bool {
	return (h.FailsProbes() && other == Healthy) || (h.Unresponsive() && other == Stuck)
}

// Event is something that was observed of a target.
type Event int

const (
	connected Event = iota
	connectFailed
	// gotOutput is a model's output. gotData is any part of a response, such as an error, which a hung server still sends.
	gotOutput
	gotData
	// ProbePassed means that each request of a probe got a response.
	ProbePassed
	// ProbeGotNoToken means that the target listed its models, but did not generate a token.
	ProbeGotNoToken
	// ProbeFailed means that the request for the list of models failed without timing out, as at a server that is
	// draining before it stops.
	ProbeFailed
	// ProbeTimedOut means that the request for the list of models timed out.
	ProbeTimedOut
	// probesKeepTimingOut replaces ProbeTimedOut once there are probesForLoss in a row.
	probesKeepTimingOut

	events
)

const probesForLoss = 3

// transitions maps an event and the current state to the next state. A state that is not listed for an event does not
// change.
var transitions = [events]map[Health]Health{
	connected:           {Down: Healthy},
	connectFailed:       {Healthy: Down, Stuck: Down},
	gotOutput:           {Stuck: Healthy, Silent: Healthy, Lost: Healthy},
	gotData:             {Lost: Silent},
	ProbePassed:         {Down: Healthy, Stuck: Healthy, Silent: Healthy, Lost: Healthy},
	ProbeGotNoToken:     {Healthy: Stuck, Down: Stuck, Silent: Stuck, Lost: Stuck},
	ProbeFailed:         {Healthy: Silent, Stuck: Silent, Lost: Silent},
	ProbeTimedOut:       {Healthy: Silent, Down: Silent, Stuck: Silent},
	probesKeepTimingOut: {Silent: Lost},
}

// apply applies an event to a target. It is the only writer of t.health. The caller must hold the lock.
func (s *Set) apply(t *target, e Event) {
	from := t.health
	to, changes := transitions[e][from]
	if !changes {
		return
	}
	t.health = to
	if to == Healthy || to == Stuck {
		t.redial = backoff{}
	}
	if s.OnChange != nil {
		s.OnChange(t.index, from, to)
	}
}

// Connected records that a call has a connection to a target.
func (s *Set) Connected(target int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[target].redial = backoff{}
	s.apply(s.all[target], connected)
}

// ConnectFailed records that a call could not connect to a target, and delays the next attempt.
func (s *Set) ConnectFailed(target int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[target].redial.extend(time.Now(), 0, longestBackoff)
	s.apply(s.all[target], connectFailed)
}

// HasHealthy reports whether any target is Healthy.
func (s *Set) HasHealthy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.all {
		if t.health == Healthy {
			return true
		}
	}
	return false
}
