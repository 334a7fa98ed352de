package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"
	"golang.org/x/net/http/httpguts"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitd/internal/proxy"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/internal/input"
)

const (
	maxRoutes         = 100
	maxUnbilledFields = 100
	// maxKeys limits a route's keys. It is the API's limit on AcquireRequest.keys.
	maxKeys = 32
)

func defaultRoute() proxy.Route {
	return proxy.Route{
		Path: "/", Provider: "generic", MaxWait: time.Minute, TargetTimeout: 10 * time.Minute,
		TokenTime: 50 * time.Millisecond, OnDisconnect: proxy.DisconnectAuto,
	}
}

func bindRoute(f *pflag.FlagSet, r *proxy.Route) {
	f.StringVar(&r.Target, "target", r.Target, "URL to forward to, such as https://api.openai.com")
	f.StringVar(&r.Pool, "pool", r.Pool, "pool that admits the requests")
	f.StringVar(&r.Provider, "provider", r.Provider, "how calls are counted and errors worded: generic, openai, anthropic or gemini")
	input.EnumFlag(f.Lookup("provider"), provider.Names...)
	f.StringVar(&r.Path, "path", r.Path, "path prefix that selects the route, and is not forwarded")
	f.Var((*addresses)(&r.Models), "models", "comma-separated names or patterns of the models that select the route (default: all others)")
	f.StringVar(&r.TargetModel, "target-model", r.TargetModel, "model to ask the target for, in place of the caller's")
	f.Var((*addresses)(&r.AllowPaths), "allow-paths", "comma-separated patterns of the only paths to forward, such as /v1/chat/* (default: all)")
	f.StringVar(&r.ProviderKeyFile, "provider-key-file", r.ProviderKeyFile, "file with the API key to send to the target")
	f.StringVar(&r.ProviderKeyHeader, "provider-key-header", r.ProviderKeyHeader, "header that carries that key as it is (default: the provider's own, or a bearer token)")
	f.BoolVar(&r.PassCredentials, "pass-credentials", r.PassCredentials, "send the callers' own API keys and cookies to the target")
	f.StringVar(&r.Tenant, "tenant", r.Tenant, "tenant of requests that name none")
	f.StringVar(&r.CategoryHeader, "category-header", r.CategoryHeader, "request header that names the category")
	f.BoolVar(&r.CountReserved, "count-reserved", r.CountReserved, "make an OpenAI call cost at least its max_tokens, as in OpenAI's rate limit")
	f.IntVar(&r.DefaultMaxTokens, "default-max-tokens", r.DefaultMaxTokens, "output limit to send with a call that has no max_tokens, so that a budget reserves less (default: none)")
	f.VarPF(optionalBool{&r.RefuseUncounted}, "refuse-uncounted", "",
		"refuse calls whose tokens cannot be estimated, such as images and batches, unless call_prices has them (default: true if tenants share the account)").NoOptDefVal = "true"
	f.StringVar(&r.PricesFile, "prices-file", r.PricesFile, "LiteLLM's model_prices_and_context_window.json, for the models that prices lacks")
	f.StringVar(&r.PricesPrefix, "prices-prefix", r.PricesPrefix, "what that file has before the target's models, such as groq/")
	f.Var((*addresses)(&r.UnbilledFields), "unbilled-fields", "comma-separated names or patterns of unread fields, in the price file or a call, that do not mark a charge as estimated")
	f.StringVar(&r.OnDisconnect, "on-disconnect", r.OnDisconnect, "what becomes of a call whose caller leaves: finish, cancel, or auto to finish those that a provider bills anyway")
	input.EnumFlag(f.Lookup("on-disconnect"), disconnectModes...)
	f.DurationVar(&r.MaxWait, "max-wait", r.MaxWait, "longest time that a request waits for its turn, including retries after a 429, 503 or 529")
	f.DurationVar(&r.TargetTimeout, "target-timeout", r.TargetTimeout, "longest time until the target's response begins, and between its pieces")
	f.DurationVar(&r.FirstByteTarget, "first-byte-target", r.FirstByteTarget, "a later first token lowers the pool's adaptive limit, for servers that queue instead of refusing (default: off)")
	f.DurationVar(&r.TokenTime, "token-time", r.TokenTime, "time per output token that a call without a stream may take beyond --first-byte-target; also estimates the output of a call that is cut off")
	f.BoolVar(&r.FailOpen, "fail-open", r.FailOpen, "forward requests without a permit while the cluster is unavailable")
	f.BoolVar(&r.Shares, "shares", r.Shares, "grant requests in process, without a slot, if all their buckets have share; not for calls that have keys or can use LLM tokens")
	bindSection(f, "targets", &targetList{&r.Targets})
	bindSection(f, "categories", &ruleList{&r.Categories})
	bindSection(f, "prices", &priceTable{&r.Prices})
	bindSection(f, "call-prices", &numberTable{&r.CallPrices, "/v1/images/*: 0.04"})
	bindSection(f, "tool-prices", &numberTable{&r.ToolPrices, "image_generation: 0.17"})
	bindSection(f, "keys", &keyList{&r.Keys})

	refuseEmpty(f, map[string]string{
		"allow-paths":      "forward every path",
		"models":           "take every model",
		"categories":       "turn the category rules off",
		"keys":             "turn the limits per key off",
		"prices-file":      "leave models without a price",
		"call-prices":      "leave uncounted calls without a price",
		"refuse-uncounted": "leave it open whether to forward uncounted calls",
		"count-reserved":   "ignore max_tokens",
	})
}

// optionalBool is a boolean flag whose default depends on other settings. It is nil until it is set.
type optionalBool struct{ into **bool }

func (optionalBool) Type() string { return "bool" }

func (b optionalBool) String() string { return strconv.FormatBool(*b.into != nil && **b.into) }

func (b optionalBool) Set(text string) error {
	value, err := strconv.ParseBool(text)
	*b.into = &value
	return err
}

// emptyInRoute maps the route settings that warn when empty to the effect that the warning states.
// See warnIfEmpty.
var emptyInRoute = map[string]string{
	"category-header":   "the category that a request names is ignored",
	"target-model":      "callers choose the target's model",
	"provider-key-file": "the route has no key of its own for the target",
}

type routeList struct {
	into    *[]proxy.Route
	emptied *emptied
}

func (l *routeList) decode(node *yaml.Node) error {
	return decodeList(node, l.into, func(r *proxy.Route) *pflag.FlagSet {
		f := form[proxy.Route]{bind: bindRoute}.flags(r)
		l.emptied.warnIfEmpty(f, fmt.Sprintf("routes[%d].", len(*l.into)), emptyInRoute)
		return f
	}, defaultRoute())
}

type ruleList struct{ into *[]proxy.CategoryRule }

func (l *ruleList) decode(node *yaml.Node) error {
	return decodeList(node, l.into, func(r *proxy.CategoryRule) *pflag.FlagSet {
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		for name, field := range map[string]*string{"path": &r.Path, "header": &r.Header, "value": &r.Value, "model": &r.Model, "category": &r.Category} {
			f.StringVar(field, name, "", "")
		}
		refuseEmpty(f, map[string]string{
			"path": "match every path", "header": "match without a header", "value": "match every value", "model": "match every model",
		})
		return f
	}, proxy.CategoryRule{})
}

type keyList struct{ into *[]proxy.KeySource }

func (l *keyList) decode(node *yaml.Node) error {
	return decodeList(node, l.into, func(k *proxy.KeySource) *pflag.FlagSet {
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		for name, field := range map[string]*string{"name": &k.Name, "header": &k.Header, "field": &k.Field} {
			f.StringVar(field, name, "", "")
		}
		f.BoolVar(&k.Required, "required", false, "")
		f.BoolVar(&k.Caller, "caller", false, "")
		refuseEmpty(f, map[string]string{"required": "let requests without the key pass its buckets", "caller": "let callers choose the key's value"})
		return f
	}, proxy.KeySource{})
}

func (c Proxy) checkRoutes(wrong *problems) {
	if !reflect.DeepEqual(c.route, defaultRoute()) {
		wrong.add("routes", "do not inherit top-level settings such as target, pool or max_wait; set those in each route")
	}
	if len(c.Routes) > maxRoutes {
		wrong.add("routes", "has %d routes, the limit is %d", len(c.Routes), maxRoutes)
		return
	}
	for i, r := range c.Routes {
		var at string
		if len(c.Routes) > 1 {
			at = fmt.Sprintf("routes[%d].", i)
		}
		checkReachable(wrong, at, r, c.Routes[:i])
		checkRoute(wrong, at, r)
		c.checkCallerKeys(wrong, at, r)
		if r.PassCredentials && (c.Authenticates() || r.SuppliesKey()) {
			wrong.add(at+"pass_credentials", "cannot be combined with keys_file, oidc_issuers or provider_key_file")
		}
	}
}

func checkRoute(wrong *problems, at string, r proxy.Route) {
	checkTargets(wrong, at, r)
	if r.Pool == "" {
		wrong.add(at+"pool", "is required")
	}
	if !slices.Contains(provider.Names, r.Provider) {
		wrong.add(at+"provider", "is %.60q, must be one of %s; for an API that is compatible with one, use that", r.Provider, strings.Join(provider.Names, ", "))
	}
	for _, path := range append([]string{r.Path}, r.AllowPaths...) {
		if !strings.HasPrefix(path, "/") {
			wrong.add(at+"path", "%q must begin with /, as must each of allow_paths", path)
		}
	}
	if r.Tenant != "" && !admission.TenantID.Valid(r.Tenant) {
		wrong.add(at+"tenant", "%.140q must be %s", r.Tenant, admission.TenantID.Rule())
	}
	checkHeaderName(wrong, at+"category_header", r.CategoryHeader)
	checkHeaderName(wrong, at+"provider_key_header", r.ProviderKeyHeader)
	between(wrong, at+"max_wait", r.MaxWait, 0, time.Hour)
	between(wrong, at+"target_timeout", r.TargetTimeout, time.Millisecond, 24*time.Hour)
	between(wrong, at+"first_byte_target", r.FirstByteTarget, 0, time.Hour)
	between(wrong, at+"token_time", r.TokenTime, 0, time.Minute)
	between(wrong, at+"default_max_tokens", r.DefaultMaxTokens, 0, billing.MaxTokenLimit)
	checkKeys(wrong, at, r.Keys)
	if len(r.UnbilledFields) > maxUnbilledFields {
		wrong.add(at+"unbilled_fields", "has %d fields, the limit is %d; use patterns such as usage.timings.*", len(r.UnbilledFields), maxUnbilledFields)
	}
	if r.Provider == "generic" && (len(r.Prices)+len(r.CallPrices) > 0 || r.PricesFile != "" || (r.RefuseUncounted != nil && *r.RefuseUncounted) ||
		slices.ContainsFunc(r.Categories, func(c proxy.CategoryRule) bool { return c.Model != "" })) {
		wrong.add(at+"provider", "is generic, which knows no models; use openai, anthropic or gemini with prices, prices_file, call_prices, refuse_uncounted or a model rule")
	}
	checkToolPrices(wrong, at, r)
	checkCallPrices(wrong, at, r)
	for i, rule := range r.Categories {
		key := fmt.Sprintf("%scategories[%d]", at, i)
		if rule.Category == "" {
			wrong.add(key, "needs a category")
		}
		if rule.Value != "" && rule.Header == "" {
			wrong.add(key, "has a value, so it needs a header")
		}
		if (rule.Path != "" && rule.Path[0] != '/' && rule.Path[0] != '*') || strings.Contains(rule.Path, "?") {
			wrong.add(key+".path", "%.140q never matches; begin it with / and leave out the host and the query, as in /otp/*", rule.Path)
		}
		if strings.EqualFold(rule.Header, "Host") { // net/http removes it from the headers
			wrong.add(key+".header", "%q never matches; use a path or another header", rule.Header)
		}
		checkHeaderName(wrong, key+".header", rule.Header)
	}
}

var keyName = regexp.MustCompile(`^[\w.-]{1,64}$`)

func checkKeys(wrong *problems, at string, keys []proxy.KeySource) {
	if len(keys) > maxKeys {
		wrong.add(at+"keys", "has %d keys, the limit is %d", len(keys), maxKeys)
		return
	}
	for i, k := range keys {
		key := fmt.Sprintf("%skeys[%d]", at, i)
		if !keyName.MatchString(k.Name) || slices.ContainsFunc(keys[:i], func(earlier proxy.KeySource) bool { return earlier.Name == k.Name }) {
			wrong.add(key+".name", "is %.80q, must be the key of a KEY bucket, such as user, and be given once", k.Name)
		}
		if k.Header == "" && k.Field == "" && !k.Caller {
			wrong.add(key, "needs a header such as X-User, a field of the body such as metadata.user_id, or caller: true")
		}
		checkHeaderName(wrong, key+".header", k.Header)
	}
}

// checkTarget validates a target's URL. Its errors never quote the URL, which may contain a secret.
func checkTarget(target string) error {
	switch u, err := url.Parse(target); {
	case target == "":
		return errors.New("is required, such as https://api.openai.com")
	case err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "":
		return errors.New("must be a URL that begins with http:// or https:// and a host")
	case u.User != nil || cmp.Or(u.Fragment, u.RawFragment) != "":
		return errors.New("must have no user name or fragment; put a key into provider_key_file")
	}
	return nil
}

func checkHeaderName(wrong *problems, key, name string) {
	if name != "" && !httpguts.ValidHeaderFieldName(name) {
		wrong.add(key, "%.60q is not a header name such as X-Tenant", name)
	}
}
