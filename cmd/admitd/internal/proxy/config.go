package proxy

import (
	"cmp"
	"slices"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/oidc"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/wildcard"
	"github.com/admitd/admit/internal/llm"
)

// Config configures a proxy. Package config fills and validates it.
type Config struct {
	Listen string
	// MetricsAddr is the address for /metrics, /healthz and /readyz. Empty disables them.
	MetricsAddr     string
	TLSCert, TLSKey string

	// TenantHeader names the caller's tenant. Without KeysFile or Issuers it is trusted only on loopback,
	// unless TrustTenantHeader is set.
	TenantHeader      string
	TrustTenantHeader bool
	// KeysFile holds the callers' API keys, in the format of a bearer tokens file.
	KeysFile string
	// Issuers are the OIDC issuers whose JWTs are accepted as API keys.
	Issuers []oidc.Config

	Routes []Route

	// Cluster lists the nodes' addresses. The files below hold the credentials for connecting to them.
	Cluster                      []string
	CACert, Cert, Key, TokenFile string
	// Embedded means that Cluster is a node in this process, so a permit that is left from the proxy's previous
	// run has no running call, and can be revoked.
	Embedded bool
	// EmbeddedToken is the bearer token that the embedded node requires, if any.
	EmbeddedToken string
	// DecisionTimeout is how long admit may take beyond a request's wait.
	DecisionTimeout time.Duration

	MaxBodyBytes, MaxBufferBytes int
	MaxRequests, MaxWaiting      int

	// LogCalls logs each call at level info, instead of debug.
	LogCalls bool
	// TracesEndpoint, unless empty, is the OTLP collector that gets a span for TracesRatio of the calls.
	TracesEndpoint string
	TracesRatio    float64

	DrainDelay, ShutdownTimeout time.Duration
	// Restarter, unless nil, lets another process replace this one.
	Restarter Restarter
}

// Authenticates reports whether callers need an API key or a JWT.
func (c *Config) Authenticates() bool { return c.KeysFile != "" || len(c.Issuers) > 0 }

// Route forwards the requests under one path, or those for some models, to targets of one API format.
type Route struct {
	// Path is a prefix of whole segments, which is removed.
	Path                   string
	Target, Pool, Provider string
	// Models are the patterns of the models that the route serves. If empty, it serves those that no other route with
	// this path does.
	Models []string
	// Targets, if set, replaces Target. TargetModel and the route's provider key are defaults for the targets.
	Targets     []Target
	TargetModel string
	// AllowPaths are patterns for the rest of the path. Empty allows all.
	AllowPaths []string

	// ProviderKeyFile has the key for the target. ProviderKeyHeader replaces the provider's usual header.
	ProviderKeyFile, ProviderKeyHeader string
	PassCredentials                    bool

	// Tenant is the default for requests that name no tenant.
	Tenant         string
	CategoryHeader string
	Categories     []CategoryRule
	Keys           []KeySource
	// Prices are token prices, by model pattern. CallPrices are fixed prices for calls whose tokens cannot be
	// estimated (see provider.Uncounted), by a pattern of the model or the path, or by an exact method and path.
	Prices     map[string]billing.Price
	CallPrices map[string]float64
	// ToolPrices are for one use of a tool that the provider runs, such as web search, by the tool's name.
	ToolPrices map[string]float64
	// PricesFile is in LiteLLM's format. PricesPrefix and OnDisconnect are the targets' defaults.
	PricesFile, PricesPrefix, OnDisconnect string
	// UnbilledFields are patterns for fields that the proxy cannot price, but that should not mark a charge as
	// estimated.
	UnbilledFields []string
	// RefuseUncounted refuses uncounted calls that have no entry in CallPrices. If nil, it is true where several
	// tenants share the route's account.
	RefuseUncounted *bool
	// DefaultMaxTokens, unless 0, is sent as the output limit of a call that has none.
	DefaultMaxTokens int
	// CountReserved makes a call cost at least the tokens that the provider counted against its rate limit up
	// front, such as OpenAI's max_tokens.
	CountReserved bool

	MaxWait       time.Duration
	TargetTimeout time.Duration
	// FirstByteTarget, unless 0, is the time to first token above which the target counts as overloaded. A call that
	// is not streamed is allowed an extra TokenTime for each output token.
	FirstByteTarget, TokenTime time.Duration
	FailOpen                   bool
	// Shares lets the proxy grant calls locally, from bucket tokens that it leases (see package share). It applies
	// to calls that generate no model usage and have no keys, if their buckets allow it. Such a call takes no
	// concurrency slot.
	Shares bool
}

// Target is one server of a route.
type Target struct {
	URL string
	// Model, unless empty, replaces the model that the caller named.
	Model                              string
	ProviderKeyFile, ProviderKeyHeader string
	// Priority 0 is the highest. A lower-priority target gets the calls that no higher one can take.
	Priority int
	// MaxCalls, unless 0, limits this proxy's concurrent calls to the target.
	MaxCalls int
	// IdleTimeout, unless 0, replaces the route's TargetTimeout as the longest time that a call may get no data.
	IdleTimeout time.Duration
	// SelfHosted declares that nobody bills for the target's calls. It has no route-level default, because a paid
	// fallback target would inherit it.
	SelfHosted bool
	// PricesPrefix is the prefix of the target's model names in the price file, such as "groq/".
	PricesPrefix string
	// OnDisconnect says whether to cancel or finish a call whose caller has disconnected.
	OnDisconnect string
}

// AllTargets returns the route's targets, with its defaults.
func (r *Route) AllTargets() []Target {
	all := slices.Clone(r.Targets)
	if len(all) == 0 {
		all = []Target{{URL: r.Target}}
	}
	for i := range all {
		t := &all[i]
		t.Model, t.OnDisconnect = cmp.Or(t.Model, r.TargetModel), cmp.Or(t.OnDisconnect, r.OnDisconnect, DisconnectAuto)
		t.PricesPrefix = cmp.Or(t.PricesPrefix, r.PricesPrefix)
		if t.PricesPrefix == "" && r.Provider == "gemini" {
			t.PricesPrefix = "gemini/" // without it, the file has Vertex AI's prices
		}
		t.ProviderKeyFile, t.ProviderKeyHeader = cmp.Or(t.ProviderKeyFile, r.ProviderKeyFile), cmp.Or(t.ProviderKeyHeader, r.ProviderKeyHeader)
	}
	return all
}

// SuppliesKey reports whether the proxy has a key for any of the route's targets.
func (r *Route) SuppliesKey() bool {
	return slices.ContainsFunc(r.AllTargets(), func(t Target) bool { return t.ProviderKeyFile != "" })
}

// cacheRates returns the rates that the route's provider bills for its prompt cache.
func (r *Route) cacheRates() []provider.Unit {
	if r.Provider == "anthropic" {
		return []provider.Unit{provider.CacheRead, provider.CacheWrite}
	}
	return []provider.Unit{provider.CacheRead}
}

// CheckPrices returns an error if a bucket with one of these meters would refuse a model for which the route has a price.
func (r *Route) CheckPrices(meters []string) error {
	if !slices.ContainsFunc(meters, func(meter string) bool { return billing.Quantity(meter) == llm.MeterMoney }) {
		return nil
	}
	terms := billing.Terms{Prices: billing.Prices{Tokens: r.Prices}, CacheRates: r.cacheRates()}
	return terms.CheckCacheRates()
}

// NamesModel reports whether one of the route's patterns matches.
func (r *Route) NamesModel(model string) bool {
	return wildcard.MatchAny(r.Models, model)
}

// Name identifies the route in logs and metrics: its path, and its first model if it has any.
func (r *Route) Name() string {
	if len(r.Models) == 0 {
		return r.Path
	}
	return r.Path + "#" + r.Models[0]
}

// CategoryRule gives a category to the requests that match all its patterns. An empty one matches anything.
type CategoryRule struct{ Path, Header, Value, Model, Category string }

// KeySource fills one of a request's keys from a header, or else from a field of the body.
type KeySource struct {
	Name, Header, Field string
	Required            bool
	// Caller uses the authenticated caller's identity as the key's value instead.
	Caller bool
}
