package billing

import (
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// toolCost returns the price of the hosted tools that a report counts, in millionths.
func (b *Bill) toolCost(model Price, r provider.Report) (cost float64) {
	if model.declaredFree() {
		return 0
	}
	for name, uses := range r.Tools {
		cost += 1e6 * b.call.ToolPrices[name] * float64(uses)
	}
	return cost
}

// toolReservation returns the price of the uses of the tools that the request offers, in millionths.
func (b *Bill) toolReservation(target int) (cost float64) {
	model := b.at[target].tokens
	if model.declaredFree() {
		return 0
	}
	for _, tool := range b.call.OfferedTools {
		each := 1e6 * b.call.ToolPrices[tool.Name]
		if model.covers(tool) {
			each = model[0].Rates[provider.WebSearch]
		}
		cost += each * float64(tool.Uses)
	}
	return cost
}

// covers reports whether a model's price has its own rate for a tool.
func (p Price) covers(tool provider.OfferedTool) bool {
	return tool.Name == provider.WebSearchTool && p != nil && !p[0].Assumed[provider.WebSearch]
}

// lacksSearchRate reports whether a usage has searches that the model's price does not cover.
func (p Price) lacksSearchRate(u provider.Usage) bool {
	return u[provider.WebSearch] > 0 && !p.declaredFree() && (p == nil || p.band(u.AllInput()).Assumed[provider.WebSearch])
}

// takeSearches removes from a usage the searches that only the tool prices cover, and returns their cost in millionths.
func (b *Bill) takeSearches(model Price, u provider.Usage) (rest provider.Usage, cost float64) {
	each, priced := b.call.ToolPrices[provider.WebSearchTool]
	if priced && model.lacksSearchRate(u) {
		cost, u[provider.WebSearch] = 1e6*each*float64(u[provider.WebSearch]), 0
	}
	return u, cost
}
