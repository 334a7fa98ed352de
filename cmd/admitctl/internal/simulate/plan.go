package simulate

import (
	"maps"
	"slices"

	"github.com/admitd/admit/admission"
)

type poolTenant struct{ pool, tenant string }

// assignPlan records the plan of a stream's tenants.
func (r *parser) assignPlan(s *Stream, pool *admission.PoolPolicy) {
	node := s.given["plan"]
	if node == nil {
		return
	}
	if _, ok := pool.Plans[s.Plan]; !ok {
		r.Fail(node, "%s", unknown("plan", s.Plan, slices.Sorted(maps.Keys(pool.Plans))))
		return
	}
	for _, id := range s.Tenants {
		key := poolTenant{s.Pool, id}
		if other := r.w.plans[key]; other != "" && other != s.Plan {
			r.Fail(node, "tenant %s is on plan %s in an earlier stream; give each tenant one plan", id, other)
			return
		}
		r.w.plans[key] = s.Plan
	}
}

// putOnPlans assigns the streams' plans with UpdateTenant, as an application would, so that the tenants
// keep their overrides in the policy.
func (r *run) putOnPlans() {
	for _, s := range r.w.Streams {
		for i := 0; i < len(s.Tenants) && s.Plan != ""; i++ {
			op := &admission.UpdateTenant{Pool: s.Pool, Tenant: admission.TenantPolicy{ID: s.Tenants[i], Plan: s.Plan}}
			if err := r.log(op)[0].(*admission.PutTenantsResult).Err; err != nil {
				r.fail(s, err)
			}
		}
	}
}
