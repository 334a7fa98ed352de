// Package targets chooses which of a route's targets gets a call, and tracks their health.
//
// It learns only from the outcomes that a [Search] reports, and from probes. It sends nothing.
package targets

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Spec describes a target.
type Spec struct {
	// ID is unique in a set, and the same at every proxy.
	ID string
	// Server is its address. A target whose ID changes keeps its calls in flight if this stays.
	Server string
	// Priority 0 is the highest. MaxCalls is 0 for no limit.
	Priority, MaxCalls int
	// Slack is how many more calls than twice its least busy peer's it must have before conversations leave it.
	Slack int
}

// Set is the targets of one route, by position. It is safe for concurrent use.
type Set struct {
	// OnChange, unless nil, is called under the lock when a target's health changes. Set it before the first use.
	OnChange func(target int, from, to Health)

	all []*target
	*shared
}

// shared passes from a set to the one that replaces it.
type shared struct {
	mu    sync.Mutex
	turns int
	// waiters wait for a target that has all of its MaxCalls, the next first.
	waiters []*waiter
}

type target struct {
	Spec
	index int
	hash  uint64
	*state
	*load
}

// load is guarded by shared.mu.
type load struct{ running int }

type state struct {
	// refusals hold calls back. failures only make them prefer another target.
	refusals, failures *backoffs
	// hasData and hasOutput are what Received has recorded since the last Tick.
	hasData, hasOutput atomic.Bool

	// shared.mu guards the rest.
	// turn orders targets by when they were last picked.
	turn   int
	health Health
	probe  probeSchedule
	// redial spaces the attempts to connect. It is zero unless the last one failed.
	redial backoff
	// dry is as in SetDry. recheckAt is the earliest time for Search.rechecks.
	dry       bool
	recheckAt time.Time
}

// NewSet returns a set that goes on with the calls and the health of the same targets in replaced, which may be nil.
func NewSet(specs []Spec, replaced *Set) *Set {
	if replaced == nil {
		replaced = &Set{shared: new(shared)}
	}
	s := &Set{shared: replaced.shared}
	gone := slices.DeleteFunc(slices.Clone(replaced.all), func(old *target) bool {
		return slices.ContainsFunc(specs, func(spec Spec) bool { return spec.ID == old.ID })
	})
	for i, spec := range specs {
		t := &target{Spec: spec, index: i, hash: hash(spec.ID), state: &state{refusals: newBackoffs(), failures: newBackoffs()}, load: new(load)}
		if same := slices.IndexFunc(replaced.all, func(old *target) bool { return old.ID == spec.ID }); same >= 0 {
			t.state, t.load = replaced.all[same].state, replaced.all[same].load
		} else if same := slices.IndexFunc(gone, func(old *target) bool { return old.Server == spec.Server }); same >= 0 {
			t.load = gone[same].load
			gone = slices.Delete(gone, same, same+1)
		}
		s.all = append(s.all, t)
	}
	return s
}

func (t *target) full() bool { return t.MaxCalls > 0 && t.running >= t.MaxCalls }

// take sends a call to a target. The caller must hold the lock.
func (s *Set) take(t *target, now time.Time) {
	s.turns++
	t.running, t.turn = t.running+1, s.turns
	t.probe.expectOutput(now)
	t.recheckAt = now.Add(longestBackoff)
	if t.redial.step > 0 { // only this call tries to connect
		t.redial.extend(now, 0, longestBackoff)
	}
}

// Done ends a call that Search.Next sent to a target.
func (s *Set) Done(target int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[target].running--
	s.wake(1)
}

// Status is a target's calls in flight, and its health.
type Status struct {
	Running int
	Health  Health
}

// Status returns that of a target.
func (s *Set) Status(target int) Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.all[target]
	return Status{t.running, t.health}
}

// freeAt returns the first time at which some target is neither down nor held.
func (s *Set) freeAt(heldUntil func(*target) time.Time) (first time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, t := range s.all {
		if at := latest(t.redial.until, heldUntil(t)); i == 0 || at.Before(first) {
			first = at
		}
	}
	return first
}

// DownFor returns the time until the next attempt to connect. It is positive only if every target is down.
func (s *Set) DownFor() time.Duration {
	return time.Until(s.freeAt(func(*target) time.Time { return time.Time{} }))
}
