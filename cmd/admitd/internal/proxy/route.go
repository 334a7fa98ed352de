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

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client/middleware"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/targets"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/wildcard"
	"github.com/admitd/admit/internal/llm"
)

// route is a Route in service.
type route struct {
	Route
	name string
	// group has all routes of its path.
	group routeGroup
	// upstreams and targets have the same order.
	upstreams []*upstream
	targets   *targets.Set
	provider  provider.Provider
	pool      *poolWatcher
	limiter   *middleware.Limiter
	metrics   routeMetrics
	log       *slog.Logger

	terms *billing.Terms

	// throttledAt is when a target last reported a rate limit or overload, or nil.
	throttledAt atomic.Pointer[time.Time]
	// unusable rate-limits the warning about unusable accounts.
	unusable minutely
	guessed  warnedNames
}

// minutely allows something once in each minute.
type minutely struct{ last atomic.Int64 }

func (m *minutely) due() bool {
	minute := time.Now().Unix() / 60
	return m.last.Swap(minute) != minute
}

// termsWith returns how the route charges its calls. manyTenants means that its callers can belong to several tenants.
func (r *route) termsWith(file map[string]billing.Price, manyTenants bool) *billing.Terms {
	shared := manyTenants && r.sharesAccount()
	terms := &billing.Terms{
		Provider: r.provider, Prices: billing.Prices{Tokens: r.Prices, File: file, Calls: r.CallPrices}, CountReserved: r.CountReserved,
		Shared: shared, RefuseUncounted: *cmp.Or(r.RefuseUncounted, &shared), CacheRates: r.cacheRates(),
	}
	for _, u := range r.upstreams {
		terms.Targets = append(terms.Targets, billing.Target{Model: u.Model, Prefix: u.PricesPrefix, Surcharge: billing.SurchargeAt(u.url.Hostname())})
	}
	return terms
}

// permitsAfter429 is how long after a rate limit or overload requests take permits instead of leased tokens,
// because the proxy can pause a bucket only by releasing a permit.
const permitsAfter429 = 10 * time.Second

// usesShares reports whether a call may be granted from leased tokens.
func (r *route) usesShares(l *limits, call *provider.Call) bool {
	throttled := r.throttledAt.Load()
	return r.Shares && l.shared && !call.Generates() && (throttled == nil || time.Since(*throttled) >= permitsAfter429)
}

// strip returns the URL without the route's path prefix, or nil if the prefix does not match.
func (r *route) strip(u *url.URL) *url.URL {
	prefix := strings.TrimSuffix(r.Path, "/")
	rest, found := strings.CutPrefix(u.Path, prefix)
	if !found || (rest != "" && rest[0] != '/') {
		return nil
	}
	return &url.URL{Path: rest, RawPath: strings.TrimPrefix(u.RawPath, prefix)}
}

func (r *route) allows(path string) bool {
	return len(r.AllowPaths) == 0 || wildcard.MatchAny(r.AllowPaths, path)
}

func (r *route) tellsCallersApart() bool {
	return slices.ContainsFunc(r.Keys, func(k KeySource) bool { return k.Caller })
}

// category returns a call's category, and whether that corresponds to its model. If the path names a model that the
// route and the pool do not know, such as a deployment, the body's model is used.
func (r *route) category(h http.Header, path string, call *provider.Call, p *pool) (category string, byModel bool) {
	var model string
	if call.Kind == provider.Counted {
		model = call.Model()
		named := func(rule CategoryRule) bool { return rule.Model != "" && wildcard.Match(rule.Model, model) }
		if call.PathModel != "" && call.BodyModel != "" && p.categoryOf(model) == "" && !slices.ContainsFunc(r.Categories, named) {
			model = call.BodyModel
		}
	}
	category, byModel = r.categoryFor(h, path, model, p)
	return category, model == call.Model() && (byModel || isVersionOf(model, category))
}

// categoryFor takes the first rule that matches, else the category header, else the model's category, else
// llm.OtherModels if the call names a model and the pool has that category.
func (r *route) categoryFor(h http.Header, path, model string, p *pool) (category string, byModelRule bool) {
	for _, rule := range r.Categories {
		hasValue := func(value string) bool { return value != "" && wildcard.Match(rule.Value, value) }
		if wildcard.Match(rule.Path, path) && wildcard.Match(rule.Model, model) && (rule.Header == "" || slices.ContainsFunc(h.Values(rule.Header), hasValue)) {
			return rule.Category, rule.Model != ""
		}
	}
	category = cmp.Or(h.Get(r.CategoryHeader), p.categoryOf(model))
	if category == "" && model != "" && p.limits[llm.OtherModels] != nil {
		category = llm.OtherModels
	}
	return category, false
}

// policy returns the pool's last known policy. Without one, a request could bypass the meters, so it is refused
// unless the cluster is unavailable and the route fails open.
func (r *route) policy() (*pool, *refusal) {
	if p := r.pool.last.Load(); p != nil {
		return p, nil
	}
	switch code := status.Code(r.pool.err()); {
	case code != codes.Unavailable && code != codes.DeadlineExceeded:
		return nil, refusalFor(r.pool.err())
	case r.FailOpen:
		return unknownPool, nil
	}
	return nil, unavailable()
}
