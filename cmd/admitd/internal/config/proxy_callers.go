package config

import (
	"fmt"
	"slices"

	"github.com/admitd/admit/cmd/admitd/internal/proxy"
)

func (c Proxy) hasRouteWithoutTenant() bool {
	return slices.ContainsFunc(c.Routes, func(r proxy.Route) bool { return r.Tenant == "" })
}

// checkCallerKeys validates a route's keys with `caller: true`, whose value is the authenticated
// caller. Every route of the same pool must have the key, and no header or field may set it.
// Otherwise a caller could bypass its own budget, or spend another caller's.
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
			wrong.add(key, "has caller, so it needs keys_file or oidc_issuers")
		case other >= 0:
			wrong.add(key, "takes %.64q from the caller, but routes[%d] has the same pool and does not; give it {name: %.64[1]s, caller: true} too", k.Name, other)
		}
	}
}
