package billing

import (
	"cmp"
	"strings"

	"github.com/admitd/admit/internal/proxy/provider"
	"github.com/admitd/admit/internal/proxy/wildcard"
)

// Prices are a route's prices.
type Prices struct {
	// Tokens are by pattern of the model. Calls are for uncounted calls, by pattern of the model or the path.
	Tokens map[string]provider.Price
	Calls  map[string]float64
}

// bestPattern returns the longest pattern that matches a name, or "".
func bestPattern[V any](byPattern map[string]V, name string) (best string) {
	if _, exact := byPattern[name]; exact {
		return name
	}
	for pattern := range byPattern {
		if wildcard.Match(pattern, name) && cmp.Or(cmp.Compare(len(pattern), len(best)), cmp.Compare(pattern, best)) > 0 {
			best = pattern
		}
	}
	return best
}

// ofModel returns the price of the first model that has one.
func (p *Prices) ofModel(models ...string) (price provider.Price, found bool) {
	for _, model := range models {
		if price, found = p.Tokens[bestPattern(p.Tokens, model)]; found {
			break
		}
	}
	return price, found
}

// ofCall returns the price of the first name that has its own, or else that of "*".
func (p *Prices) ofCall(model, prefix, path string) (price float64, found bool) {
	for _, name := range []string{model, path, prefix + path, strings.TrimPrefix(path, "/")} {
		pattern := bestPattern(p.Calls, name)
		if price, found = p.Calls[pattern]; found && pattern != "*" {
			break
		}
	}
	return price, found
}

// cost applies the price of the first model that has one, or else the price that gives the highest cost.
func (p *Prices) cost(of func(provider.Price) float64, models ...string) (cost float64) {
	if price, found := p.ofModel(models...); found {
		return of(price)
	}
	for _, price := range p.Tokens {
		cost = max(cost, of(price))
	}
	return cost
}

// ofReport returns the cost of a call's tokens, in millionths.
func (p *Prices) ofReport(model string, r provider.Report) float64 {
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
