package proxy

import (
	"context"
	"sync"
	"time"
)

// lines holds local queues for budgets that are nearly spent. A call that needs all that is left of a budget
// must run alone. Such calls ask the cluster one at a time, and the budget's new calls in their lane or below wait
// behind them. Otherwise all would ask again after each settlement, and small calls would starve the large ones.
type lines struct {
	mu   sync.Mutex
	open map[lineID]*line
}

type lineID struct {
	tenant, bucket, key string
	lane                int
	// places and category are set instead of bucket for the queue of calls that wait for room at a route's free
	// target. See exchange.pricedOut.
	places   *route
	category string
}

type line struct {
	turn  chan struct{}
	calls int
}

// join waits until the call is first in the line, or wait has passed, or ctx ends. If the line does not exist,
// join creates it if open is set, and otherwise returns at once.
func (ls *lines) join(ctx context.Context, id lineID, open bool, wait time.Duration) (leave func()) {
	l := ls.enter(id, open)
	if l == nil {
		return func() {}
	}
	select {
	case l.turn <- struct{}{}:
		return func() {
			<-l.turn
			ls.exit(id, l)
		}
	case <-ctx.Done():
	case <-time.After(wait):
	}
	return func() { ls.exit(id, l) }
}

func (ls *lines) enter(id lineID, open bool) *line {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.open[id]
	if l == nil {
		if !open {
			return nil
		}
		l = &line{turn: make(chan struct{}, 1)}
		ls.open[id] = l
	}
	l.calls++
	return l
}

func (ls *lines) exit(id lineID, l *line) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l.calls--
	if l.calls == 0 {
		delete(ls.open, id)
	}
}
