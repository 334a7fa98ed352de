package proxy

import (
	"cmp"

	"github.com/admitd/admit/internal/proxy/provider"
)

// prices are a route's Prices and CallPrices. A reload replaces them as a whole.
type prices struct {
	tokens map[string]provider.Price
	calls  map[string]float64
}

// bestPattern returns the longest pattern that matches a name, or "".
func bestPattern[V any](byPattern map[string]V, name string) (best string) {
	if _, exact := byPattern[name]; exact {
		return name
	}
	for pattern := range byPattern {
		if matches(pattern, name) && cmp.Or(cmp.Compare(len(pattern), len(best)), cmp.Compare(pattern, best)) > 0 {
			best = pattern
		}
	}
	return best
}

// ofModel returns the price of the first model that has one.
func (p *prices) ofModel(models ...string) (price provider.Price, found bool) {
	for _, model := range models {
		if price, found = p.tokens[bestPattern(p.tokens, model)]; found {
			break
		}
	}
	return price, found
}

// ofCall returns the price of the first name that has its own, or else that of "*".
func (p *prices) ofCall(names ...string) (price float64, found bool) {
	for _, name := range names {
		pattern := bestPattern(p.calls, name)
		if price, found = p.calls[pattern]; found && pattern != "*" {
			break
		}
	}
	return price, found
}

// cost applies the price of the first model that has one, or else the price that gives the highest cost.
func (p *prices) cost(of func(provider.Price) float64, models ...string) (cost float64) {
	if price, found := p.ofModel(models...); found {
		return of(price)
	}
	for _, price := range p.tokens {
		cost = max(cost, of(price))
	}
	return cost
}

// ofReport returns the cost of a call's tokens, in millionths.
func (p *prices) ofReport(model string, r provider.Report) float64 {
	of := func(u provider.Usage, models ...string) float64 {
		return p.cost(func(price provider.Price) float64 { return price.Of(u, r.Tier) }, models...)
	}
	cost := of(r.Usage, model, r.Model)
	for own, u := range r.Steps {
		if own == "" || own == r.Model {
			cost += of(u, cmp.Or(own, model), model, r.Model)
		} else {
			cost += of(u, own)
		}
	}
	return cost
}
