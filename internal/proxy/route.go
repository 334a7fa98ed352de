package proxy

import (
	"cmp"
	"context"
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
	targets  *balancer
	provider provider.Provider
	pool     *poolWatcher
	limiter  *middleware.Limiter
	metrics  routeMetrics
	log      *slog.Logger

	prices atomic.Pointer[prices]
	// throttledAt is when the target last refused a call, or nil.
	throttledAt atomic.Pointer[time.Time]
	// uncountedMinute is when an uncounted call was last logged as a warning.
	uncountedMinute atomic.Int64
}

// permitsAfter429 is how long requests take permits after a 429. Only the release of a permit can pause a bucket.
const permitsAfter429 = 10 * time.Second

// usesShares reports whether a call may be granted from leased tokens.
func (r *route) usesShares(b *bill) bool {
	throttled := r.throttledAt.Load()
	return r.Shares && b.limits.shared && !b.call.Generates() && (throttled == nil || time.Since(*throttled) >= permitsAfter429)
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

// category returns a call's category, and whether that stands for its model. The body's model counts if the route and
// the pool do not know the path's, such as a deployment.
func (r *route) category(h http.Header, path string, call *provider.Call, p *pool) (category string, byModel bool) {
	var model string
	if call.Kind == provider.Counted {
		model = call.Model()
		named := func(rule CategoryRule) bool { return rule.Model != "" && matches(rule.Model, model) }
		if call.PathModel != "" && call.BodyModel != "" && p.categoryOf(model) == "" && !slices.ContainsFunc(r.Categories, named) {
			model = call.BodyModel
		}
	}
	category, byModel = r.categoryFor(h, path, model, p)
	return category, model == call.Model() && (byModel || isVersionOf(model, category))
}

// categoryFor takes the first rule that matches, else the category header, else the model's category.
func (r *route) categoryFor(h http.Header, path, model string, p *pool) (category string, byModelRule bool) {
	for _, rule := range r.Categories {
		hasValue := func(value string) bool { return matches(rule.Value, value) }
		if matches(rule.Path, path) && matches(rule.Model, model) && (rule.Header == "" || slices.ContainsFunc(h.Values(rule.Header), hasValue)) {
			return rule.Category, rule.Model != ""
		}
	}
	category = cmp.Or(h.Get(r.CategoryHeader), p.categoryOf(model))
	if category == "" && model != "" && p.limits[provider.OtherModels] != nil {
		category = provider.OtherModels
	}
	return category, false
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

// noteUncounted warns of a call without a price, at most once in each minute.
func (r *route) noteUncounted(tenant, method, path string, priced bool) {
	r.metrics.uncounted.Inc()
	level := slog.LevelDebug
	if minute := time.Now().Unix() / 60; !priced && r.uncountedMinute.Swap(minute) != minute {
		level = slog.LevelWarn
	}
	r.log.Log(context.Background(), level, "a call reported no tokens, so only call_prices can charge it; refuse_uncounted refuses those without a price",
		"tenant", tenant, "method", method, "path", short(path))
}
