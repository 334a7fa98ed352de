package proxy

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/targets"
	"github.com/admitd/admit/internal/input"
)

// noPrice is the reason for a call that billing.New refuses.
const noPrice = "NO_PRICE"

// plan is a call's category, limits and prices under one policy. It is immutable.
type plan struct {
	policy   *pool
	category string
	// byModel means that the category corresponds to the call's model.
	byModel bool
	limits  *limits
	scope   targets.Scope
	bill    *billing.Bill
}

func (c *call) planUnder(p *pool) (*plan, *refusal) {
	r := c.route
	category, byModel := r.category(c.in.Header, c.url.Path, &c.api, p)
	l := p.limits[category]
	switch {
	case !c.caller.categories.Allows(category) && !c.listsModels:
		return nil, refuse(http.StatusForbidden, "PERMISSION_DENIED", "this API key may not use the category %.128q", category)
	case p == unknownPool:
		l = p.limits[""]
	case l == nil:
		return nil, refuse(http.StatusBadRequest, "INVALID_FIELD", "the pool has no category %.128q%s", category, p.validCategories(&c.caller))
	}
	if refused := c.checkCounted(p, l); refused != nil {
		return nil, refused
	}
	prefix := strings.TrimSuffix(r.Path, "/")
	if c.api.Kind == provider.Counted && r.terms.StaysUncounted(&c.api, prefix, c.url.Path) {
		c.api.Kind = provider.Uncounted
	}
	bill, err := billing.New(r.terms, l.meters, &c.api, prefix, c.url.Path)
	if err != nil {
		refused := refuse(http.StatusBadRequest, noPrice, "%v", err)
		if c.api.Kind == provider.Uncounted {
			refused = refused.forPath(c.url.Path)
		}
		return nil, refused
	}
	if c.api.UnseenField != "" && len(l.meters.Budgets) > 0 {
		r.log.Debug("the call is not all text, so it reserves the model's input limit", "request_id", c.id, "field", keyValue(c.api.UnseenField))
	}
	return &plan{policy: p, category: category, byModel: byModel, limits: l, scope: scopeOf(&c.api, l), bill: bill}, nil
}

// validCategories returns the list of categories for an error message. It returns "" for a JWT user, or any
// caller that is restricted to some tenants.
func (p *pool) validCategories(c *caller) string {
	if len(c.tenants) > 0 || c.user != "" {
		return ""
	}
	return input.ValidCategories(slices.Sorted(maps.Keys(p.limits))[1:]) // the first is "", for work without a category
}

// scopeOf returns which of the provider's limits covers the call, and so which calls a refusal holds back. A
// generic API is scoped by the category's own bucket, because its paths say nothing about its limits.
func scopeOf(call *provider.Call, l *limits) targets.Scope {
	if call.Kind == provider.Plain {
		return targets.Scope{Model: l.own}
	}
	return targets.Scope{Endpoint: keyValue(call.Endpoint), Model: keyValue(call.Model()), Tier: keyValue(call.Tier)}
}
