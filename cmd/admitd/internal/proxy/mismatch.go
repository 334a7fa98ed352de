package proxy

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/wildcard"
	"github.com/admitd/admit/internal/llm"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// CheckCountable returns an error if the policy has a limit that the routes cannot count. It needs no cluster.
func CheckCountable(policy *admitv1.Policy, routes []Route) (err error) {
	var all routing
	for _, r := range routes {
		all.routes = append(all.routes, &route{Route: r, name: r.Name()})
	}
	groupRoutes(all.routes)
	for _, p := range policy.GetPools() {
		err = cmp.Or(err, newPool(&admitv1.GetPoolResponse{Pool: p}, nil).checkCountable(all.routesOf(p.GetName())))
	}
	return err
}

// checkCountable returns an error for a bucket that the routes' calls reach, and that cannot count them.
func (p *pool) checkCountable(routes []*route) error {
	for _, category := range slices.Sorted(maps.Keys(p.limits)) {
		for _, r := range routes {
			if err := r.checkCounts(p.limits[category], p); err != nil && r.selects(category, p) {
				return err
			}
		}
	}
	return nil
}

// checkCounts returns an error if a bucket of a category would not count the route's calls, or would count them too high.
func (r *route) checkCounts(l *limits, p *pool) error {
	for _, b := range l.buckets {
		switch key, budget := b.GetKey(), l.meters.BudgetBeside(b); {
		case r.generic() && billing.MeterOf(b) != billing.NoMeter && b.GetCharge() != admitv1.Bucket_PERMIT:
			return fmt.Errorf("provider: the bucket %q counts %s, which the route %s cannot read; set provider to openai, anthropic or gemini, or give the bucket categories that the route does not use",
				b.GetName(), b.GetMeter(), r.name)
		case key != "" && !r.fills(key) && (r.generic() || !p.records(key)):
			return fmt.Errorf("keys: the bucket %q counts by the key %q, which the route %s never sends; add it to the route's keys, or give the bucket categories that the route does not use",
				b.GetName(), key, r.name)
		case budget != "" && !r.generic():
			return fmt.Errorf("meter: the budget %q and the rate limit %q share a meter, so one call on the route %s could reserve every tenant's rate; set the budget's meter to %s, and make callers that bypass the proxy send that meter too",
				budget, b.GetName(), r.name, cmp.Or(billing.Quantity(billing.MeterOf(b)), llm.MeterTotal)+billing.BudgetSuffix)
		}
	}
	return nil
}

// checkCounted refuses a call that a limit cannot count. The cluster's policy can gain such a limit at any time.
func (c *call) checkCounted(p *pool, l *limits) *refusal {
	if !c.api.Generates() && c.api.Kind != provider.Plain {
		return nil
	}
	if err := c.route.checkCounts(l, p); err != nil && !p.shadow {
		return refuse(http.StatusBadRequest, "INVALID_FIELD", "the proxy's configuration does not fit the policy: %v", err)
	}
	return c.checkBudgetKeys(l)
}

// warnOfMismatch logs a warning for each part of a pool's policy that does not fit its routes' configuration.
func (w *poolWatcher) warnOfMismatch() {
	p, routes := cmp.Or(w.last.Load(), unknownPool), *w.routes.Load()
	if len(routes) == 0 { // routes are set after the policy's first read
		return
	}
	if err := p.checkCountable(routes); err != nil {
		w.log.Error("the pool's new policy has a limit that the proxy cannot count, so it refuses the calls that reach it, and will not start again", "pool", w.name, "error", err)
	}
	for _, r := range routes {
		switch prices := &r.terms.Prices; {
		case !r.generic() && p.counts(llm.MeterMoney) && len(prices.Tokens)+len(prices.File) == 0:
			r.log.Warn("the pool has a budget in money, so calls are refused with NO_PRICE; add prices or prices_file")
		case len(prices.Tokens)+len(prices.File) > 0:
			r.warnOfUnpricedTargets(prices)
		}
		r.warnOfBlockingReplicas(p)
		switch adaptive := slices.ContainsFunc(p.buckets, func(b *admitv1.Bucket) bool { return b.GetAdaptive() != nil }); {
		case adaptive && r.FirstByteTarget == 0 && !r.generic():
			r.log.Warn("the pool's adaptive limit falls only when the target refuses calls; for a server that queues them, such as vLLM or llama.cpp, set first_byte_target")
		case !adaptive && r.FirstByteTarget > 0 && p != unknownPool:
			r.log.Warn("first_byte_target has no effect, because the pool has no adaptive bucket")
		}
	}
	for _, b := range p.buckets {
		log := w.log.With("pool", w.name, "bucket", b.GetName())
		reaching := slices.DeleteFunc(slices.Clone(routes), func(r *route) bool {
			return hasCategories(b) && !slices.ContainsFunc(b.GetCategories(), func(category string) bool { return r.selects(category, p) })
		})
		if b.GetKey() == "user" && p.records("user") && slices.ContainsFunc(reaching, func(r *route) bool { return !r.generic() && !r.fills("user") }) {
			log.Warn("callers can avoid this KEY bucket, because only the request's body names its user; add the key to the route's keys, with caller: true or required: true", "key", "user")
		}
		if len(reaching) == 0 {
			log.Warn("no request reaches this bucket; select one of its categories with categories or category_header")
		}
	}
}

// warnOfUnpricedTargets warns about each target model without a price on a route with several models, since it could be
// billed at another model's price.
func (r *route) warnOfUnpricedTargets(prices *billing.Prices) {
	for _, u := range r.upstreams {
		differs := slices.ContainsFunc(r.upstreams, func(o *upstream) bool { return o.Model != u.Model })
		if differs && u.Model != "" && prices.Own(u.PricesPrefix, u.Model) == nil {
			r.log.Warn("the target's model has no price, so budgets reserve that of the caller's name for it; add it to prices", "target", u.index, "model", u.Model)
		}
	}
}

func (r *route) warnOfMissingKey() {
	if !r.generic() && !r.SuppliesKey() && !r.PassCredentials && r.upstreams[0].url.Scheme == "https" {
		r.log.Warn("the target gets no API key; set provider_key_file, or pass_credentials to send the callers' own")
	}
}

func (r *route) generic() bool { return r.Provider == "generic" }

// selects reports whether some request on the route could get the category, given that callers choose their paths,
// headers and models.
func (r *route) selects(category string, p *pool) bool {
	h := http.Header{}
	if r.CategoryHeader != "" {
		h.Set(r.CategoryHeader, category)
	}
	return slices.ContainsFunc(r.sampleModels(category), func(model string) bool {
		chosen, _ := r.categoryFor(h, "/-", model, p) // only a rule for every path matches this one
		return chosen == category ||
			slices.ContainsFunc(r.Categories, func(rule CategoryRule) bool { return rule.Category == category && wildcard.Match(rule.Model, model) })
	})
}

// sampleModels returns the route's models that are most likely to get the category: its name, a longer name of its
// family, and names that fit the route's patterns.
func (r *route) sampleModels(category string) []string {
	if r.generic() {
		return []string{""}
	}
	fillers := []string{"", category, category + "-"}
	for _, rule := range r.Categories {
		fillers = append(fillers, rule.Model)
	}
	var models []string
	for _, pattern := range append([]string{"*"}, r.Models...) {
		for _, filler := range fillers {
			models = append(models, strings.ReplaceAll(pattern, "*", filler))
		}
	}
	return slices.DeleteFunc(models, func(model string) bool { return r.group.routeFor(model) != r })
}

func (r *route) fills(key string) bool {
	return slices.ContainsFunc(r.Keys, func(k KeySource) bool { return k.Name == key })
}

// counts reports whether a bucket of any category has a meter for the quantity.
func (p *pool) counts(what string) bool {
	return slices.ContainsFunc(p.buckets, func(b *admitv1.Bucket) bool { return billing.Quantity(b.GetMeter()) == what })
}
