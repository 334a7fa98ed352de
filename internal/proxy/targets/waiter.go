package targets

import (
	"context"
	"slices"
	"time"
)

// waiter is a call whose targets all have their MaxCalls. Others may use its search until it has its choice.
type waiter struct {
	search *Search
	fits   func(int) bool
	chosen chan Choice
}

// await is called with the lock, and releases it.
func (s *Search) await(ctx context.Context, wait time.Duration, fits func(int) bool) Choice {
	w := &waiter{s, fits, make(chan Choice, 1)}
	s.set.waiters = append(s.set.waiters, w)
	s.set.mu.Unlock()
	select {
	case c := <-w.chosen:
		return c
	case <-ctx.Done():
	case <-time.After(wait):
	}
	s.set.mu.Lock()
	defer s.set.mu.Unlock()
	if at := slices.Index(s.set.waiters, w); at >= 0 {
		s.set.waiters = slices.Delete(s.set.waiters, at, at+1)
		return Choice{Target: None, Full: true}
	}
	return <-w.chosen
}

// wake lets waiters choose again, until so many have taken a target. The caller must hold the lock.
func (s *shared) wake(places int) {
	s.waiters = slices.DeleteFunc(s.waiters, func(w *waiter) bool {
		if places == 0 {
			return false
		}
		c := w.search.choose(time.Now(), w.fits)
		if !c.Full {
			w.chosen <- c
			places -= rank(c.Taken)
		}
		return !c.Full
	})
}
