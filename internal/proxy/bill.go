package proxy

import (
	"net/http"
	"slices"
	"strings"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
)

// bill turns a call's usage into costs for the buckets of its category.
type bill struct {
	route  *route
	call   *provider.Call
	limits *limits
	prices *prices
	// perCall is the price of an uncounted call, in millionths, if it is priced.
	perCall float64
	priced  bool
	// reserved is what it asks for, by meter.
	reserved client.Amounts
}

func newBill(r *route, call *provider.Call, path string, l *limits) (*bill, *refusal) {
	b := &bill{route: r, call: call, limits: l, prices: r.prices.Load()}
	switch {
	case call.Kind == provider.Counted && l.counts(provider.MeterMoney):
		if _, found := b.prices.ofModel(call.Model(), call.BodyModel); !found {
			return nil, refuse(http.StatusBadRequest, "NO_PRICE", "the pool has a budget in money, and the proxy's prices lack the model %.128q", call.Model())
		}
	case call.Kind == provider.Uncounted:
		price, found := b.prices.ofCall(call.Model(), path, strings.TrimSuffix(r.Path, "/")+path, strings.TrimPrefix(path, "/"))
		if !found && r.RefuseUncounted {
			return nil, refuse(http.StatusBadRequest, "NO_PRICE", "the proxy cannot count calls to %.200q, and its call_prices lack that path", path)
		}
		if b.priced = found; call.Generates() {
			b.perCall = 1e6 * price * float64(call.Choices)
		}
	}
	b.reserve()
	return b, nil
}

// costs returns the cost of a usage and its price in each meter that the category has, and in noMeter.
func (b *bill) costs(u provider.Usage, price float64) client.Amounts {
	all := b.route.provider.Meters(b.call, u)
	if all == nil {
		return client.Amounts{noMeter: 1}
	}
	total := max(all[provider.MeterInput]+all[provider.MeterOutput], 1)
	if b.route.CountReserved {
		total = max(total, all[provider.MeterTokens])
	}
	all[provider.MeterTotal], all[provider.MeterMoney] = total, provider.Money(price+b.perCall)
	costs := client.Amounts{}
	for meter, use := range b.limits.meters {
		costs[meter] = all[quantity(meter)]
		if b.call.Kind != provider.Counted && use.poolRate > 0 && use.budget == "" { // other endpoints have limits of their own
			costs[meter] = 0
		}
	}
	if all[meterCacheRead] = u[provider.CacheRead]; b.call.Generates() {
		b.limits.ledger.addMeters(costs, all)
	}
	costs[noMeter] = total
	return costs
}

func (b *bill) costsOf(r provider.Report) client.Amounts {
	if _, priced := b.prices.ofModel(b.call.Model(), r.Model); !priced && !b.limits.counts(provider.MeterMoney) {
		return b.costs(r.Total(), 0) // only a budget needs a guess
	}
	return b.costs(r.Total(), b.prices.ofReport(b.call.Model(), r))
}

func (b *bill) estimate() provider.Report {
	return provider.Report{Usage: b.call.Estimate, Tier: b.call.Tier}
}

// reserve asks budgets for the most that the call can cost, and rate limits for its estimate. A guess takes at most
// half a bucket.
func (b *bill) reserve() {
	b.reserved = b.costsOf(b.estimate())
	if b.call.Kind == provider.Plain {
		return
	}
	most := b.costs(b.call.Most, b.prices.cost(func(p provider.Price) float64 { return p.Most(b.call.Most) }, b.call.Model()))
	for meter, use := range b.limits.meters {
		n := b.reserved[meter]
		switch half := use.poolRate / 2; {
		case b.perCall > 0: // that is its price
		case use.reservesMost:
			n = most[meter]
		case half > 0 && slices.Contains(b.call.Guesses, quantity(meter)):
			n = min(n, half)
		}
		if b.call.Kind == provider.Uncounted && use.budget != "" { // 0 would pass a spent budget
			n = max(n, 1)
		}
		b.reserved[meter] = n
	}
}

// reserveAtMost reports whether it has lowered the reservation.
func (b *bill) reserveAtMost(meter string, n int64) bool {
	if b.reserved[meter] <= n {
		return false
	}
	b.reserved[meter] = n
	return true
}

// split separates the cost from the named meters.
func split(costs client.Amounts) (cost int64, meters client.Amounts) {
	meters = make(client.Amounts, len(costs)-1)
	for meter, n := range costs {
		if meter != noMeter {
			meters[meter] = n
		}
	}
	return costs[noMeter], meters
}

// fill sets the costs to reserve.
func (b *bill) fill(w *client.Work) {
	cost, meters := split(b.reserved)
	if w.Cost, w.Costs = cost, nil; len(meters) > 0 {
		w.Costs = &meters
	}
}

// settle reports what a call used.
func (b *bill) settle(p *client.Permit, r provider.Report) {
	if b.call.Kind != provider.Plain {
		cost, meters := split(b.costsOf(r))
		p.SetActualCost(cost)
		p.SetActualCosts(meters)
		b.route.metrics.used(r.Total())
	}
}

// waive refunds the budgets. Rate limits and fairness count the estimate.
func (b *bill) waive(p *client.Permit) {
	if p.SetUnbilled(); b.limits.meters[noMeter].reservesMost {
		p.SetActualCost(b.costsOf(b.estimate())[noMeter])
	}
}
