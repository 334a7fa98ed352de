package targets

import (
	"context"
	"slices"
	"time"
)

// waiter is a call whose targets are all at MaxCalls. Other goroutines use its search, under the lock, until its
// choice is sent.
type waiter struct {
	search *Search
	fits   func(int) bool
	chosen chan Choice
	// round makes tenants take turns: in a lane, each has at most one waiter in a round.
	round int
}

// enqueue inserts a waiter, ordered by lane and then by round. These calls wait outside the pool's fair queue, which
// therefore cannot order them.
func (s *shared) enqueue(w *waiter) {
	inLane := func(other *waiter) bool { return other.search.Lane == w.search.Lane }
	if first := slices.IndexFunc(s.waiters, inLane); first >= 0 {
		w.round = s.waiters[first].round
	}
	for _, other := range s.waiters {
		if inLane(other) && other.search.tenant == w.search.tenant {
			w.round = other.round + 1
		}
	}
	at := slices.IndexFunc(s.waiters, func(other *waiter) bool {
		return other.search.Lane > w.search.Lane || (inLane(other) && other.round > w.round)
	})
	if at < 0 {
		at = len(s.waiters)
	}
	s.waiters = slices.Insert(s.waiters, at, w)
}

// await queues the call until a target has room, wait has passed or ctx ends. The caller must hold the lock, which
// await releases.
func (s *Search) await(ctx context.Context, wait time.Duration, fits func(int) bool) Choice {
	w := &waiter{search: s, fits: fits, chosen: make(chan Choice, 1)}
	s.set.enqueue(w)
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

// wake lets waiters choose again, in order, until `places` of them have taken a target. The caller must hold the lock.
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
