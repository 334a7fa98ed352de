package config

import (
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/admitd/admit/internal/auth/oidc"
	"github.com/admitd/admit/internal/proxy"
)

func defaultOIDC() oidc.Config { return oidc.Config{UserClaim: "sub"} }

func bindOIDC(f *pflag.FlagSet, c *oidc.Config) {
	f.StringVar(&c.Issuer, "oidc-issuer", c.Issuer, "URL of an OpenID Connect issuer whose JWTs callers may send in place of an API key")
	f.StringVar(&c.Audience, "oidc-audience", c.Audience, "value that a JWT's claim aud must have; required with --oidc-issuer")
	f.StringVar(&c.TenantClaim, "oidc-tenant-claim", c.TenantClaim, "claim with a JWT's tenant, or a list of its tenants such as groups (default: the route's --tenant)")
	f.StringVar(&c.UserClaim, "oidc-user-claim", c.UserClaim, "claim that names a JWT's user")
	refuseEmpty(f, map[string]string{
		"oidc-issuer":       "serve callers without a JWT",
		"oidc-tenant-claim": "let every user act for the route's tenant",
	})
}

func (c Proxy) checkOIDC(wrong *problems) {
	if c.OIDC.Issuer == "" {
		if c.OIDC != defaultOIDC() {
			wrong.add("oidc_issuer", "is required with oidc_audience, oidc_tenant_claim or oidc_user_claim")
		}
		return
	}
	if err := oidc.CheckIssuer(c.OIDC.Issuer); err != nil {
		wrong.add("oidc_issuer", "%w", err)
	}
	if c.OIDC.Audience == "" {
		wrong.add("oidc_audience", "is required with oidc_issuer, or a token for any other application would pass; set it to the tokens' claim aud")
	}
	if c.OIDC.UserClaim == "" {
		wrong.add("oidc_user_claim", "is empty, must be a claim such as sub or email")
	}
	if c.OIDC.TenantClaim == "" && c.hasRouteWithoutTenant() {
		wrong.add("oidc_tenant_claim", "is required with oidc_issuer, such as groups, unless tenant is set")
	}
}

func (c Proxy) hasRouteWithoutTenant() bool {
	return slices.ContainsFunc(c.Routes, func(r proxy.Route) bool { return r.Tenant == "" })
}

// checkCallerKeys leaves a caller no route on which it could skip its own budget, or name another's.
func (c Proxy) checkCallerKeys(wrong *problems, at string, r proxy.Route) {
	for i, k := range r.Keys {
		if !k.Caller {
			continue
		}
		key := fmt.Sprintf("%skeys[%d]", at, i)
		other := slices.IndexFunc(c.Routes, func(o proxy.Route) bool {
			return o.Pool == r.Pool && !slices.ContainsFunc(o.Keys, func(ok proxy.KeySource) bool { return ok.Name == k.Name && ok.Caller })
		})
		switch {
		case k.Header != "" || k.Field != "":
			wrong.add(key, "has caller, so it cannot have a header or a field, with which a caller could name another")
		case !c.Authenticates():
			wrong.add(key, "has caller, so it needs keys_file or oidc_issuer")
		case other >= 0:
			wrong.add(key, "takes %.64q from the caller, but routes[%d] has the same pool and does not; give it {name: %.64[1]s, caller: true} too", k.Name, other)
		}
	}
}
