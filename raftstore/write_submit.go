package raftstore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// Submission is an asynchronous request, for which no goroutine waits. It must not be reused or
// copied.
type Submission struct {
	// Request is any request that Do accepts, except those that may have to block: an Upgrade, a
	// ReportDemand, or a Schedule whose ordered jobs span parts (see write_ordered.go).
	Request
	// Deadline is when the caller stops waiting. A request that is not in the log by then is dropped.
	// The zero time means no deadline.
	Deadline time.Time
	// Done is called once with the outcome that Do would return. It may be called before Submit
	// returns, or while the state is locked, so it must not block or call the store.
	Done func(Answer, error)

	term    *term
	arrived admission.Instant
	call    call
	own     [1]Answer
}

// Submit is an asynchronous Do that treats each request as a separate call and passes its outcome
// to Done. When ctx ends, requests not yet in the log are dropped. Use Withdraw to cancel a queued
// Acquire.
func (s *Store) Submit(ctx context.Context, subs ...*Submission) {
	t, err := s.leading()
	if err != nil {
		for _, sub := range subs {
			sub.Done(Answer{}, s.requireLevel(err, sub.Request))
		}
		return
	}
	if calls := t.begin(ctx, subs); len(calls) > 0 {
		t.resolveFlows(calls...)
		t.submitEach(calls)
	}
}

// begin completes the submissions that need no log entry, and returns the calls for the others.
func (t *term) begin(ctx context.Context, subs []*Submission) []*call {
	arrived, w := t.now()
	for _, sub := range subs {
		sub.arrived = arrived
		t.s.shorten(sub.Request, sub.Deadline)
		t.s.advanceIssuedAt(sub.Request)
	}
	t.refuse(arrived, w, len(subs), func(i int) Request { return subs[i].Request }, func(i int, a Answer) { subs[i].own[0] = a })
	calls := make([]*call, 0, len(subs))
	for _, sub := range subs {
		if isUpgrade(sub.Request) {
			sub.Done(Answer{}, fmt.Errorf("%w: an upgrade must go through Do", ErrMembership))
			continue
		}
		if err := t.s.requireLevel(nil, sub.Request); err != nil {
			sub.Done(Answer{}, err)
			continue
		}
		if sub.own[0].Result != nil {
			sub.Done(sub.own[0], nil)
			continue
		}
		reqs := []Request{sub.Request}
		c := &sub.call
		sub.term, c.until, c.then = t, sub.Deadline, sub.ended
		if err := c.init(ctx, reqs, sub.own[:]); err != nil {
			sub.Done(Answer{}, err)
			continue
		}
		if mayWait(sub.Request) {
			t.waits.callBegan(c, reqs, sub.Deadline)
		}
		calls = append(calls, c)
	}
	return calls
}

// submitEach queues calls for the proposer, and fails those that the queue refuses.
func (t *term) submitEach(calls []*call) {
	var refused []turnedAway
	calls = slices.DeleteFunc(calls, func(c *call) bool {
		err := t.s.checkLogRoom(c)
		if err != nil {
			refused = append(refused, turnedAway{c, err})
		}
		return err != nil
	})
	refused = append(refused, t.queue.pushEach(calls)...)
	notify(t.wake)
	for _, r := range refused {
		err := t.s.countRefusal(r.why)
		for range r.call.items {
			r.call.fail(err, false)
		}
	}
}

// ended passes the submission's outcome to Done.
func (sub *Submission) ended() {
	c := &sub.call
	if c.items[0].listener != nil {
		sub.term.waits.callEnded(c)
	}
	answers, err := c.outcome(nil)
	if err != nil {
		sub.Done(Answer{}, err)
		return
	}
	answers[0].setElapsed(sub.arrived)
	sub.Done(answers[0], nil)
}

// Withdraw cancels submissions whose callers have left or need a response soon. One not yet in the
// log fails with context.Canceled and has no effect. A queued one leaves the queue, and Done
// reports that or a last-moment grant. But if another call waits for the same Acquire, or the write queue is full,
// it stays queued, and Done gets ErrOutcomeUnknown. The rest have finished or are about to, and are unaffected.
func (s *Store) Withdraw(subs ...*Submission) {
	for _, sub := range subs {
		if sub.term == nil || len(sub.call.items) == 0 {
			continue // it was completed without being queued
		}
		sub.call.markAbandoned()
		if l := sub.call.items[0].listener; l != nil {
			sub.term.waits.withdraw(l)
		}
	}
}
