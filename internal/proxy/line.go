package proxy

import (
	"context"
	"sync"
	"time"
)

// lines lets the calls that must run alone ask for their budget one at a time, and keeps that budget's new calls
// behind them. Otherwise all would ask again after each settlement, and small calls would starve them.
type lines struct {
	mu   sync.Mutex
	open map[lineID]*line
}

type lineID struct {
	tenant, bucket, key string
	lane                int
	// These are set instead of a bucket for the calls that wait for a free target.
	places   *route
	category string
}

type line struct {
	turn  chan struct{}
	calls int
}

// join waits for the front of a line, up to a time. Unless open is set, it starts no line.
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
	if l.calls--; l.calls == 0 {
		delete(ls.open, id)
	}
}
