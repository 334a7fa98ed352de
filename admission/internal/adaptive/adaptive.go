// Package adaptive learns how many concurrent calls a backend can take, from how its calls end.
//
// A "signal" is a call that ended as throttled or overloaded. A single signal says little, because calls also fail for
// other reasons. So the limit is cut only while more than one call in six is a signal, and after a cut it rests before
// it grows again. That rest, not the threshold, keeps overload rare.
//
// [Blame] ignores the calls of tenants whose failures are their own fault. [Breaker] pauses a key that fails even at
// its lowest limit.
package adaptive

import (
	"fmt"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
)

const (
	// A signal (a throttled or overloaded call) adds signalStress to State.Stress, and a success subtracts 1.
	signalStress = 5
	// A cut needs the stress of enoughSignals signals, plus one signal for each call that would fit in the idle
	// tokens and 1/cutPart of the limit. A cut then subtracts the stress of forgivenSignals signals.
	enoughSignals, forgivenSignals = 5, 2
	// A cut removes 1/cutPart of the limit or one call's charge, whichever is more. The charge counts for at most a
	// quarter of the limit.
	cutPart = 64
	// After slow start, the limit grows by one call for every growStep successes. After a cut, growth stops for
	// restCalls successes plus restRounds rounds, where a round is as many calls as the limit allows at once.
	growStep, restCalls, restRounds = 16, 128, 8
)

// Cause is why a limit changed. Its values are stored, so they must not change.
type Cause uint8

// The causes.
const (
	Success Cause = iota + 1
	Throttled
	Overloaded
	Policy
	Operator
)

// Bounds is the range of a limit.
type Bounds struct{ Min, Max int64 }

// State is what has been learned about one bucket. Snapshots share it, so methods return a changed copy.
type State struct {
	Limit int64
	// Previous, ChangedAt and Cause describe the last change, if there was one.
	Previous  int64
	ChangedAt logtime.Instant
	Cause     Cause

	// Credit is the growth that has not added up to a whole token yet, in units of 1/growStep. It is negative while the
	// limit rests after a cut.
	Credit int64
	// Stress rises while more than one call in six is throttled or overloaded. Enough of it cuts the limit.
	Stress int64
	// FullFence is the newest fence (see Call.Fence) at the time that the bucket was last full. Only calls up to that
	// fence can raise the limit, because later ones have not tested it.
	FullFence int64
	// Cut is how much the limit has been lowered since CutFence was set. When it reaches a quarter of the limit,
	// CutFence moves to the newest fence. Signals from calls up to CutFence are ignored, because those calls were
	// granted under a limit that has since been corrected.
	Cut, CutFence int64

	// Successes and Runs are used only at feature level 4; see LegacyAfter.
	Successes int64
	Runs      []Run

	// Reported is the limit that the last event reported. A small rise emits no event before NextRise, and a small fall
	// none before NextFall.
	Reported           int64
	NextRise, NextFall logtime.Instant

	// Blame is used in a POOL bucket, and Breaker in a KEY bucket.
	Blame   Blame
	Breaker Breaker
}

// Start returns the state of a bucket about which nothing is known.
func Start(b Bounds) State { return State{Limit: b.Min, Reported: b.Min} }

// String returns the text that state digests hash. It omits the fields added since level 5 while they are empty, so that
// older digests do not change.
func (s *State) String() string {
	type fields State
	text := strings.Replace(fmt.Sprintf("%+v", (*fields)(s)), fmt.Sprintf(" Blame:%+v Breaker:%+v}", Blame{}, Breaker{}), "}", 1)
	return strings.Replace(text, " RetryAt:0}", "}", 1)
}

// Call is a permit that is being released.
type Call struct {
	// Result is Success, Throttled or Overloaded, or 0 if the release says nothing about load.
	Result Cause
	// Tenant is the permit's tenant. For State.After it must be empty unless tenants share the bucket.
	Tenant string
	// Job identifies the work, and is the same for its retries. Done means that the work completed, even if it also
	// reported overload.
	Job  int64
	Done bool
	// AheadOfUntried means that the job has failed before, and that a job which has not been tried is due behind it.
	// The fault may then be the job's and not the key's; see retryStrikes.
	AheadOfUntried bool
	// Ordered means that the job is the first of an order.
	Ordered bool
	// NarrowerKey means that the call's throttling or overload also applies to a KEY bucket with a lower capacity
	// in the policy. This bucket's Breaker then counts no strike.
	NarrowerKey bool
	// Held is how long the call held its permit.
	Held time.Duration
	// Fence is the sequence number of the call's permit, which rises with each grant. NewestFence is the fence of the
	// latest grant.
	Fence, NewestFence int64
	// Charge is the tokens that the call holds of the bucket. Used is the tokens that all permits hold, including this
	// one.
	Charge, Used int64
	At           logtime.Instant
}

// After returns the state after a call has ended.
func (s State) After(c Call, b Bounds) State {
	s.leaveLevel4()
	s.noteFull(c)
	switch {
	case c.Result == 0:
	case s.Blame.shouldIgnore(c):
		if s.Blame.retracts(c) {
			s.restartSlowStart()
		}
	case c.Result == Success:
		s.grow(c, b)
	case c.Fence > s.CutFence:
		s.shrink(c, b)
	}
	return s
}

func (s *State) noteFull(c Call) {
	if c.Used+c.Charge > s.Limit {
		s.FullFence = c.NewestFence
	}
}

// slowStart reports whether the limit has not been cut since the start, or since restartSlowStart. The limit then
// doubles with each round of calls.
func (s *State) slowStart() bool { return s.Cut == 0 && s.CutFence == 0 }

// restartSlowStart returns to slow start, in which the limit doubles with each round of calls.
func (s *State) restartSlowStart() { s.Stress, s.Credit, s.Cut, s.CutFence = 0, 0, 0, 0 }

// Within returns the state under the bounds of a new policy.
func (s State) Within(b Bounds, at logtime.Instant) State {
	s.move(s.Limit, b, Policy, at)
	return s
}

func (s *State) grow(c Call, b Bounds) {
	s.Stress = max(s.Stress-1, 0)
	if c.Fence > s.FullFence { // the bucket was never full during this call, so it did not test the limit
		return
	}
	credit := min(c.Charge, s.Limit)
	if s.slowStart() { // remove stress twice: errors return quickly, so the successes come from an earlier round of half the size
		credit, s.Stress = credit*growStep, max(s.Stress-1, 0)
	}
	s.Credit += credit
	if s.Credit > 0 {
		s.move(s.Limit+s.Credit/growStep, b, Success, c.At)
		s.Credit %= growStep
	}
}

func (s *State) shrink(c Call, b Bounds) {
	idle := max(s.Limit-c.Used, 0)
	s.Stress += signalStress
	if s.Stress < signalStress*(enoughSignals+(s.Limit/cutPart+idle)/c.Charge) {
		return
	}
	if s.Limit == b.Min { // the backend is down, which says nothing about its capacity once it is back
		s.restartSlowStart()
		s.Blame.FirstCut = 0
		return
	}
	if s.slowStart() {
		s.Blame.noteFirstCut(c)
	}
	s.cut(max(min(c.Charge, s.Limit/4), s.Limit/cutPart, 1), c, b)
	s.Stress -= forgivenSignals * signalStress
	s.Credit = -restCalls*min(c.Charge, s.Limit) - restRounds*s.Limit
}

func (s *State) cut(by int64, c Call, b Bounds) {
	s.move(s.Limit-by, b, c.Result, c.At)
	s.Cut += by
	if s.Cut >= s.Limit/4 {
		s.Cut, s.CutFence = 0, c.NewestFence
	}
}

func (s *State) move(to int64, b Bounds, why Cause, at logtime.Instant) {
	to = min(max(to, b.Min), b.Max)
	if to != s.Limit {
		s.Previous, s.Limit, s.Cause, s.ChangedAt = s.Limit, to, why, at
	}
}

// Report says whether the change that was just made deserves an event, and returns the state with that event
// recorded. A settled limit moves all the time, so small changes are reported once a minute in each direction.
func (s State) Report() (State, bool) {
	next := &s.NextRise
	if s.Limit < s.Previous {
		next = &s.NextFall
	}
	if s.ChangedAt < *next && max(s.Limit-s.Reported, s.Reported-s.Limit) < max(s.Reported/4, 3) {
		return s, false
	}
	*next, s.Reported = s.ChangedAt.Add(time.Minute), s.Limit
	return s, true
}
