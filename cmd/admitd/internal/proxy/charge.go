package proxy

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// charge records on the permit what its last attempt cost, and whether the first token was late.
func (x *exchange) charge(p *client.Permit, a *attempt) {
	if p.State == admitv1.PermitState_PERMIT_STATE_SPENT {
		p = new(client.Permit) // a rate-only permit is not released, and setting its costs would warn
	}
	if rules[a.outcome].blame&overloadIfLate != 0 {
		x.checkFirstByte(p, a, time.Time{}, x.api.Expected())
	}
	switch rules[a.outcome].charge {
	case asReported, onceBegun:
		x.chargeResponse(p, a)
	case unbilled:
		x.waive(p)
	case requestOnly:
		x.refundTokens(p)
	case unknown, unlessDropped:
		x.chargeUnknown(p, a)
	case notStarted:
	}
}

// droppedWithin is how soon after sending a connection must break for the call to count as unprocessed: the connection
// was probably closed while idle, or refused by a gateway.
const droppedWithin = time.Second

func (x *exchange) chargeUnknown(p *client.Permit, a *attempt) {
	if (!x.api.Generates() && !a.callerHadLeft) || (rules[a.outcome].charge == unlessDropped && time.Since(a.sentAt) < droppedWithin) {
		x.waive(p)
		return
	}
	guess := x.beforeResponse()
	guess.Usage[provider.Output] = a.unseenOutput(x.plan.bill)
	x.settle(p, a, guess)
}

func (x *exchange) chargeResponse(p *client.Permit, a *attempt) {
	if rules[a.outcome].charge == onceBegun && x.api.Kind == provider.Counted && a.resp.StatusCode < http.StatusBadRequest && !a.body.usage.Begun() {
		x.refundTokens(p) // refused before any output, like a refusal that responseBody.hold finds
		return
	}
	report, billed := x.report(a)
	dropped := a.body.usage.Stream() && !a.body.usage.Begun() && !report.Reported && time.Since(a.sentAt) < droppedWithin
	if !billed || (a.body.broken() && (!x.api.Generates() || dropped)) {
		x.waive(p)
		return
	}
	x.checkFirstByte(p, a, a.body.acceptedAt, report)
	x.settle(p, a, report)
	if x.api.Kind == provider.Uncounted && !report.Reported {
		x.route.metrics.uncounted.Inc()
	}
}

func (x *exchange) settle(p *client.Permit, a *attempt, r provider.Report) {
	if x.api.Kind == provider.Plain {
		return
	}
	if x.api.Kind == provider.Counted {
		r.Usage = a.to.cacheHits.apply(x.caller.tenant, x.plan.scope.Model, r)
	}
	charge := x.plan.bill.Charge(a.to.index, r)
	r.Estimated = charge.Estimated
	x.route.noteGuess(cmp.Or(r.Model, a.to.Model, x.api.Model()), charge)
	cost, meters := charge.Costs.Split()
	p.SetActualCost(cost)
	p.SetActualCosts(meters)
	if r.Estimated {
		p.SetEstimated()
	}
	x.route.metrics.used(r.Total())
	x.record.charged(r, charge.Money)
}

// waive marks a call as unbilled, which refunds its budgets and any MINUTE window. Other rate limits and fairness
// still count the estimate.
func (x *exchange) waive(p *client.Permit) {
	p.SetUnbilled()
	if cost, differs := x.plan.bill.Unbilled(); differs {
		p.SetActualCost(cost)
	}
}

// refundTokens waives a call that the provider refused. For a provider.Counted call it also refunds the tokens, so
// that the refusal does not count against its tenant in the fair queue. Token rate limits are refunded too.
// Otherwise a tenant could drain them with refused calls, and the fair queue would not see that usage.
func (x *exchange) refundTokens(p *client.Permit) {
	x.waive(p)
	if x.api.Kind != provider.Counted {
		return
	}
	_, meters := x.turn.asked.Split()
	for meter := range meters {
		meters[meter] = 0
	}
	p.SetActualCost(0)
	p.SetActualCosts(meters)
}

// lowering returns a function that lowers the permit's reservation once a stream has reported its input, or nil if that
// does not apply. Any goroutine may call the function.
func (x *exchange) lowering(p *client.Permit, a *attempt) func(provider.Usage) {
	if !x.api.Streams || p.State != admitv1.PermitState_PERMIT_STATE_LIVE {
		return nil
	}
	plan, asked, estimates := x.plan, x.turn.asked, x.estimatesLoss()
	return func(input provider.Usage) {
		var update client.PermitUpdate
		if estimates {
			update = a.lossUpdate(plan)
		}
		x.lower(a.running, p, asked, plan.bill.Lowered(a.to.index, input), update)
	}
}

// reserveOnlyFor lowers a permit's reservation to the price of target, if it was made for a more expensive one.
func (x *exchange) reserveOnlyFor(ctx context.Context, p *client.Permit, target int) {
	if p.State != admitv1.PermitState_PERMIT_STATE_LIVE || !x.plan.bill.Dearer(x.turn.target, target) {
		return
	}
	reserved := x.turn.asked
	x.reserveFor(target)
	x.turn.asked = x.lower(ctx, p, reserved, x.plan.bill.Reservation(target), client.PermitUpdate{})
}

// lower reduces a permit's reservation to the amounts in `to`, in the background, and returns the new reservation. It
// sends update in the same renewal.
func (x *exchange) lower(ctx context.Context, p *client.Permit, reserved, to billing.Costs, update client.PermitUpdate) billing.Costs {
	maps.DeleteFunc(to, func(meter string, n int64) bool { return n >= reserved[meter] })
	if len(to) == 0 && update.CostIfLost == 0 {
		return reserved
	}
	cluster, left := x.route.pool.client, maps.Clone(reserved)
	x.handler.exchanges.Go(func() {
		update.Cost, update.Costs = to.Split()
		_ = cluster.UpdatePermit(ctx, p.Token, update) // after a failure, the release corrects the costs
	})
	maps.Copy(left, to)
	return left
}
