package proxy

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// This file acquires the permit for a call.

const (
	// A sliding bucket counts a call when it is granted, but the provider counts it when it arrives. A delayed
	// call could therefore exceed the provider's limit. So a grant older than maxGrantAge, as after a failover, is
	// released and requested again, at most maxLateGrants times. With a pacer (see pacer) the limit is
	// maxPacedGrantAge, because the pacer absorbs longer delays without the cost of queueing again.
	maxGrantAge      = 50 * time.Millisecond
	maxPacedGrantAge = 250 * time.Millisecond
	maxLateGrants    = 3
)

// admit waits for a permit, and then runs use. A provider.Free call takes no permit, so use gets nil. If it returns
// nil without having run use, the call should ask again.
func (x *exchange) admit(ctx context.Context, first bool, use func(context.Context, *client.Permit) error) *refusal {
	if refused := x.awaitBackoff(ctx); refused != nil {
		return refused
	}
	if x.api.Kind == provider.Free {
		refused := x.handler.checkTenant(ctx, x.call, x.plan.category)
		if refused == nil {
			_ = use(ctx, nil) // the error only sets a permit's outcome, and there is no permit
		}
		return refused
	}
	x.turn.awaitLines(ctx, first)
	if x.pricedOut != nil {
		// The call reserves a place (one of the free target's max_calls) before it asks for a permit. Let one call
		// per tenant and category do so at a time, or a tenant that gets no permits could keep every place idle.
		id := lineID{tenant: x.caller.tenant, places: x.route, category: x.plan.category}
		x.leavePlaceLine = sync.OnceFunc(x.route.pool.lines.join(ctx, id, true, x.waitLeft()))
		if !x.search.AwaitPlace(ctx, x.waitLeft(), x.affords) {
			x.leavePlaceLine()
			return targetsFull()
		}
		defer x.search.ReturnPlace()
	}
	err := x.queue(ctx, use)
	x.leavePlaceLine()
	if shed, ok := errors.AsType[*client.ShedError](err); ok && ctx.Err() == nil {
		return x.unlessFree(x.turn.overBudget(ctx, shed))
	} else if err != nil {
		return x.replan(err)
	}
	return nil
}

// queue asks the cluster for a permit, and runs use under it. A caller that has filled its part of the tenant's
// queue (see poolWatcher.queued) may not wait: it gets a permit only if one is available at once.
func (x *exchange) queue(ctx context.Context, use func(context.Context, *client.Permit) error) error {
	work := x.work()
	x.search.CutsRates = work.RatePercent > 0
	leaveQueue := func() {}
	if x.personal {
		place := x.claim(x.route.pool.queued)
		leaveQueue = place.Release
		if !place.Grow(1) {
			work.MaxWait = 0
		}
	}
	defer leaveQueue()
	x.asked = &work
	x.record.permit = permitRecord{x.asked, x.plan.bill, x.turn.target}
	stopWaiting := x.route.pool.waiters.add(x.asked)
	defer stopWaiting()
	return x.route.limiter.Do(ctx, work, func(ctx context.Context, p *client.Permit) error {
		leaveQueue()
		stopWaiting()
		return use(ctx, p)
	})
}

// unlessFree handles a refusal for a spent budget. If the route has a target that costs nothing, it switches the call
// to that target and returns nil. Otherwise it returns refused.
func (x *exchange) unlessFree(refused *refusal) *refusal {
	for target := range x.route.upstreams {
		if refused != nil && refused.quota && x.plan.bill.Dearer(x.turn.target, target) && x.plan.bill.Free(target) && !x.search.RuledOut(target) {
			x.search.PriceOut(x.turn.target, x.route.MaxWait)
			x.turn.end()
			x.reserveFor(target)
			x.pricedOut = refused
			return nil
		}
	}
	return refused
}

func (x *exchange) work() client.Work {
	w := client.Work{Pool: x.route.Pool, Tenant: x.caller.tenant, Category: x.plan.category, Keys: x.keys, MaxWait: max(x.waitLeft(), 0)}
	w.ReportLimits = len(x.plan.limits.meters.Budgets) > 0 || (len(x.route.upstreams) > 1 && len(x.plan.limits.slotBuckets) > 0)
	cost, meters := x.turn.reservation().Split()
	w.Cost = cost
	if len(meters) > 0 {
		w.Costs = (*client.Amounts)(&meters)
	}
	w.RateOnly = x.readsStored() || (x.keys == nil && x.route.usesShares(x.plan.limits, &x.api))
	if x.handler.cfg.Embedded && !w.RateOnly {
		w.WorkerID = embeddedWorker
	}
	w.RatePercent = x.ratePercent(&w)
	if x.estimatesLoss() && !w.RateOnly {
		x.estimatedAt = x.turn.target
		cost, meters := x.costsIfLost(x.plan, x.estimatedAt, x.beforeResponse(), 0).Split()
		w.CostIfLost, w.CostsIfLost = cost, (*client.Amounts)(&meters)
	}
	return w
}

// awaitBackoff waits, without a permit, while all targets are backing off for this call. It returns a refusal if
// the call cannot wait that long, or should try the next route instead.
func (x *exchange) awaitBackoff(ctx context.Context) *refusal {
	for held := x.search.HeldFor(); held > 0; held = x.search.HeldFor() {
		if held >= x.waitLeft() || x.seeksFurther() {
			return heldBack(held)
		}
		x.turn.end()
		select {
		case <-ctx.Done():
			return heldBack(held)
		case <-time.After(held):
		}
	}
	return nil
}

// checkTenant uses a dry run to check a call that takes no permit, such as a request for the list of models. It
// refuses the call if the pool does not admit its tenant, or an operator has paused or blocked it. The call passes
// during an outage, but not if the cluster is only too busy to respond.
func (h *handler) checkTenant(ctx context.Context, c *call, category string) *refusal {
	if err := c.route.pool.err(); err != nil && status.Code(err) != codes.ResourceExhausted {
		return nil
	}
	d, err := c.route.pool.client.DryRun(ctx, client.Work{
		Pool: c.route.Pool, Tenant: c.caller.tenant, Category: category, Timeout: h.cfg.DecisionTimeout, WaitWhileBusy: true,
	})
	if code := status.Code(err); !errors.Is(err, client.ErrSilent) && (code == codes.Unavailable || code == codes.DeadlineExceeded || code == codes.ResourceExhausted) {
		return unavailable()
	}
	if why := d.Shed.GetReason(); why == admitv1.Reason_REASON_PAUSED || why == admitv1.Reason_REASON_BLOCKED {
		return shedRefusal(&client.ShedError{Shed: d.Shed})
	}
	if refused := refusalFor(err); err != nil && refused.status < http.StatusInternalServerError {
		return refused
	}
	return nil
}

// replan returns the refusal for an admission error. If the error was caused by a policy change, it plans the call
// under the new policy instead, and returns nil if that succeeds.
func (x *exchange) replan(err error) *refusal {
	if v := violation(err); v.GetField() == "category" || v.GetField() == "costs" {
		if x.route.pool.last.Load() == x.plan.policy {
			x.route.pool.refresh(x.out.req.Context())
		}
		if p := x.route.pool.last.Load(); p != nil && p != x.plan.policy {
			next, refused := x.planUnder(p)
			if refused == nil {
				x.follow(next)
			}
			return refused
		}
	}
	return refusalFor(err)
}

func (x *exchange) late(p *client.Permit) bool {
	l, maxAge := x.plan.limits, maxGrantAge
	if len(l.pacers) > 0 {
		maxAge = maxPacedGrantAge
	}
	return l.sliding && x.lateGrants < maxLateGrants && x.waitLeft() > 0 && (p.Replayed || time.Since(p.Asked) > maxAge)
}

func (x *exchange) pace(ctx context.Context) (_ context.Context, sent func(), err error) {
	if x.api.Kind == provider.Free {
		return ctx, func() {}, ctx.Err()
	}
	return x.route.pool.pace(ctx, x.plan.category)
}
