package authz

import (
	"slices"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
)

// permits denies a request that names a permit outside the credential's scope. An unknown permit token is allowed,
// since it can change nothing. But a lagging node may not know a real permit yet, so it must first have applied
// the log entry that the token names, or have caught up with the leader. For a permit that has ended, only the
// pool and tenant are checked, because PermitOwner returns no lane for it.
func (c *check) permits(field string, tokens ...string) {
	foreign := false
	c.lookUp(func(st *admission.State) (conclusive bool) {
		conclusive = true
		for _, text := range tokens[:min(len(tokens), convert.MaxItems)] { // the handler rejects more
			token, err := admission.ParseToken(text)
			if err != nil {
				continue // the handler rejects malformed permit tokens
			}
			pool, tenant, lane := st.PermitOwner(token)
			if pool == "" {
				conclusive = conclusive && token.Index <= st.Index()
				continue
			}
			if !c.Pools.Allows(pool) || !c.Tenants.Allows(tenant) || (lane != "" && !c.allowsLane(st, pool, lane)) {
				foreign = true
				return true
			}
		}
		return conclusive
	})
	if foreign {
		c.deny(field, "field has a permit token that is outside the caller's scope; use the credential that acquired the permit")
	}
}

// allowsLane reports whether a category in scope maps to the lane.
func (c *check) allowsLane(st *admission.State, pool, lane string) bool {
	return len(c.Categories) == 0 ||
		slices.ContainsFunc(c.Categories, func(category string) bool { return st.CategoryLane(pool, category) == lane })
}

// entries denies replacing or cancelling a job whose category is out of scope.
func (c *check) entries(field, pool string, specs ...*admitv1.EntrySpec) {
	if len(c.Categories) == 0 || c.err != nil || len(specs) > convert.MaxItems { // the handler rejects so many
		return
	}
	foreign := false
	c.err = c.View(c.ctx, false, func(st *admission.State) {
		foreign = slices.ContainsFunc(specs, func(spec *admitv1.EntrySpec) bool {
			old, missing := st.GetJob(pool, spec.GetTenant(), spec.GetKey())
			return missing == nil && !c.Categories.Allows(old.Category)
		})
	})
	if foreign {
		c.deny(field, "names an existing job whose category is outside the scope of this credential; use another key")
	}
}
