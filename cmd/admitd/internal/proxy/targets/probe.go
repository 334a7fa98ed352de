package targets

import "time"

// probeAfter is how long a target that was sent a call may go without output before it is probed.
const probeAfter = 5 * time.Second

// probeSchedule says when a target is probed. A healthy target is probed only if it has been sent a call and
// produces no output for probeAfter, and never if it is its route's only target.
type probeSchedule struct {
	// due is the time of the next probe. It is zero while none is scheduled.
	due      time.Time
	inFlight bool
	// outdated means that output has come since the last probe began, so that its result does not count.
	outdated bool
	// timeouts counts the probes in a row that have hung, with no data in between.
	timeouts int
}

func (p *probeSchedule) expectOutput(now time.Time) {
	if p.due.IsZero() {
		p.due = now.Add(probeAfter)
	}
}

// scheduleProbe sets the time of the next probe, after output or the result of a probe.
func (t *target) scheduleProbe(now time.Time) {
	switch {
	case t.health.FailsProbes():
		t.probe.due = now
	case t.running > 0:
		t.probe.due = now.Add(probeAfter)
	default:
		t.probe.due = time.Time{}
	}
}

// Received records a part of a response. It takes no lock, so the target's health follows at the next Tick or
// Probed.
func (s *Set) Received(target int, isOutput bool) {
	s.all[target].hasData.Store(true)
	if isOutput {
		s.all[target].hasOutput.Store(true)
	}
}

// applyReceived applies what Received has recorded to the target's health. The caller must hold the lock.
func (s *Set) applyReceived(t *target, now time.Time) {
	output, data := t.hasOutput.Swap(false), t.hasData.Swap(false)
	if output {
		s.apply(t, gotOutput)
		t.probe.outdated = true
		t.scheduleProbe(now)
	}
	if output || data {
		s.apply(t, gotData)
		t.probe.timeouts = 0
	}
}

// Tick updates the targets' health, and returns those that are due for a probe. Call it about once a second, and
// call Probed with each result.
func (s *Set) Tick() (probe []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, t := range s.all {
		s.applyReceived(t, now)
		watched := len(s.all) > 1 || t.health.FailsProbes() // a reload can leave a failing target as the only one
		if p := &t.probe; watched && !p.inFlight && !p.due.IsZero() && !now.Before(p.due) {
			p.inFlight, p.outdated = true, false
			probe = append(probe, t.index)
		}
	}
	s.wake(len(s.waiters)) // a target may have come back
	return probe
}

// Probed records the result of a probe.
func (s *Set) Probed(target int, result Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, now := s.all[target], time.Now()
	s.applyReceived(t, now)
	t.probe.inFlight = false
	if t.probe.outdated {
		return
	}
	if result == ProbeTimedOut {
		t.probe.timeouts++
	} else {
		t.probe.timeouts = 0
	}
	if t.probe.timeouts >= probesForLoss {
		result = probesKeepTimingOut
	}
	s.apply(t, result)
	t.scheduleProbe(now)
}
