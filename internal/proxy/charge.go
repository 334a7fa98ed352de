package proxy

import (
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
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
		if !x.api.Generates() && !a.callerHadLeft {
			x.waive(p)
		} else if x.api.Streams { // any other call keeps its reservation, since providers finish it and bill it in full
			x.settle(p, x.api.Expected())
		}
	case notStarted:
	}
}

func (x *exchange) chargeResponse(p *client.Permit, a *attempt) {
	report, billed := a.body.usage.Report(a.body.abandoned())
	if !billed || a.body.broken() && !x.api.Generates() {
		x.waive(p)
		return
	}
	x.checkFirstByte(p, a, a.body.acceptedAt, report)
	if a.body.abandoned() && x.api.Kind == provider.Counted && !x.api.Streams && !report.Reported {
		return // it keeps its reservation
	}
	if x.settle(p, report); x.api.Kind == provider.Uncounted && !report.Reported {
		x.route.noteUncounted(x.caller.tenant, x.in.Method, x.url.Path, x.plan.bill.HasCallPrice())
	}
}

func (x *exchange) settle(p *client.Permit, r provider.Report) {
	if x.api.Kind != provider.Plain {
		cost, meters := x.plan.bill.Of(r).Split()
		p.SetActualCost(cost)
		p.SetActualCosts(meters)
		x.route.metrics.used(r.Total())
	}
}

// waive refunds the budgets. Rate limits and fairness count the estimate.
func (x *exchange) waive(p *client.Permit) {
	p.SetUnbilled()
	if cost, differs := x.plan.bill.Unbilled(); differs {
		p.SetActualCost(cost)
	}
}
