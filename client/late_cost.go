package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// lateCostsFor is the longest that the cluster remembers a permit that has ended.
	lateCostsFor = 10 * time.Minute
	// flushWithin bounds each wait of Close for costs and releases that are sent in the background.
	flushWithin = 3 * time.Second
)

var (
	errTooLate   = errors.New("it was set more than 10 minutes after the release; set it sooner")
	errForgotten = errors.New("the cluster has forgotten the permit; set the cost before the permit ends")
)

// settlement keeps a permit's release, to send it again if the work sets a cost afterwards (a "late cost"). One
// goroutine at a time sends the latest costs, so an earlier cost cannot overtake a later one.
type settlement struct {
	client  *Client
	ctx     context.Context // has the caller's metadata
	outcome report
	at      time.Time

	mu      sync.Mutex
	changed bool
	// sent is closed when the sending goroutine ends, and is nil while there is none.
	sent chan struct{}
	err  error
}

// FlushCosts waits for the costs that were set after Do or Worker released the permit, and returns an error if the
// latest were not charged. Such costs replace the earlier ones if they are set within 10 minutes of the release.
// They are sent without this call too, and a failure is also logged.
func (p *Permit) FlushCosts(ctx context.Context) error {
	s := p.settlement.Load()
	if s == nil {
		return nil
	}
	for {
		s.mu.Lock()
		sent, err := s.sent, s.err
		s.mu.Unlock()
		if sent == nil {
			return err
		}
		select {
		case <-sent:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// amend sends the permit's current costs in the background if it has already been released.
func (p *Permit) amend() {
	if p.State == admitv1.PermitState_PERMIT_STATE_SPENT && p.Token == "" {
		warnSpent(p.Pool)
		return
	}
	s := p.settlement.Load()
	if s == nil {
		return
	}
	if time.Since(s.at) > lateCostsFor {
		p.reportUncharged(errTooLate)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed = true
	if s.sent == nil {
		s.sent = make(chan struct{})
		s.client.amending.Add(1)
		go s.send(p)
	}
}

// warnedSpent has the pools for which warnSpent has logged.
var warnedSpent sync.Map

func warnSpent(pool string) {
	_, warned := warnedSpent.LoadOrStore(pool, true)
	if !warned {
		slog.Warn("admit did not charge an actual cost, because a rate-only grant has no release; set Work.Settle", "pool", pool)
	}
}

func (s *settlement) send(p *Permit) {
	defer s.client.amending.Add(-1)
	for s.takeChange() {
		r := s.outcome.withUsage(p)
		r.amend = true
		err := s.client.settle(s.ctx, p, r)
		if unanswered(err) {
			err = s.client.keepSettling(s.ctx, p, r)
		}
		if err != nil {
			p.reportUncharged(err)
		}
	}
}

// takeChange reports whether the costs have changed since they were last sent. If not, it marks the sending
// goroutine as finished.
func (s *settlement) takeChange() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.changed {
		close(s.sent)
		s.sent = nil
		return false
	}
	s.changed, s.err = false, nil
	return true
}

func (p *Permit) reportUncharged(cause error) {
	slog.Warn("admit did not charge a permit's actual cost", "pool", p.Pool, "error", cause)
	s := p.settlement.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = fmt.Errorf("an actual cost in pool %q was not charged: %w", p.Pool, cause)
}

// awaitZero waits, for at most flushWithin, until the background calls that it counts have ended.
func awaitZero(calls *atomic.Int64) {
	for giveUp := time.Now().Add(flushWithin); calls.Load() > 0 && time.Now().Before(giveUp); {
		time.Sleep(5 * time.Millisecond)
	}
}
