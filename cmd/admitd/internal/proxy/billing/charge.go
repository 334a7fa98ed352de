package billing

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// Charge is the final cost of a call.
type Charge struct {
	Costs Costs
	// Money is the price in millionths of the currency.
	Money int64
	// Guess says why the price may differ from the provider's, or is "".
	Guess string
	// Estimated means that the usage or the price is not exact.
	Estimated bool
	// Unpriced means that the call may have cost money, and that not even an estimate can be made.
	Unpriced bool
}

// Charge prices what a target has reported. If there are token prices or budgets, an uncounted call that did work
// but has neither a reported usage nor a call price gets an estimate from its request, or else is unpriced.
func (b *Bill) Charge(target int, r provider.Report) (c Charge) {
	c.Money, c.Guess = b.Money(target, r)
	q := b.at[target]
	priced := q.perCall > 0 || (q.callPattern != "" && q.callPattern != batchEntry) || b.call.Reach == provider.OwnObject
	if b.call.Generates() && !r.NoWork && !priced {
		c.Unpriced = c.Money == 0 && c.Guess == noPrice
		if b.call.Kind == provider.Uncounted && !r.Reported && c.Money == 0 && (b.hasPrices() || len(b.meters.Budgets) > 0) {
			estimate, known := b.unreported(target)
			c = Charge{Money: estimate, Guess: "the call reported no usage, and call_prices has no price for it", Unpriced: !known}
		}
	}
	c.Estimated = r.Estimated || c.Guess != ""
	c.Costs = b.Costs(r.Total(), c.Money)
	if c.Unpriced && slices.Contains(b.meters.ledger, meterUnpriced) {
		c.Costs[meterUnpriced] = 1
	}
	return c
}

func (b *Bill) hasPrices() bool { return len(b.terms.Prices.Tokens)+len(b.terms.Prices.File) > 0 }

// unreported estimates an uncounted call's price from its request. It ignores the price "*", since the model may not be
// billed by the token.
func (b *Bill) unreported(target int) (price int64, known bool) {
	var cost float64
	for model, u := range b.call.Unreported {
		p := b.terms.Prices.Own(b.terms.Targets[target].Prefix, cmp.Or(model, b.at[target].model))
		if p == nil {
			return 0, false
		}
		tier := b.call.Tier
		if model != "" {
			tier = batchTier
		}
		cost += p.rates(0, tier).of(u) // short-prompt rates, since u may be the sum of a batch
	}
	return money(cost), len(b.call.Unreported) > 0
}

// Money returns the price of what a target has reported, in millionths, and the reason why that is a guess, or "".
// It uses the model that the response names, except that each usage in r.Steps is priced by its own model.
func (b *Bill) Money(target int, r provider.Report) (price int64, guess string) {
	prices, t, q := &b.terms.Prices, b.terms.Targets[target], b.at[target]
	of := func(price Price, u provider.Usage) float64 {
		u, searches := b.takeSearches(price, u)
		if u != (provider.Usage{}) && b.hasPrices() {
			used := use{Report: r, endpoint: b.call.Endpoint, unbilled: b.call.UnbilledFields}
			used.Usage, used.Tier = u, b.tierIn(price, r.Tier)
			guess = cmp.Or(guess, price.whyGuess(used))
		}
		return searches + b.cost(target, price, func(p Price) float64 {
			return p.Of(p.withImages(u, r.Traits), b.tierIn(p, r.Tier), r.Region, t.Surcharge)
		})
	}
	own := b.servedPrice(target, r.Model)
	if own == nil && q.callPattern != "" && b.call.IsInvoke() {
		return money(q.perCall), guess
	}
	if own.claimsExact() && !b.listsModel(target, r.Model) {
		own = own.asStandIn("the model has a price only without its date or region")
	}
	cost := q.perCall + b.toolCost(own, r) + of(own, r.Usage)
	for model, u := range r.Steps {
		price := own
		if model != "" && model != r.Model {
			price = prices.Own(t.Prefix, model)
		}
		if price == nil {
			price = prices.catchAll()
		}
		cost += of(price, u)
	}
	return money(cost), guess
}

// servedPrice returns the price of the model that a response names, or else of the model that was requested.
func (b *Bill) servedPrice(target int, served string) Price {
	prices, prefix, q := &b.terms.Prices, b.terms.Targets[target].Prefix, b.at[target]
	// Bedrock's response names the model without its region. Keep the request's name, which has the region's price.
	if served == "" || served == q.model || (b.call.PathModel != "" && slices.Contains(provider.Spellings(q.model), served)) {
		return q.tokens
	}
	price := prices.Own(prefix, served, q.model)
	if price == nil {
		price = q.tokens
	}
	if price.claimsExact() && prices.Own(prefix, served) == nil {
		return price.asStandIn("the prices lack the model in the response")
	}
	return price
}

// listsModel reports whether the prices list the requested or the served model under its full name, including any
// date and region. A listed alias such as gpt-4o is enough, whichever dated version serves it. But a dated version
// that the caller asked for may cost more than the alias. If the model is in the path, the served name is ignored,
// because Bedrock's response omits the region.
func (b *Bill) listsModel(target int, served string) bool {
	prices, prefix := &b.terms.Prices, b.terms.Targets[target].Prefix
	return prices.lists(prefix, b.at[target].model) || prices.lists(prefix, b.call.Model()) || (b.call.PathModel == "" && prices.lists(prefix, served))
}

// tierIn returns the key of a service tier in p's Tiers. It differs from tier only for "fast" and "priority",
// which name the same tier in OpenAI's API.
func (b *Bill) tierIn(p Price, tier string) string {
	if p == nil || !b.call.FastIsPriority() || (tier != "fast" && tier != "priority") {
		return tier
	}
	if _, listed := p[0].Tiers["priority"]; listed {
		return "priority"
	}
	if p[0].fromFile { // in the price file, "fast" is Anthropic's separate tier
		return tier
	}
	return "fast"
}

// hidesImages reports whether the model charges more for image output than for text, and the response does not say
// which it produced.
func (p Price) hidesImages(u provider.Usage, traits provider.Traits) bool {
	return u[provider.Output] > 0 && traits&provider.HasOutputByModality == 0 && p[0].Rates[provider.ImageOutput] > p[0].Rates[provider.Output]
}

// withImages counts all output as images if hidesImages is true.
func (p Price) withImages(u provider.Usage, traits provider.Traits) provider.Usage {
	if p.hidesImages(u, traits) {
		u[provider.ImageOutput], u[provider.Output] = u[provider.Output], 0
	}
	return u
}
