// Package billing works out what to reserve for a call, and what it has cost. It has no state and does no I/O.
package billing

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/internal/llm"
)

// unknownLimits are assumed for a model that has none listed. They equal those of the largest GPT-5 and Claude Opus
// models.
var unknownLimits = provider.Limits{Input: 1_050_000, Output: 128_000}

// Terms are how a route charges its calls.
type Terms struct {
	Provider provider.Provider
	Prices   Prices
	Targets  []Target
	// CountReserved makes a call cost at least the tokens that the provider counted against its rate limit up
	// front, such as OpenAI's max_tokens.
	CountReserved bool
	// RefuseUncounted refuses a call of kind provider.Uncounted if it has no price in Prices.Calls.
	RefuseUncounted bool
	// Shared means that several tenants use the targets' accounts.
	Shared bool
	// CacheRates are the rates that the provider bills for its prompt cache.
	CacheRates []provider.Unit
}

// StaysUncounted reports whether to treat a call to Bedrock's invoke paths as provider.Uncounted. That is so if
// its model has no token price, and Prices.Calls covers its path.
func (t *Terms) StaysUncounted(call *provider.Call, prefix, path string) bool {
	if !call.IsInvoke() || t.Prices.Own(t.Targets[0].Prefix, call.Model()) != nil {
		return false
	}
	return t.Prices.callPattern(pathNames(prefix, path)...) != ""
}

// OutputLimit returns limit, or less if a target's model is known to write less. A provider rejects a higher one.
func (t *Terms) OutputLimit(model string, limit int64) int64 {
	for _, target := range t.Targets {
		q := t.quote(target, model)
		limit = min(limit, cmp.Or(q.limits.Output, limit))
	}
	return limit
}

// Target holds the settings that determine prices at one of a route's targets.
type Target struct {
	// Model, unless empty, replaces the model that the caller named.
	Model string
	// Prefix is the prefix of the target's model names in the price file.
	Prefix string
	// Surcharge is the key in Band.Regions of the surcharge that some models have at its host, or "".
	Surcharge string
}

// Bill turns one call's usage into costs for the buckets of its category. In its methods, target is an index into
// Terms.Targets. It is immutable.
type Bill struct {
	terms  *Terms
	meters *Meters
	call   *provider.Call
	// at has the quote for each target.
	at []quote
	// limits are the highest of any target. Token budgets reserve them at every target, so a call that
	// fails over needs a larger reservation only if the new target's price is higher.
	limits provider.Limits
	// unlisted is the quote of a target whose model has no listed input limit, or nil.
	unlisted *quote
}

// quote is a call's price at one target.
type quote struct {
	// model is the one that the target is asked for.
	model string
	// tokens is the model's token price, or nil. borrowed means that the target's model has no price, so tokens is
	// the price of the model that the caller named, which may be another target's model.
	tokens   Price
	borrowed bool
	// perCall is the fixed price of a provider.Uncounted call, in millionths of the currency. callPattern is the
	// key in Prices.Calls that matched, or "".
	perCall     float64
	callPattern string
	limits      provider.Limits
}

// New returns the Bill for a call. If the call needs a price and has none, the error is meant for the caller. prefix is
// the route's path, and path the rest.
func New(terms *Terms, meters *Meters, call *provider.Call, prefix, path string) (*Bill, error) {
	b := &Bill{terms: terms, meters: meters, call: call, at: make([]quote, len(terms.Targets))}
	if call.Kind == provider.Plain {
		return b, nil
	}
	for i, t := range terms.Targets {
		if same := slices.Index(terms.Targets, t); same < i {
			b.at[i] = b.at[same]
			continue
		}
		q := &b.at[i]
		*q = terms.quote(t, call.Model())
		if q.limits.Input == 0 {
			b.unlisted = q
		}
		q.limits = provider.Limits{Input: cmp.Or(q.limits.Input, unknownLimits.Input), Output: cmp.Or(q.limits.Output, unknownLimits.Output)}
		b.limits = provider.Limits{Input: max(b.limits.Input, q.limits.Input), Output: max(b.limits.Output, q.limits.Output)}
		var err error
		if call.Kind == provider.Uncounted {
			err = b.open(q, prefix, path)
		} else if call.Kind == provider.Counted && meters.money {
			err = b.checkCounted(q, t)
		}
		if err != nil {
			return nil, err
		}
		if call.Generates() {
			q.perCall = 1e6 * terms.Prices.Calls[q.callPattern] * float64(call.Choices)
		}
	}
	return b, nil
}

// quote returns a model's price and listed limits at a target. It uses the price of the target's model, or else of the
// model that the caller named, or else of "*".
func (t *Terms) quote(target Target, asked string) (q quote) {
	prices := &t.Prices
	if asked == "" { // the proxy adds no model to a request that names none
		target.Model = ""
	}
	q.model = cmp.Or(target.Model, asked)
	q.tokens = prices.Own(target.Prefix, q.model)
	if q.tokens == nil && target.Model != "" {
		q.tokens = prices.Own(target.Prefix, asked)
		q.borrowed = q.tokens != nil && target.Model != t.Targets[0].Model
	}
	if q.borrowed {
		q.tokens = q.tokens.asStandIn("the target's model has no price")
	}
	if q.tokens == nil {
		q.tokens = prices.catchAll()
	}
	if !q.borrowed {
		q.limits = q.tokens.limits()
	}
	if (q.limits.Input == 0 || q.limits.Output == 0) && len(prices.File) > 0 {
		inFile := prices.inFile(target.Prefix, provider.Spellings(q.model)).limits()
		q.limits = provider.Limits{Input: cmp.Or(q.limits.Input, inFile.Input), Output: cmp.Or(q.limits.Output, inFile.Output)}
	}
	return q
}

// Most returns the highest usage to assume for the call at a target. See provider.Call.Most.
func (b *Bill) Most(target int) provider.Usage { return b.call.Most(b.at[target].limits) }

// Free reports whether the call has no price above 0.
func (b *Bill) Free(target int) bool {
	q := b.at[target]
	return q.perCall+b.toolReservation(target) == 0 && (q.tokens == nil || q.tokens.AtMost(b.Most(target), b.call.Tier, "") == 0)
}

// Dearer reports whether a budget must reserve more for the call at one target than at another.
func (b *Bill) Dearer(target, than int) bool {
	return b.terms.Targets[target] != b.terms.Targets[than] && b.meters.money &&
		b.most(target, b.Most(target)) > b.most(than, b.Most(than))
}

// most returns the highest price of a usage, in millionths.
func (b *Bill) most(target int, u provider.Usage) int64 {
	q := b.at[target]
	tokens := b.cost(target, q.tokens, func(p Price) float64 {
		return p.AtMost(u, b.tierIn(p, b.call.Tier), b.terms.Targets[target].Surcharge)
	})
	most := money(q.perCall + b.toolReservation(target) + tokens)
	if q.borrowed { // a spent budget would still grant 0
		return max(most, 1)
	}
	return most
}

// cost evaluates of(price). If price is nil and a bucket counts money, it guesses: it returns the highest cost
// under the price of the body's model or any price in Prices.Tokens.
func (b *Bill) cost(target int, price Price, of func(Price) float64) (cost float64) {
	if price != nil {
		return of(price)
	}
	if !b.meters.money {
		return 0
	}
	if inBody := b.terms.Prices.Own(b.terms.Targets[target].Prefix, b.call.BodyModel); inBody != nil {
		cost = of(inBody)
	}
	for _, price := range b.terms.Prices.Tokens {
		cost = max(cost, of(price))
	}
	return cost
}

// Costs returns the cost of a usage and its price in each meter that the category has or the ledger records, and in
// NoMeter. It omits the ledger's meters for a call that generates nothing. A generic API's call costs 1, in
// NoMeter only.
func (b *Bill) Costs(u provider.Usage, price int64) Costs { return b.costs(u, price, b.meters.ledger) }

// AllCosts is like Costs, but has each of Quantities in place of the ledger's meters.
func (b *Bill) AllCosts(u provider.Usage, price int64) Costs { return b.costs(u, price, Quantities) }

func (b *Bill) costs(u provider.Usage, price int64, recorded []string) Costs {
	all := b.terms.Provider.Meters(b.call, u)
	if all == nil {
		return Costs{NoMeter: 1}
	}
	total := max(all[llm.MeterInput]+all[llm.MeterOutput], 1)
	if b.terms.CountReserved {
		total = max(total, all[llm.MeterTokens])
	}
	all[llm.MeterTotal], all[llm.MeterMoney], all[meterCacheRead] = total, price, u[provider.CacheRead]
	all[meterCacheWrite] = u[provider.CacheWrite] + u[provider.CacheWriteLong]
	costs := Costs{}
	for _, meter := range recorded {
		if n, known := all[meter]; known && b.call.Generates() {
			costs[meter] = n
		}
	}
	for meter, use := range b.meters.uses {
		costs[meter] = all[Quantity(meter)]
		// The provider limits endpoints such as images separately, so they do not use up the pool's rate.
		if b.call.Kind != provider.Counted && use.poolRate > 0 && use.budget == "" {
			costs[meter] = 0
		}
	}
	costs[NoMeter] = total
	return costs
}

// Reservation returns the costs to request a permit with: the call's estimate, or its maximum in a meter that a
// budget counts.
func (b *Bill) Reservation(target int) Costs {
	return b.reserve(target, b.call.Expected(), b.Most(target), b.call.Most(b.limits), b.call.Guesses)
}

// Expected returns the costs of the call's estimate, as AllCosts does.
func (b *Bill) Expected(target int) Costs {
	price, _ := b.Money(target, b.call.Expected())
	return b.AllCosts(b.call.Estimate, price)
}

// Lowered is like Reservation, but uses the input that the provider has reported instead of the estimate. It keeps
// the rest of the model's input limit for a call whose hosted tools may add their results later.
func (b *Bill) Lowered(target int, input provider.Usage) Costs {
	likely := b.call.Expected()
	likely.Usage = withOutput(input, b.call.Estimate)
	highest := func(most provider.Usage) provider.Usage {
		u := withOutput(input, most)
		if b.call.ReadsMoreLater() {
			u[provider.Input] += max(most.AllInput()-input.AllInput(), 0)
		}
		return u
	}
	return b.reserve(target, likely, highest(b.Most(target)), highest(b.call.Most(b.limits)), nil)
}

func withOutput(u, of provider.Usage) provider.Usage {
	u[provider.Output], u[provider.AudioOutput] = of[provider.Output], of[provider.AudioOutput]
	return u
}

// reserve returns the reservation for a likely usage, and the highest at this target and at any. A meter in guesses
// reserves at most half of its meterUse.poolRate, if it has one, since its estimate may be far too high.
func (b *Bill) reserve(target int, likely provider.Report, highest, anywhere provider.Usage, guesses []string) Costs {
	price, _ := b.Money(target, likely)
	reserved := b.Costs(likely.Usage, price)
	if b.call.Kind == provider.Plain {
		return reserved
	}
	var most Costs
	if len(b.meters.Budgets) > 0 {
		most = b.Costs(anywhere, b.most(target, highest))
	}
	for meter, use := range b.meters.uses {
		n := reserved[meter]
		switch half := use.poolRate / 2; {
		case b.at[target].perCall > 0: // the price per call is fixed, so reserve it unchanged
		case use.budget != "":
			n = most[meter]
		case half > 0 && slices.Contains(guesses, Quantity(meter)):
			n = min(n, half)
		}
		if b.call.Kind == provider.Uncounted && b.call.Generates() && use.budget != "" { // a spent budget would still grant 0
			n = max(n, 1)
		}
		reserved[meter] = n
	}
	return reserved
}

// Unbilled returns the cost that the fair queue should count for a call that the provider does not bill: its
// estimate. differs is false if the call reserved its estimate, so that there is nothing to correct.
func (b *Bill) Unbilled() (cost int64, differs bool) {
	if b.meters.uses[NoMeter].budget == "" {
		return 0, false
	}
	return b.Costs(b.call.Estimate, 0)[NoMeter], true
}
