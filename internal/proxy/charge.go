package proxy

import (
	"context"
	"maps"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// charge reports what the last attempt under a permit has cost, and whether it was late.
func (x *exchange) charge(p *client.Permit, a *attempt) {
	if a.outcome == cancelled || a.outcome == withdrawn {
		x.checkFirstByte(p, a, time.Time{}, x.api.Expected())
	}
	switch rules[a.outcome].charge {
	case asReported:
		x.chargeResponse(p, a)
	case unbilled:
		x.waive(p)
	case unknown:
		x.chargeUnknown(p, a)
	case notStarted:
	}
}

// droppedWithin is how soon a connection must break to count as closed while idle, or as refused by a gateway.
const droppedWithin = time.Second

func (x *exchange) chargeUnknown(p *client.Permit, a *attempt) {
	if !x.api.Generates() && !a.callerHadLeft || a.outcome == disconnected && time.Since(a.sentAt) < droppedWithin {
		x.waive(p)
		return
	}
	guess := x.api.Expected()
	guess.Usage[provider.Output] = a.unseenOutput(x.plan.bill)
	x.settle(p, a, guess)
}

func (x *exchange) chargeResponse(p *client.Permit, a *attempt) {
	report, billed := x.report(a)
	if !billed || a.body.broken() && !x.api.Generates() {
		x.waive(p)
		return
	}
	x.checkFirstByte(p, a, a.body.acceptedAt, report)
	if x.settle(p, a, report); x.api.Kind == provider.Uncounted && !report.Reported {
		x.route.noteUncounted(x.caller.tenant, x.in.Method, x.url.Path, x.plan.bill.HasCallPrice(a.to.index))
	}
}

func (x *exchange) settle(p *client.Permit, a *attempt, r provider.Report) {
	if x.api.Kind == provider.Plain {
		return
	}
	if x.api.Kind == provider.Counted {
		r.Usage = a.to.cacheHits.apply(x.caller.tenant, x.plan.scope.Model, r)
	}
	money, guessed := x.plan.bill.Money(a.to.index, r)
	r.Estimated = r.Estimated || guessed
	cost, meters := x.plan.bill.Costs(r.Total(), money).Split()
	p.SetActualCost(cost)
	if p.SetActualCosts(meters); r.Estimated {
		p.SetEstimated()
	}
	x.route.metrics.used(r.Total())
	x.record.charged(r, money)
}

// waive refunds the budgets. Rate limits and fairness count the estimate.
func (x *exchange) waive(p *client.Permit) {
	p.SetUnbilled()
	if cost, differs := x.plan.bill.Unbilled(); differs {
		p.SetActualCost(cost)
	}
}

// lowering returns what lowers the permit's reservation once a stream has reported its input, or nil. Any goroutine may call it.
func (x *exchange) lowering(ctx context.Context, p *client.Permit, target int) func(provider.Usage) {
	if !x.api.Streams || p.State != admitv1.PermitState_PERMIT_STATE_LIVE {
		return nil
	}
	bill, reserved, route, running := x.plan.bill, x.turn.asked, x.route, &x.handler.exchanges
	return func(input provider.Usage) {
		lower := bill.Lowered(target, input)
		if maps.DeleteFunc(lower, func(meter string, n int64) bool { return n >= reserved[meter] }); len(lower) == 0 {
			return
		}
		running.Go(func() {
			cost, meters := lower.Split()
			_ = route.pool.client.LowerCosts(ctx, p.Token, cost, meters) // the release settles in any case
		})
	}
}
