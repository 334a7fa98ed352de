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
	"github.com/admitd/admit/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// This file gets a call its permit.

const (
	// A sliding bucket counts a call at its grant, and the provider when it arrives. So a grant that
	// is older than maxGrantAge, as after a failover, is given back, at most maxLateGrants times.
	// A pacer absorbs longer delays, without the cost of queueing again.
	maxGrantAge      = 50 * time.Millisecond
	maxPacedGrantAge = 250 * time.Millisecond
	maxLateGrants    = 3
)

// admit waits for the call's turn, and then runs use. It returns nil without that if the call is to ask again.
func (x *exchange) admit(ctx context.Context, first bool, use func(context.Context, *client.Permit) error) *refusal {
	if refused := x.awaitBackoff(ctx); refused != nil {
		return refused
	}
	if x.api.Kind == provider.Free {
		refused := x.handler.checkTenant(ctx, x.call, x.plan.category)
		if refused == nil {
			_ = use(ctx, nil) // there is no permit to take its outcome
		}
		return refused
	}
	x.turn.awaitLines(ctx, first)
	if x.pricedOut != nil {
		// One call at a time, or those of a tenant that gets no permits would keep every place idle in turn.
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

// queue asks the cluster. A caller that has its part of the tenant's queue there gets only a permit that needs no wait.
func (x *exchange) queue(ctx context.Context, use func(context.Context, *client.Permit) error) error {
	work := x.work()
	x.search.CutsRates = work.RatePercent > 0
	leaveQueue := func() {}
	if x.personal {
		place := x.claim(x.route.pool.queued)
		if leaveQueue = place.Release; !place.Grow(1) {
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

// unlessFree returns nil instead of the refusal for a spent budget, if the call can wait for a free target.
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
	w.ReportLimits = len(x.plan.limits.meters.Budgets) > 0 || len(x.route.upstreams) > 1 && len(x.plan.limits.slotBuckets) > 0
	cost, meters := x.turn.reservation().Split()
	if w.Cost = cost; len(meters) > 0 {
		w.Costs = (*client.Amounts)(&meters)
	}
	if w.RateOnly = x.readsStored() || x.keys == nil && x.route.usesShares(x.plan.limits, &x.api); x.handler.cfg.Embedded && !w.RateOnly {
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

// awaitBackoff waits without a permit while a refusal holds the call back.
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

// checkTenant refuses a call without a permit if the pool does not know its tenant, or an operator has stopped it.
// An outage does not stop it, but a cluster that is too busy to tell does.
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

// replan returns the refusal for an error, or nil if it came from a policy that has just changed.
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
