package client

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// releaseWithin limits how long a release may take. It has its own timeout because the work's context may have ended.
// A permit that is not released frees its slot when it expires.
const releaseWithin = 20 * time.Second

// settleWithin limits how long a release is retried in the background. Permits do not expire during an outage of the
// cluster, so a late release can still succeed. Without it, the permit expires after the outage: its actual costs are
// not charged, and its job may run again.
const settleWithin = time.Hour

// report is a Release with the fields that only Do and Worker set.
type report struct {
	Release
	stop  admitv1.StopReason
	amend bool
}

// withUsage adds what the work has set on its permit.
func (r report) withUsage(p *Permit) report {
	r.ActualCost, r.ActualCosts, r.Observed = p.actualCost.Load(), p.actualCosts.Load(), p.observed.Load()
	r.Unbilled, r.Overloaded, r.Estimated = p.unbilled.Load(), p.overloaded.Load(), p.estimated.Load()
	r.LedgerKeys = p.ledgerKeys.Load()
	return r
}

func (r report) hasCost() bool { return r.ActualCost != nil || r.ActualCosts != nil || r.Unbilled }

// finishWithin is like finish, but returns nil after timeout while the release continues in the background. A timeout
// of 0 means no limit.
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

// conclude returns the release for the handler's error, and stores it in the permit so that it can be sent again if a
// cost is set later (see settlement). ctx must never be cancelled, because those later calls use it.
func (c *Client) conclude(ctx context.Context, p *Permit, err error) report {
	if p.done.Load() && releaseOf(err).Outcome != admitv1.Outcome_OUTCOME_DONE {
		err = nil
	}
	r := report{Release: releaseOf(err)}
	if p.stopped(err) {
		r = report{Release: Release{Outcome: admitv1.Outcome_OUTCOME_FAILED}, stop: p.ending.stopReason()}
	}
	if err != nil {
		r.FailureCode = failureCodeOf(err)
	}
	if r.Outcome == admitv1.Outcome_OUTCOME_DONE {
		r.NextRunAt, _ = p.namedNextRun() // task.resultOf reports an invalid time
	}
	// Store this before the costs are read. A cost that is set meanwhile is then either in the release or amends it.
	p.settlement.Store(&settlement{client: c, ctx: ctx, outcome: r, at: time.Now()})
	return r
}

// finish releases a permit with the outcome for the handler's error. If admit does not respond, or rejects the
// credential, it keeps retrying in the background.
func (c *Client) finish(ctx context.Context, p *Permit, err error) error {
	ctx = context.WithoutCancel(ctx)
	r := c.conclude(ctx, p, err)
	err = c.settle(ctx, p, r.withUsage(p))
	if unanswered(err) || rejectsCredential(err) {
		c.settling.Add(1)
		go c.settleInBackground(ctx, p, r.withUsage(p))
	}
	return err
}

func unanswered(err error) bool {
	_, again := retriable(err)
	return again || status.Code(err) == codes.DeadlineExceeded
}

// rejectsCredential reports whether a node does not know the credential. It may get a rotated token later than its callers.
func rejectsCredential(err error) bool { return status.Code(err) == codes.Unauthenticated }

// settleInBackground retries a release through an outage. No permits are granted during an outage, so the number of
// these goroutines is bounded.
func (c *Client) settleInBackground(ctx context.Context, p *Permit, r report) {
	defer c.settling.Add(-1)
	err := c.keepSettling(ctx, p, r)
	if errors.Is(err, errUndelivered) || rejectsCredential(err) {
		slog.Warn("admit did not get a permit's release, so it charges what the permit reserved and repeats its job")
	}
}

var errUndelivered = errors.New("admit was unavailable for an hour, or until the client closed")

// keepSettling retries a release until it gets a response, settleWithin has passed or the client closes. With a rejected
// credential renewals fail too, so it retries only for as long as the lease can last.
func (c *Client) keepSettling(ctx context.Context, p *Permit, r report) error {
	leaseEnds := time.Now().Add(p.TTL)
	for giveUp := time.Now().Add(settleWithin); time.Now().Before(giveUp) && sleep(c.lifetime, withJitter(time.Second)) == nil; {
		err := c.settle(ctx, p, r)
		if !unanswered(err) && (!rejectsCredential(err) || time.Now().After(leaseEnds)) {
			return err
		}
	}
	return errUndelivered
}

// settle sends a release. If the cluster rejects an optional part, it sends the release again without that part.
func (c *Client) settle(ctx context.Context, p *Permit, r report) error {
	rpc := call{caller: ctx, deadline: time.Now().Add(releaseWithin), client: c.lifetime}
	defer rpc.end()
	resp, err := c.release(&rpc, p.Token, r, outcomeOnly)
	if r.LedgerKeys != nil && status.Code(err) == codes.InvalidArgument { // invalid keys must not keep the slot held or lose the costs
		slog.Warn("admit rejected a release, which is sent again without its ledger keys", "pool", p.Pool, "error", err)
		r.LedgerKeys = nil
		resp, err = c.release(&rpc, p.Token, r, outcomeOnly)
	}
	if (r.ActualCosts != nil || r.Observed != nil) && status.Code(err) == codes.InvalidArgument {
		// Rejected amounts must not hold the slot or make a finished job run again.
		r.ActualCosts, r.Observed = nil, nil
		_, _ = c.release(&rpc, p.Token, r, outcomeOnly) // the first error is the one to fix
	}
	if err != nil {
		return err
	}
	return c.checkReleased(p, r, resp)
}

// checkReleased logs actual costs that arrived too late to be charged. Unless r amends an earlier release, it returns
// an error if the permit was lost or a bucket name was ignored.
func (c *Client) checkReleased(p *Permit, r report, resp *admitv1.ReleaseResponse) error {
	lost := resp.GetResult() == admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST
	late := lost || (r.amend && resp.GetResult() == admitv1.LeaseResult_LEASE_RESULT_ALREADY_RELEASED)
	if late && r.hasCost() && !resp.GetSettledLate() {
		p.reportUncharged(errForgotten)
	}
	if resp.GetBucketIgnored() && (r.amend || lost) {
		c.warnIgnored()
	}
	switch {
	case r.amend:
	case lost:
		return lossError(resp.GetLossReason())
	case resp.GetBucketIgnored():
		return errBucketIgnored
	}
	return nil
}
