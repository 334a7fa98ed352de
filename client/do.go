package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// releaseWithin bounds a release after the work, whose own context may have
// ended. A slot that can't be given back by then is free when it expires.
const releaseWithin = 20 * time.Second

// settleWithin bounds the further tries of a release. A permit outlasts an outage of the cluster. One that then
// expires is charged all that it has reserved, and its job runs again.
const settleWithin = time.Hour

// maxExpiredRetries limits how often Do replaces a permit that expired in transit.
// Each one costs tokens, and a TTL below the latency would never succeed.
const maxExpiredRetries = 3

// Do acquires a permit, runs fn and releases the permit.
//
// Do waits in the fair queue until the work is admitted, whatever w.MaxWait is. To
// limit the wait, use [Client.TryDo] or a context. Do returns early with a
// [ShedError] if waiting cannot help, with any non-retryable error, or with the
// context's cause if ctx ends (plus a ShedError if the work was being shed).
//
// The permit is renewed while fn runs. If it is lost, fn's context is cancelled with
// cause [ErrPermitLost], or [ErrMaxHold] or [ErrRevoked], which match it, and fn must stop.
// The error from fn sets the outcome and the failure code of the
// release. Do returns that error, joined with ErrPermitLost if the permit was lost
// before fn returned, or with the error of a failed release. RateOnly work without
// Settle needs no renewal or release.
func (c *Client) Do(ctx context.Context, w Work, fn func(ctx context.Context, p *Permit) error) error {
	p, err := c.admit(ctx, w)
	if err != nil {
		return err
	}
	return c.runWithPermit(ctx, p, w.Timeout, fn)
}

// TryDo is like [Client.Do], but returns a [ShedError] if the work is not admitted
// within w.MaxWait.
func (c *Client) TryDo(ctx context.Context, w Work, fn func(ctx context.Context, p *Permit) error) error {
	return c.tryDo(ctx, &w, withShedding, fn)
}

func (c *Client) tryDo(ctx context.Context, w *Work, d detail, fn func(context.Context, *Permit) error) error {
	p, _, err := c.tryAdmit(ctx, w, min(w.MaxWait, unlimited), d)
	if err != nil {
		return err
	}
	return c.runWithPermit(ctx, p, w.Timeout, fn)
}

func (c *Client) runWithPermit(ctx context.Context, p *Permit, timeout time.Duration, fn func(context.Context, *Permit) error) (err error) {
	if p.State == admitv1.PermitState_PERMIT_STATE_SPENT {
		return fn(ctx, p)
	}
	held, letGo := c.keeper.hold(ctx, p)
	err = errPanicked
	defer func() {
		letGo()
		if released := c.finishWithin(ctx, p, err, timeout); errors.Is(released, errBucketIgnored) {
			c.warnIgnored()
		} else {
			err = errors.Join(err, released)
		}
	}()
	return fn(held, p)
}

// tryAdmit returns a usable permit, or a ShedError if there is none after a wait. With any error it also returns the
// latest denial, if there was one.
func (c *Client) tryAdmit(ctx context.Context, w *Work, wait time.Duration, detail detail) (_ *Permit, denial *ShedError, _ error) {
	for expired := 0; ; {
		d, err := c.acquire(ctx, w, w.request(), wait, detail)
		if d.Shed != nil || d.Permit == nil && err == nil {
			denial = &ShedError{Shed: d.Shed, Shedding: d.Shedding}
		}
		switch {
		case errors.Is(err, errExpiredInTransit) && w.RequestID == "" && expired < maxExpiredRetries:
			expired++
			continue
		case err != nil:
			return nil, denial, err
		case d.Permit != nil && mayWork(d.Permit.State):
			return d.Permit, nil, nil
		case d.Permit != nil && w.RequestID != "":
			return nil, nil, fmt.Errorf("the permit of request %q has ended: %w", w.RequestID, ErrPermitLost)
		case d.Permit != nil:
			continue // granted to a try whose answer came too late
		}
		return nil, denial, denial
	}
}

// admit asks for a permit until there is one.
func (c *Client) admit(ctx context.Context, w Work) (*Permit, error) {
	for {
		p, denial, err := c.tryAdmit(ctx, &w, unlimited, withShedding)
		if _, denied := errors.AsType[*ShedError](err); denied { // for good, or until ctx is about to end
			wait, later := denial.RetryAfter()
			if !later {
				return nil, denial
			}
			if sleep(ctx, withJitter(wait)) == nil {
				continue
			}
		} else if err == nil || ctx.Err() == nil {
			return p, err
		} else if denial != nil {
			err = fmt.Errorf("%w: %w", denial, err)
		}
		return nil, fmt.Errorf("waiting to be admitted: %w: %w", context.Cause(ctx), err)
	}
}

func mayWork(s admitv1.PermitState) bool {
	return s == admitv1.PermitState_PERMIT_STATE_LIVE || s == admitv1.PermitState_PERMIT_STATE_SPENT
}

// comeBack is when to ask again after a refusal, if ever.
func comeBack(s *admitv1.Shed) (wait time.Duration, later bool) {
	switch {
	case s.GetRetryAfter() != nil:
		return s.GetRetryAfter().AsDuration(), true
	case s.GetPollAfter() != nil:
		return s.GetPollAfter().AsDuration(), true
	default:
		return 0, false
	}
}

// finishWithin is finish, but returns nil if the release has not ended within a timeout other than 0.
func (c *Client) finishWithin(ctx context.Context, p *Permit, err error, timeout time.Duration) error {
	if timeout <= 0 {
		return c.finish(ctx, p, err)
	}
	released := make(chan error, 1)
	go func() { released <- c.finish(ctx, p, err) }()
	select {
	case err := <-released:
		return err
	case <-time.After(timeout):
		return nil
	}
}

// finish gives a permit back with the outcome that err means.
func (c *Client) finish(ctx context.Context, p *Permit, err error) error {
	r := releaseOf(err)
	if r.Outcome == admitv1.Outcome_OUTCOME_FAILED && p.holdEnded.Load() {
		// The permit is about to expire. A release could come first, and would record
		// the handler's cancellation as the cause instead of max_hold.
		return ErrMaxHold
	}
	if err != nil {
		r.FailureCode = failureCodeOf(err)
	}
	r.ActualCost, r.ActualCosts, r.Observed = p.actualCost.Load(), p.actualCosts.Load(), p.observed.Load()
	r.Unbilled, r.Overloaded, r.Estimated = p.unbilled.Load(), p.overloaded.Load(), p.estimated.Load()
	ctx = context.WithoutCancel(ctx)
	err = c.settle(ctx, p.Token, r)
	if unanswered(err) {
		c.settling.Add(1)
		go c.keepSettling(ctx, p.Token, r)
	}
	return err
}

func unanswered(err error) bool {
	_, again := retriable(err)
	return again || status.Code(err) == codes.DeadlineExceeded
}

// keepSettling repeats a release until it is answered. An outage grants no permits, which bounds how many do that.
func (c *Client) keepSettling(ctx context.Context, token string, r Release) {
	defer c.settling.Add(-1)
	for giveUp := time.Now().Add(settleWithin); time.Now().Before(giveUp) && sleep(c.lifetime, withJitter(time.Second)) == nil; {
		if !unanswered(c.settle(ctx, token, r)) {
			return
		}
	}
	slog.Warn("admit did not get a permit's release, so it charges what the permit reserved and repeats its job")
}

// settle sends a release, without the parts that the cluster rejects.
func (c *Client) settle(ctx context.Context, token string, r Release) error {
	rpc := call{caller: ctx, deadline: time.Now().Add(releaseWithin), client: c.lifetime}
	defer rpc.end()
	resp, err := c.release(&rpc, token, r, outcomeOnly)
	if r.Unbilled && upgradeRequired(err) { // level 2 still settles the amounts
		r.Unbilled = false
		resp, err = c.release(&rpc, token, r, outcomeOnly)
	}
	if (r.ActualCosts != nil || r.Observed != nil) && (status.Code(err) == codes.InvalidArgument || upgradeRequired(err)) {
		// Rejected amounts must not hold the slot or make a finished entry run again.
		r.ActualCosts, r.Observed = nil, nil
		_, _ = c.release(&rpc, token, r, outcomeOnly) // the first error is the one to fix
	}
	switch {
	case resp.GetResult() == admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST:
		return lossError(resp.GetLossReason())
	case resp.GetBucketIgnored():
		return errBucketIgnored
	}
	return err
}
