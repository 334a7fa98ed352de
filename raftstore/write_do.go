package raftstore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

// Do decides each request on its own, and returns an answer for each
// in the requests' order, or an error if any outcome is not known. It blocks
// until all are decided and durable, or ctx ends.
//
// An Acquire, Take or LeaseShare that the current state refuses usually needs no log
// entry: a refusal changes nothing, and the request could have arrived a moment earlier. An Acquire with
// MaxWait that cannot be granted yet is queued. Its wait is shortened to end 200 ms before ctx's deadline, to
// leave time to respond, though a retry may wait longer (see overrun). If ctx ends first, the wait is cancelled.
//
// A ReportDemand must be the only request. One report per second is logged for each tenant and
// lane; others wait for their turn, or are skipped if they add nothing.
//
// An Upgrade fails with ErrMembership unless every member supports its level and a backup can be saved. A request
// above the cluster's feature level fails the call with an *admission.Error.
//
// Errors: *NotLeaderError, ErrNoQuorum, *OverloadedError, ErrShuttingDown, and
// the context's own mean that nothing was done; ErrOutcomeUnknown that
// something may have been. It can wrap one of the others, so test for it first.
func (s *Store) Do(ctx context.Context, reqs ...Request) ([]Answer, error) {
	t, err := s.leading()
	if err := s.requireLevel(err, reqs...); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(reqs, isUpgrade) {
		return t.upgrade(ctx, reqs)
	}
	if _, report := reqs[0].Op.(*admission.ReportDemand); report && len(reqs) == 1 {
		a, err := t.report(ctx, reqs[0])
		return []Answer{a}, err
	}
	if op, ok := reqs[0].Op.(*admission.Schedule); ok && len(reqs) == 1 && orderSpansParts(op.Jobs) {
		a, err := t.scheduleInOrder(ctx, reqs[0], op)
		return []Answer{a}, err
	}
	arrived, w := t.now()
	deadline, _ := ctx.Deadline()
	for _, r := range reqs {
		s.shorten(r, deadline)
		s.advanceIssuedAt(r)
	}
	answers := make([]Answer, len(reqs))
	if t.refuseAll(arrived, w, reqs, answers) {
		return answers, nil
	}
	if answers, err = t.decide(ctx, reqs, answers); err != nil {
		return nil, err
	}
	for i := range answers {
		answers[i].setElapsed(arrived)
	}
	return answers, nil
}

// refuseAll fills in answers for the requests that need no log entry (see refuse), and reports
// whether that covers all of them.
func (t *term) refuseAll(at admission.Instant, w admission.Wall, reqs []Request, answers []Answer) bool {
	refused := t.refuse(at, w, len(reqs), func(i int) Request { return reqs[i] }, func(i int, a Answer) { answers[i] = a })
	return refused == len(reqs)
}

// decide proposes the requests that have no answer yet.
func (t *term) decide(ctx context.Context, reqs []Request, answers []Answer) ([]Answer, error) {
	c, err := newCall(ctx, reqs, answers)
	if err != nil {
		return nil, err
	}
	t.resolveFlows(c)
	if slices.ContainsFunc(reqs, mayWait) {
		deadline, _ := ctx.Deadline()
		t.waits.callBegan(c, reqs, deadline)
		defer t.waits.callEnded(c)
	}
	if err := t.submit(c); err != nil {
		return nil, err
	}
	answers, err = c.wait()
	if err == nil || ctx.Err() == nil || !t.waits.cancelAndWait(c) {
		return answers, err
	}
	// The wait was cancelled. Return a last-moment grant, and otherwise ctx's error.
	answers, err = c.outcome(ctx.Err())
	if err == nil && !granted(answers[0]) {
		return nil, ctx.Err()
	}
	return answers, err
}

func granted(a Answer) bool {
	r, ok := a.Result.(*admission.AcquireResult)
	return ok && r.Err == nil && r.Decision.Granted()
}

// emptyPolls limits how often a poll is proposed and claims nothing although the engine predicted
// work. The empty response is then returned. A proposal does not count if polls.attach made it, or if it reserved
// capacity for the poll's jobs (NextDueResult.Leased).
const emptyPolls = 3

// NextDue is Do for one *admission.NextDue, as a long poll: it waits up to maxWait for a job to
// claim. It stops 200 ms before ctx's deadline, to leave time to respond. A poll that finds
// nothing due usually writes nothing to the log.
//
// It returns the errors of Do. *OverloadedError can also mean that Config.ParkedPolls polls are already waiting.
func (s *Store) NextDue(ctx context.Context, req Request, maxWait time.Duration) (Answer, error) {
	if _, ok := req.Op.(*admission.NextDue); !ok {
		return Answer{}, fmt.Errorf("poll: expected NextDue, got %T", req.Op)
	}
	t, err := s.leading()
	if err := s.requireLevel(err, req); err != nil {
		return Answer{}, err
	}
	now := s.clk.Now()
	arrived, _ := t.at(now)
	deadline, _ := ctx.Deadline()
	wait := s.capWait(deadline, maxWait)
	p, err := t.polls.enter(ctx, req, wait > 0)
	if err != nil {
		return Answer{}, s.countRefusal(err)
	}
	if p == nil {
		return s.finishIdlePoll(ctx, t, req)
	}
	timer := s.clk.NewTimer(now, max(wait, 0))
	defer timer.Stop()
	for {
		held := p.beginWait()
		c, err := t.polls.await(p, timer)
		endSpan(held, err)
		if err != nil {
			return Answer{}, err
		}
		if c == nil {
			return s.finishIdlePoll(ctx, t, req)
		}
		a, again, err := t.claim(c, p)
		if !again {
			a.setElapsed(arrived)
			return a, err
		}
	}
}

// finishIdlePoll responds to a poll that found no work. A retry that arrived while the first attempt
// was in flight gets that attempt's claims. See also mayHaveSuccessor.
func (s *Store) finishIdlePoll(ctx context.Context, t *term, req Request) (Answer, error) {
	op := req.Op.(*admission.NextDue)
	if !t.polls.remembered(op) && !t.mayHaveSuccessor() {
		return t.idle(op, req.HeldRows), nil
	}
	answers, err := s.Do(ctx, req)
	if err != nil {
		return Answer{}, err
	}
	return answers[0], nil
}

// capWait caps maxWait to leave time to respond before the deadline, if there is one.
func (s *Store) capWait(deadline time.Time, maxWait time.Duration) time.Duration {
	if deadline.IsZero() {
		return maxWait
	}
	return min(maxWait, deadline.Sub(s.clk.Now().Wall)-answerTime)
}

// shorten lowers an Acquire's MaxWait to leave time to respond before the deadline.
func (s *Store) shorten(r Request, deadline time.Time) {
	a, ok := r.Op.(*admission.Acquire)
	switch {
	case !ok:
	case r.DryRun:
		a.MaxWait = 0
	case a.MaxWait != 0 && r.CallWait == 0:
		a.MaxWait = max(s.capWait(deadline, a.MaxWait), 0)
	}
}

// await waits until the poll is proposed, and returns its call. It returns a nil call if the poll
// times out, is cancelled or is dismissed first.
func (ps *polls) await(p *parkedPoll, timer clock.Timer) (*call, error) {
	var up <-chan time.Time
	if p.park {
		up = timer.C()
	}
	select {
	case <-p.turn:
	case <-up:
		if ps.leave(p) {
			return nil, nil
		}
	case <-p.ctx.Done():
		if ps.leave(p) {
			return nil, p.ctx.Err()
		}
	}
	return p.call, p.err
}

// claim waits for the result of a proposed poll. The bool is true if the poll claimed nothing and
// was requeued to wait again.
func (t *term) claim(c *call, p *parkedPoll) (Answer, bool, error) {
	answers, err := c.wait()
	if err != nil {
		t.polls.back(p, false, false)
		return Answer{}, false, err
	}
	r := answers[0].Result.(*admission.NextDueResult)
	served := len(r.Claims) > 0 || r.Replayed || r.Err != nil
	if !p.attached && !r.Leased() {
		p.empty++
	}
	again := !served && p.park && p.empty < emptyPolls
	t.polls.back(p, len(r.Claims) >= p.op.MaxItems, again)
	return answers[0], again, nil
}

// idle returns the response for a poll that found no work.
func (t *term) idle(op *admission.NextDue, heldRows int) Answer {
	var a Answer
	at, w := t.now()
	t.s.fsm.read(func(st *admission.State) {
		call := st.Idle(op)
		a.Result = call
		a.Place = offLog(st)
		a.NextDueIn = st.NextDueIn(op.Pool, w)
		shedding := st.Shedding(at, w, admission.SheddingQuery{Pool: op.Pool, HeldRows: heldRows, Call: call})
		a.Shedding = &shedding
	})
	return a
}
