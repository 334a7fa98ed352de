package targets

import (
	"context"
	"time"
)

// placeKeptFor is how long a place stays reserved. It allows for a round trip to the cluster, but a call that has to
// queue there must not keep a target idle.
const placeKeptFor = 250 * time.Millisecond

// place is a reservation of one of a target's MaxCalls, for a call that has no permit yet.
type place struct {
	at     *target
	expiry *time.Timer
}

// AwaitPlace waits for a target like Next, but only reserves a place there for a Next that follows within placeKeptFor.
// It returns false if all targets stay full.
func (s *Search) AwaitPlace(ctx context.Context, wait time.Duration, fits func(target int) bool) bool {
	s.Restart()
	s.keeping = true
	defer func() { s.keeping = false }()
	return !s.Next(ctx, wait, fits).Full
}

// ReturnPlace frees the place that AwaitPlace reserved, if it is still reserved.
func (s *Search) ReturnPlace() {
	s.set.mu.Lock()
	defer s.set.mu.Unlock()
	if s.kept.vacate() {
		s.set.wake(1)
	}
}

// keep reserves a place at t for placeKeptFor. The caller must hold the lock.
func (s *Set) keep(t *target) place {
	t.running++
	return place{t, time.AfterFunc(placeKeptFor, func() { s.Done(t.index) })}
}

// vacate frees the place, and reports whether it was still reserved. It wakes no waiter. The caller must hold the lock.
func (p place) vacate() bool {
	kept := p.at != nil && p.expiry.Stop()
	if kept {
		p.at.running--
	}
	return kept
}
