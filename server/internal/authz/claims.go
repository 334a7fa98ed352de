package authz

import (
	"fmt"
	"slices"
	"strings"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// claims limits a NextDue request to the credential's categories.
func (c *check) claims(r *admitv1.NextDueRequest) {
	if len(c.Categories) == 0 {
		return
	}
	for _, category := range r.GetCategories() {
		c.within("categories", c.Categories, category)
	}
	if len(r.GetCategories()) > 0 {
		return
	}
	var (
		lanes, categories []string
		denied            *DeniedError
	)
	c.lookUp(func(st *admission.State) (conclusive bool) {
		lanes, categories, denied = c.claimFilter(st, r)
		return denied == nil
	})
	switch {
	case c.err != nil:
	case denied != nil:
		c.err = denied
	case len(categories) > 0:
		r.Categories = categories
	default:
		r.Lanes = lanes
	}
}

// claimFilter returns the categories or the lanes that keep a poll without categories in scope.
func (c *check) claimFilter(st *admission.State, r *admitv1.NextDueRequest) (lanes, categories []string, denied *DeniedError) {
	for _, category := range c.Categories {
		lane := st.CategoryLane(r.GetPool(), category)
		if lane != "" && !slices.Contains(lanes, lane) {
			lanes = append(lanes, lane)
		}
		if lane != "" && (len(r.GetLanes()) == 0 || slices.Contains(r.GetLanes(), lane)) {
			categories = append(categories, category)
		}
	}
	switch {
	case len(lanes) == 0:
		return nil, nil, &DeniedError{Field: "pool", Message: "has none of the categories of this credential: " + strings.Join(c.Categories, ", ")}
	case slices.ContainsFunc(r.GetLanes(), func(lane string) bool { return !slices.Contains(lanes, lane) }):
		return nil, nil, outOfScope("lanes", lanes)
	case len(r.GetLanes()) > 0:
		lanes = r.GetLanes()
	}
	policy, _, _ := st.Policy()
	i := slices.IndexFunc(policy.Pools, func(p admission.PoolPolicy) bool { return p.Name == r.GetPool() })
	if i < 0 { // the pool is draining, and only the engine still knows its worker_categories
		return nil, categories, nil
	}
	pool := &policy.Pools[i]
	unlisted := slices.DeleteFunc(slices.Clone(categories), pool.WorkerCategories.Has)
	if len(unlisted) == 0 {
		return nil, categories, nil
	}
	for _, lane := range lanes {
		if c.hasForeignCategory(pool, lane) || takesUncategorized(st, pool.Name, r.GetTenant(), lane) {
			return nil, nil, &DeniedError{UntilPolicyEdit: true, Message: fmt.Sprintf(
				"lane %s can have jobs outside the categories of this credential; add %s to worker_categories of pool %s",
				lane, strings.Join(unlisted, ", "), pool.Name)}
		}
	}
	return lanes, nil, nil
}

func (c *check) hasForeignCategory(pool *admission.PoolPolicy, lane string) bool {
	for category, its := range pool.Categories {
		if its == lane && !c.Categories.Allows(category) {
			return true
		}
	}
	return false
}

// takesUncategorized reports whether the tenant's jobs without a category go to the lane. Without a tenant it goes by
// the policy alone, because there can be too many runtime overrides to read for each poll.
func takesUncategorized(st *admission.State, pool, tenant, lane string) bool {
	if tenant == "" {
		return st.IsDefaultLane(pool, lane)
	}
	own, _ := st.LaneOf(pool, tenant, "") // a refused tenant has no lane
	return own == lane
}
