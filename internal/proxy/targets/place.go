package targets

import (
	"context"
	"time"
)

// placeKeptFor allows for a round trip to the cluster. A call that has to queue there must not keep a target idle.
const placeKeptFor = 250 * time.Millisecond

// place is one of a target's MaxCalls, kept for a call that has no permit yet.
type place struct {
	at     *target
	expiry *time.Timer
}

// AwaitPlace waits as Next does, but only keeps the place for a Next that follows soon. It returns false if all stay full.
func (s *Search) AwaitPlace(ctx context.Context, wait time.Duration, fits func(target int) bool) bool {
	s.Restart()
	s.keeping = true
	defer func() { s.keeping = false }()
	return !s.Next(ctx, wait, fits).Full
}

// ReturnPlace frees the place of AwaitPlace, if it is still kept.
func (s *Search) ReturnPlace() {
	s.set.mu.Lock()
	defer s.set.mu.Unlock()
	if s.kept.vacate() {
		s.set.wake(1)
	}
}

// keep needs the lock.
func (s *Set) keep(t *target) place {
	t.running++
	return place{t, time.AfterFunc(placeKeptFor, func() { s.Done(t.index) })}
}

// vacate reports whether the place was still kept. It needs the lock, and wakes no waiter.
func (p place) vacate() bool {
	kept := p.at != nil && p.expiry.Stop()
	if kept {
		p.at.running--
	}
	return kept
}
