package proxy

import (
	"cmp"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/admitd/admit/client/middleware"
	"github.com/admitd/admit/internal/proxy/provider"
)

// route is a Route in service.
type route struct {
	Route
	target    *url.URL
	provider  provider.Provider
	pool      *poolWatcher
	limiter   *middleware.Limiter
	transport *http.Transport
	metrics   routeMetrics
	log       *slog.Logger
	// throttledAt is when the target last returned a 429, or nil.
	throttledAt atomic.Pointer[time.Time]
}

// permitsAfter429 is how long requests take permits after a 429. Only the release of a permit can pause a bucket.
const permitsAfter429 = 10 * time.Second

// usesShares reports whether a call may be granted from leased tokens.
func (r *route) usesShares(b *bill) bool {
	throttled := r.throttledAt.Load()
	return r.Shares && b.limits.shared && !b.call.Metered && (throttled == nil || time.Since(*throttled) >= permitsAfter429)
}

// strip returns the URL without the route's prefix, or nil if it has another.
func (r *route) strip(u *url.URL) *url.URL {
	prefix := strings.TrimSuffix(r.Path, "/")
	rest, found := strings.CutPrefix(u.Path, prefix)
	if !found || rest != "" && rest[0] != '/' {
		return nil
	}
	return &url.URL{Path: rest, RawPath: strings.TrimPrefix(u.RawPath, prefix)}
}

func (r *route) allows(path string) bool {
	return len(r.AllowPaths) == 0 || slices.ContainsFunc(r.AllowPaths, func(pattern string) bool { return matches(pattern, path) })
}

// category takes the first rule that matches, else the category header, else the model's category.
func (r *route) category(h http.Header, path, model string, p *pool) string {
	for _, rule := range r.Categories {
		hasValue := func(value string) bool { return matches(rule.Value, value) }
		if matches(rule.Path, path) && matches(rule.Model, model) && (rule.Header == "" || slices.ContainsFunc(h.Values(rule.Header), hasValue)) {
			return rule.Category
		}
	}
	return cmp.Or(h.Get(r.CategoryHeader), p.categoryOf(model))
}

// price returns the price of the longest pattern that matches a model.
func (r *route) price(model string) (price provider.Price, found bool) {
	if price, found = r.Prices[model]; found {
		return price, true
	}
	var best string
	for pattern := range r.Prices {
		if matches(pattern, model) && cmp.Or(cmp.Compare(len(pattern), len(best)), cmp.Compare(pattern, best)) > 0 {
			best, found = pattern, true
		}
	}
	return r.Prices[best], found
}

// matches reports whether text fits a pattern in which * stands for anything. An empty pattern fits all.
func matches(pattern, text string) bool {
	first, rest, wild := strings.Cut(pattern, "*")
	if !wild {
		return pattern == "" || pattern == text
	}
	text, ok := strings.CutPrefix(text, first)
	for ok {
		var part string
		if part, rest, wild = strings.Cut(rest, "*"); !wild {
			return strings.HasSuffix(text, part)
		}
		_, text, ok = strings.Cut(text, part)
	}
	return false
}

// warnOfMismatch logs settings that the pool's policy suggests were forgotten.
func (r *route) warnOfMismatch(p *pool) {
	switch meters := []string{provider.MeterInput, provider.MeterOutput, provider.MeterTokens, provider.MeterMoney}; {
	case r.Provider == "generic" && slices.ContainsFunc(meters, p.hasMeter):
		r.log.Warn("the pool counts tokens, but every call costs 1; set provider to openai or anthropic")
	case p.hasMeter(provider.MeterMoney) && len(r.Prices) == 0:
		r.log.Warn("the pool has a budget in money, so calls are refused with NO_PRICE; add prices to the configuration file")
	}
}
