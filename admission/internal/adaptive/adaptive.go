// Package adaptive finds the concurrency that a backend can take, from how its calls end.
//
// Halving the limit at each signal, as AIMD does, leaves a large backend idle after a few unrelated errors, and
// growing by one per round trip overloads a small one with every third call. This rule counts calls instead: a signal
// undoes the growth of 32 successes, so the limit settles where about 3% of the calls report overload, at any size.
package adaptive

import (
	"fmt"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
)

const (
	// The limit grows by one call for every slowStep successes, or every fastStep while signals are rare.
	slowStep, fastStep = 32, 4
	// Signals are rare while State.Stress is below calmBelow. Each adds signalStress, and each success removes 1.
	calmBelow, signalStress = 128, 48
	// stressPerCall bounds Stress by the limit, so that it is forgotten after some rounds of calls.
	stressPerCall = 8
)

// Cause is why a limit changed. The numbers are stored.
type Cause uint8

// The causes.
const (
	Success Cause = iota + 1
	Throttled
	Overloaded
	Policy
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

	// Credit is growth that is less than a token so far, in units of 1/slowStep.
	Credit int64
	Stress int64
	// FullFence is the newest fence when the bucket was last full.
	FullFence int64
	// Cut is by how much signals have lowered the limit since CutFence. At a quarter of the limit, CutFence moves to the
	// newest fence: the calls that are then in flight were granted under a limit that has been corrected.
	Cut, CutFence int64

	// Successes counts all successful calls, for Runs.
	Successes int64
	Runs      []Run

	// Reported is the limit in the last event. A small rise or fall makes no event before NextRise or NextFall.
	Reported           int64
	NextRise, NextFall logtime.Instant
}

// Start returns the state of a bucket about which nothing is known.
func Start(b Bounds) State { return State{Limit: b.Min, Reported: b.Min} }

// String is what digests hash.
func (s *State) String() string {
	type fields State
	return fmt.Sprintf("%+v", (*fields)(s))
}

// Call is a permit that is being released.
type Call struct {
	// Result is Success, Throttled or Overloaded, or 0 if the release says nothing about load.
	Result Cause
	Tenant string
	// Fence is its own, and NewestFence that of the latest grant.
	Fence, NewestFence int64
	// Charge is what it holds of the bucket, and Used what all permits do, itself included.
	Charge, Used int64
	At           logtime.Instant
}

// After returns the state after a call has ended.
func (s State) After(c Call, b Bounds) State {
	if c.Used+c.Charge > s.Limit {
		s.FullFence = c.NewestFence
	}
	switch c.Result {
	case Success:
		s.endRun(c.Tenant)
		if c.Fence <= s.FullFence { // otherwise it shows nothing about the limit
			s.grow(c, b)
		}
	case Throttled, Overloaded:
		if !s.extendRun(c.Tenant) {
			s.shrink(c, b)
		}
	}
	return s
}

// Within returns the state under the bounds of a new policy.
func (s State) Within(b Bounds, at logtime.Instant) State {
	s.move(s.Limit, b, Policy, at)
	return s
}

func (s *State) grow(c Call, b Bounds) {
	credit := min(c.Charge, s.Limit)
	switch s.Stress = max(s.Stress-1, 0); {
	case s.Cut == 0 && s.CutFence == 0: // slow start: until the first cut, the limit doubles with each round of calls
		credit *= slowStep
	case s.Stress < calmBelow:
		credit *= slowStep / fastStep
	}
	s.Credit += credit
	s.move(s.Limit+s.Credit/slowStep, b, Success, c.At)
	s.Credit %= slowStep
}

func (s *State) shrink(c Call, b Bounds) {
	s.Stress = min(s.Stress+signalStress, 2*calmBelow+stressPerCall*(s.Limit/c.Charge))
	if c.Fence <= s.CutFence {
		return
	}
	if s.Limit == b.Min { // the backend is down, which says nothing of what it takes once it is back
		s.Stress, s.Cut, s.CutFence = 0, 0, 0
		return
	}
	cut := min(c.Charge, max(s.Limit/4, 1))
	s.move(s.Limit-cut, b, c.Result, c.At)
	if s.Cut += cut; s.Cut >= s.Limit/4 {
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
