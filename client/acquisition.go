package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/internal/outage"
	"github.com/admitd/admit/internal/rpc/longwait"
	"github.com/admitd/admit/internal/share"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// acquisition is the state of one request for a permit, which may take several calls. client/DESIGN.md describes the
// states that it goes through.
type acquisition struct {
	client  *Client
	work    Work
	detail  detail
	renewer renewer
	// req is the request without a max_wait. Once it has been sent, it is cloned rather than modified.
	req  *admitv1.AcquireRequest
	wait longwait.Wait
	// local is set if the request may be granted in process, from leased tokens. See WithShares.
	local *share.Attempt
	// heldSince is when the request began to wait in the client, because too many others were waiting in the cluster
	// (see waitLimits). It is zero if that has not happened.
	heldSince time.Time

	// sent is the request of the latest attempt, made at sentAt. last is the latest decision.
	sent   *admitv1.AcquireRequest
	sentAt time.Time
	last   Decision
	// unsent counts the consecutive attempts that were not sent because too many unary calls were waiting
	// (errManyWaits).
	unsent int
	// silence ends the current call if admit stops responding. It is set only for work with WaitWhileBusy and a
	// Timeout.
	silence *outage.Watch
}

// acquire gets a decision, and waits up to total for a grant. With an error it returns the latest denial, if any.
func (c *Client) acquire(ctx context.Context, w *Work, req *admitv1.AcquireRequest, total time.Duration, d detail, by renewer) (_ Decision, err error) {
	a := acquisition{client: c, work: *w, detail: d, renewer: by, req: req}
	if c.shares != nil && w.RequestID == "" && share.Eligible(req) {
		a.local = new(c.shares.Try(req))
		if a.local.Grant != nil {
			return newDecision(a.local.Grant, time.Now()), nil
		}
	}
	if total > 0 {
		err = a.waitFor(ctx, total)
	} else {
		err = a.ask(ctx, 0)
	}
	if err != nil {
		err = fmt.Errorf("acquire a permit of pool %q for tenant %q: %w", w.Pool, w.Tenant, err)
	} else if a.last.Shed.GetQueued() {
		a.abandon()
	}
	return a.last, err
}

// ask makes one call that waits up to maxWait, with retries, and sets a.last.
func (a *acquisition) ask(ctx context.Context, maxWait time.Duration) error {
	plan := retryPlan{waitsUntil: time.Now(), longestAttempt: maxWait, spent: a.client.waits.outageSince(a.heldSince)}
	if maxWait > 0 {
		plan.waitsUntil = plan.waitsUntil.Add(max(maxWait, min(a.work.MaxWait, maxServerWait, time.Until(a.wait.Until))))
	}
	rpc := call{caller: ctx}
	defer rpc.end()
	if timeout := a.work.Timeout; timeout > 0 && a.work.WaitWhileBusy {
		a.silence = a.client.watchSilence(ctx, timeout, plan.waitsUntil)
		defer a.silence.Stop()
		rpc.caller = a.silence
	} else if timeout > 0 {
		rpc.deadline, plan.afterFailure = plan.waitsUntil.Add(timeout), timeout
	}
	if !a.wait.Until.IsZero() {
		rpc.client = a.client.lifetime
	}
	mayOrphan := rpc.cancelled() == nil || a.last.Shed.GetQueued()
	resp, err := a.decide(&rpc, plan)
	if warning := resp.GetWarning(); warning != "" {
		if _, logged := a.client.warned.LoadOrStore(a.work.Pool, true); !logged {
			slog.Warn("admit reports a likely mistake", "warning", warning)
		}
	}
	d := newDecision(resp, a.sentAt)
	if err == nil && d.Permit.dueOnArrival(d.Replayed) && !a.req.GetDryRun() {
		if a.silence != nil {
			a.silence.Sent(time.Now())
		}
		err = a.client.confirm(rpc.context(), a.renewer, d.Replayed, d.Permit)
	}
	if err == nil {
		a.last = d
		return nil
	}
	if mayOrphan && gaveUp(rpc.context(), err) {
		a.abandon()
	}
	if a.silence != nil {
		return explainSilence(a.silence, err)
	}
	return err
}

// abandon starts a background search that releases the permit if the cluster grants the request after all (see
// orphans). It does nothing if the caller set the request ID, because the caller may retry with it to get that
// permit. Dry runs and RateOnly work without Settle have nothing to release.
func (a *acquisition) abandon() {
	if w := &a.work; w.RequestID == "" && !a.req.GetDryRun() && (!w.RateOnly || w.Settle) {
		a.client.orphans.search(a.sent)
	}
}

// decide gets a decision from the cluster. If the request is eligible for leased tokens, it goes through the client's
// cache of those tokens (see WithShares). The cache may grant it from them or, in an outage, by the bucket's on_loss
// setting.
func (a *acquisition) decide(rpc *call, plan retryPlan) (*admitv1.AcquireResponse, error) {
	if a.local == nil {
		return a.send(rpc, plan)
	}
	req := a.work.request()
	req.MaxWait, a.sentAt = optionalDuration(plan.longestAttempt), time.Now()
	a.detail = everything // the cache reads the response's shedding
	return a.client.shares.Forward(rpc.context(), req, *a.local, func(ctx context.Context) (*admitv1.AcquireResponse, error) {
		return a.send(&call{caller: ctx}, plan)
	})
}

func (a *acquisition) send(rpc *call, plan retryPlan) (resp *admitv1.AcquireResponse, err error) {
	waits := plan.longestAttempt > 0
	if a.req.GetRequestId() == "" && (waits || !a.work.onlyTakesTokens()) {
		if a.sent != nil {
			a.req = proto.CloneOf(a.req)
		}
		a.req.RequestId = a.client.NewRetryID(min(time.Until(a.wait.Until), maxServerWait))
	}
	err = a.client.attempts(rpc, plan, func() (err error) {
		a.sent, a.sentAt = a.req, rpc.sentAt
		if waits {
			a.sent = a.wait.Request(a.req, plan.attemptWait())
		}
		if a.silence != nil {
			a.silence.Sent(plan.waitsUntil)
		}
		resp, err = a.client.sendAcquire(rpc, a.sent, a.detail)
		if a.work.onlyTakesTokens() {
			err = makeAbortedRetryable(err)
		}
		a.unsent++
		if !errors.Is(err, errManyWaits) {
			a.unsent = 0
		}
		a.client.waits.noteAttempt(err)
		if a.silence != nil && unanswered(err) {
			a.silence.Failed(err, plan.spent)
		}
		return err
	})
	return resp, err
}
