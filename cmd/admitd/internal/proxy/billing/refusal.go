package billing

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// This file refuses the calls that a budget cannot count, or that could reach other tenants' data. Each error is meant
// for the caller, and names the setting that the operator can add.

const underBudget = "the pool has a budget in money, and "

// checkCounted refuses a call whose model, service tier or hosted tools lack a price.
func (b *Bill) checkCounted(q *quote, t Target) error {
	price := q.tokens
	if price == nil {
		price = b.terms.Prices.Own(t.Prefix, b.call.BodyModel)
	}
	switch {
	case price == nil:
		return fmt.Errorf(underBudget+"the proxy's prices lack the model %.128q", q.model)
	case price.declaredFree():
		return nil
	}
	if err := b.terms.checkCacheRates(q.model, price); err != nil {
		return err
	}
	if _, listed := price[0].Tiers[b.tierIn(price, b.call.Tier)]; !listed && !slices.Contains(standardTiers, b.call.Tier) {
		return fmt.Errorf(underBudget+"the price of %.128q lacks the service tier %.64q; give the model a whole price with tiers in the proxy's prices", q.model, b.call.Tier)
	}
	for _, tool := range b.call.OfferedTools {
		if _, priced := b.call.ToolPrices[tool.Name]; !priced && !price.covers(tool) {
			return fmt.Errorf(underBudget+"the proxy's tool_prices lack the hosted tool %s", tool.Name)
		}
	}
	return nil
}

// CheckTakingAll refuses a call that would reserve all that is left of a budget which tenants share, if only an unlisted
// input limit makes it too large. Every other tenant would wait until the call ends.
func (b *Bill) CheckTakingAll(target int, budget *admitv1.Bucket, left int64) error {
	if !IsCommon(budget) || b.unlisted == nil || b.call.UnseenField == "" {
		return nil
	}
	shown := b.call.Most(provider.Limits{Output: b.at[target].limits.Output})
	if b.Costs(shown, b.most(target, shown))[MeterOf(budget)] > left {
		return nil
	}
	return fmt.Errorf("the call is not all text and the input limit of %.128q is unknown, so it would reserve the rest of the budget %q, which all tenants share; "+
		"give the model a price with max_input_tokens in the proxy's prices, or set prices_file", b.unlisted.model, budget.GetName())
}

// CheckCacheRates returns an error if one of the route's own prices lacks a cache rate that its provider bills. A budget
// in money would refuse that model's calls.
func (t *Terms) CheckCacheRates() error {
	for _, model := range slices.Sorted(maps.Keys(t.Prices.Tokens)) {
		if err := t.checkCacheRates(model, t.Prices.Tokens[model]); err != nil {
			return fmt.Errorf("prices: %w", err)
		}
	}
	return nil
}

func (t *Terms) checkCacheRates(model string, p Price) error {
	// The price file lists the rates that exist. A model without a price for output computes embeddings, which have no cache.
	if p[0].fromFile || p[0].Rates[provider.Input] == 0 || p[0].Rates[provider.Output] == 0 {
		return nil
	}
	var missing []string
	for _, unit := range t.CacheRates {
		if p[0].Assumed[unit] {
			missing = append(missing, unit.String())
		}
	}
	if missing == nil {
		return nil
	}
	return fmt.Errorf(underBudget+"the price of %.128q lacks %s; add that to the proxy's prices, at the price of input if the model has no cache", model, strings.Join(missing, " and "))
}

// open finds the entry of call_prices for an uncounted call, and refuses the call if it needs one and has none.
func (b *Bill) open(q *quote, prefix, path string) error {
	call, prices, paths := b.call, &b.terms.Prices, pathNames(prefix, path)
	for _, name := range paths {
		if _, listed := prices.Calls[call.Method+" "+name]; listed {
			q.callPattern = call.Method + " " + name
			return nil
		}
	}
	if call.Reach == provider.WholeAccount && b.terms.Shared {
		return fmt.Errorf("%.200q reaches beyond one tenant's own data; to forward it, add %.220q to the route's call_prices", path, call.Method+" "+path)
	}
	// Callers choose the model, so its price must not open a path that has nothing to do with it.
	if call.Reach == provider.RunsModel {
		paths = append([]string{q.model, call.Model()}, paths...)
	}
	q.callPattern = prices.callPattern(paths...)
	if _, listed := prices.Calls[batchEntry]; listed && call.IsBatch() {
		q.callPattern = batchEntry
	}
	switch {
	case call.Reach == provider.UnknownRead && b.terms.Shared && q.callPattern == "":
		return fmt.Errorf("the proxy cannot tell whose data %.200q has; to forward it, add that path to the route's call_prices", path)
	case q.callPattern != "" || call.Reach == provider.OwnObject:
	case b.terms.RefuseUncounted || (call.Generates() && b.meters.limitsSpending()):
		entry := "that path"
		if call.IsBatch() {
			entry = `"batches: 0"`
		}
		return fmt.Errorf("the proxy cannot count calls to %.200q; to forward them, add %s to the route's call_prices", path, entry)
	}
	return nil
}
