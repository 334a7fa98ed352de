// Package billing works out what to reserve for a call, and what it has cost. It has no state and does no I/O.
package billing

import (
	"fmt"
	"slices"

	"github.com/admitd/admit/internal/proxy/provider"
)

// Terms are how a route charges its calls.
type Terms struct {
	Provider provider.Provider
	Prices   Prices
	// CountReserved makes a call cost at least what the provider charged up front.
	CountReserved bool
	// RefuseUncounted refuses the uncounted calls that have no price.
	RefuseUncounted bool
}

// Bill turns one call's usage into costs for the buckets of its category. It is immutable.
type Bill struct {
	terms  *Terms
	meters *Meters
	call   *provider.Call
	// perCall is the price of an uncounted call, in millionths, if it is priced.
	perCall float64
	priced  bool
}

// New returns an error for the caller if the call needs a price and has none. prefix is the route's path, and path the rest.
func New(terms *Terms, meters *Meters, call *provider.Call, prefix, path string) (*Bill, error) {
	b := &Bill{terms: terms, meters: meters, call: call}
	switch {
	case call.Kind == provider.Counted && meters.counts(provider.MeterMoney):
		if _, found := terms.Prices.ofModel(call.Model(), call.BodyModel); !found {
			return nil, fmt.Errorf("the pool has a budget in money, and the proxy's prices lack the model %.128q", call.Model())
		}
	case call.Kind == provider.Uncounted:
		price, found := terms.Prices.ofCall(call.Model(), prefix, path)
		if !found && terms.RefuseUncounted {
			return nil, fmt.Errorf("the proxy cannot count calls to %.200q, and its call_prices lack that path", path)
		}
		if b.priced = found; call.Generates() {
			b.perCall = 1e6 * price * float64(call.Choices)
		}
	}
	return b, nil
}

// HasCallPrice reports whether the call is uncounted and has a price.
func (b *Bill) HasCallPrice() bool { return b.priced }

// costs returns the cost of a usage and its price in each meter that the category has, and in NoMeter.
func (b *Bill) costs(u provider.Usage, price float64) Costs {
	all := b.terms.Provider.Meters(b.call, u)
	if all == nil {
		return Costs{NoMeter: 1}
	}
	total := max(all[provider.MeterInput]+all[provider.MeterOutput], 1)
	if b.terms.CountReserved {
		total = max(total, all[provider.MeterTokens])
	}
	all[provider.MeterTotal], all[provider.MeterMoney], all[meterCacheRead] = total, provider.Money(price+b.perCall), u[provider.CacheRead]
	costs := Costs{}
	for _, meter := range b.meters.ledger {
		if n, known := all[meter]; known && b.call.Generates() {
			costs[meter] = n
		}
	}
	for meter, use := range b.meters.uses {
		costs[meter] = all[Quantity(meter)]
		if b.call.Kind != provider.Counted && use.poolRate > 0 && use.budget == "" { // other endpoints have limits of their own
			costs[meter] = 0
		}
	}
	costs[NoMeter] = total
	return costs
}

// Of returns what the call costs with that usage.
func (b *Bill) Of(r provider.Report) Costs {
	if _, priced := b.terms.Prices.ofModel(b.call.Model(), r.Model); !priced && !b.meters.counts(provider.MeterMoney) {
		return b.costs(r.Total(), 0) // only a budget needs a guess
	}
	return b.costs(r.Total(), b.terms.Prices.ofReport(b.call.Model(), r))
}

// Reservation asks budgets for the most that the call can cost, and rate limits for its estimate. A guess takes at most
// half a bucket.
func (b *Bill) Reservation() Costs {
	reserved := b.Of(b.call.Expected())
	if b.call.Kind == provider.Plain {
		return reserved
	}
	most := b.costs(b.call.Most, b.terms.Prices.cost(func(p provider.Price) float64 { return p.Most(b.call.Most) }, b.call.Model()))
	for meter, use := range b.meters.uses {
		n := reserved[meter]
		switch half := use.poolRate / 2; {
		case b.perCall > 0: // that is its price
		case use.reservesMost:
			n = most[meter]
		case half > 0 && slices.Contains(b.call.Guesses, Quantity(meter)):
			n = min(n, half)
		}
		if b.call.Kind == provider.Uncounted && use.budget != "" { // 0 would pass a spent budget
			n = max(n, 1)
		}
		reserved[meter] = n
	}
	return reserved
}

// Unbilled returns the cost that fairness counts for a call that the provider does not bill, if that is not the reserved one.
func (b *Bill) Unbilled() (cost int64, differs bool) {
	if !b.meters.uses[NoMeter].reservesMost {
		return 0, false
	}
	return b.Of(b.call.Expected())[NoMeter], true
}
