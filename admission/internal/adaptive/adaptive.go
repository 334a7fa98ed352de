// Package adaptive finds the concurrency that a backend can take, from how its calls end.
//
// A single signal says little, since calls also fail for other reasons. So the limit falls only while more than one call
// in six signals, and then rests before it grows again. That rest, not the threshold, keeps overload rare. [Blame] leaves
// out the calls of tenants that fail by themselves, and [Breaker] pauses a key that fails even at its lowest limit.
package adaptive

import (
	"fmt"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
)

const (
	// A signal adds signalStress to State.Stress, and a success removes 1.
	signalStress = 5
	// A cut needs the stress of enoughSignals, plus one for each call that it cuts and each idle slot. It takes back that
	// of forgivenSignals.
	enoughSignals, forgivenSignals = 5, 2
	// A cut is that part of the limit, and at least one call.
	cutPart = 64
	// The limit grows by one call for every growStep successes. After a cut it rests for restCalls and restRounds of them.
	growStep, restCalls, restRounds = 16, 128, 8
)

// Cause is why a limit changed. The numbers are stored.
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

	// Credit is growth that is less than a token so far, in units of 1/growStep. It is negative in the rest after a cut.
	Credit int64
	// Stress builds while more than one call in six signals.
	Stress int64
	// FullFence is the newest fence when the bucket was last full.
	FullFence int64
	// Cut is by how much signals have lowered the limit since CutFence. At a quarter of the limit, CutFence moves to the
	// newest fence: the calls that are then in flight were granted under a limit that has been corrected.
	Cut, CutFence int64

	// Successes and Runs are used only at level 4.
	Successes int64
	Runs      []Run

	// Reported is the limit in the last event. A small rise or fall makes no event before NextRise or NextFall.
	Reported           int64
	NextRise, NextFall logtime.Instant

	// Blame is used in a POOL bucket, and Breaker in a KEY bucket.
	Blame   Blame
	Breaker Breaker
}

// Start returns the state of a bucket about which nothing is known.
func Start(b Bounds) State { return State{Limit: b.Min, Reported: b.Min} }

// String is what digests hash. It omits the fields of level 5 while they are empty.
func (s *State) String() string {
	type fields State
	return strings.Replace(fmt.Sprintf("%+v", (*fields)(s)), fmt.Sprintf(" Blame:%+v Breaker:%+v}", Blame{}, Breaker{}), "}", 1)
}

// Call is a permit that is being released.
type Call struct {
	// Result is Success, Throttled or Overloaded, or 0 if the release says nothing about load.
	Result Cause
	// Tenant is empty unless tenants share the bucket.
	Tenant string
	// Job identifies the work, and is the same for its retries. Done means that it got done, even if it signals.
	Job  int64
	Done bool
	// AheadOfUntried means that the job has failed before, and that one which has not is due behind it.
	AheadOfUntried bool
	// NarrowerKey means that its signal is also for a narrower KEY bucket, which alone may be paused for it.
	NarrowerKey bool
	// Held is how long it ran.
	Held time.Duration
	// Fence is its own, and NewestFence that of the latest grant.
	Fence, NewestFence int64
	// Charge is what it holds of the bucket, and Used what all permits do, itself included.
	Charge, Used int64
	At           logtime.Instant
}

// After returns the state after a call has ended.
func (s State) After(c Call, b Bounds) State {
	s.leaveLevel4()
	s.noteFull(c)
	switch {
	case c.Result == 0:
	case s.Blame.excuses(c):
		if s.Blame.retracts(c) {
			s.startOver()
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

// slowStart reports whether the limit has not been cut yet. It then doubles with each round of calls.
func (s *State) slowStart() bool { return s.Cut == 0 && s.CutFence == 0 }

// startOver lets the limit double again.
func (s *State) startOver() { s.Stress, s.Credit, s.Cut, s.CutFence = 0, 0, 0, 0 }

// Within returns the state under the bounds of a new policy.
func (s State) Within(b Bounds, at logtime.Instant) State {
	s.move(s.Limit, b, Policy, at)
	return s
}

func (s *State) grow(c Call, b Bounds) {
	if s.Stress = max(s.Stress-1, 0); c.Fence > s.FullFence { // it shows nothing about the limit
		return
	}
	credit := min(c.Charge, s.Limit)
	if s.slowStart() { // errors are quick, so the successes that offset them are from a round half the size
		credit, s.Stress = credit*growStep, max(s.Stress-1, 0)
	}
	if s.Credit += credit; s.Credit > 0 {
		s.move(s.Limit+s.Credit/growStep, b, Success, c.At)
		s.Credit %= growStep
	}
}

func (s *State) shrink(c Call, b Bounds) {
	idle := max(s.Limit-c.Used, 0)
	if s.Stress += signalStress; s.Stress < signalStress*(enoughSignals+(s.Limit/cutPart+idle)/c.Charge) {
		return
	}
	if s.Limit == b.Min { // the backend is down, which says nothing of what it takes once it is back
		s.startOver()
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
	if s.Cut += by; s.Cut >= s.Limit/4 {
		s.Cut, s.CutFence = 0, c.NewestFence
	}
}

func (s *State) move(to int64, b Bounds, why Cause, at logtime.Instant) {
	if to = min(max(to, b.Min), b.Max); to != s.Limit {
		s.Previous, s.Limit, s.Cause, s.ChangedAt = s.Limit, to, why, at
	}
}

// Report says whether the change that was just made deserves an event, and returns the state after that. A settled
// limit moves all the time, so small changes are reported once a minute in each direction.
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
