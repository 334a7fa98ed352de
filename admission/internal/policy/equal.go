package policy

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file compares policies, and serializes them for digests.

// Equal reports whether two policies have the same fields.
func Equal(p, q Policy) bool { return slices.EqualFunc(p.Pools, q.Pools, PoolsEqual) }

// ChangedPools returns the pools that were added, removed or changed since another policy,
// those of p first.
func (p Policy) ChangedPools(since Policy) []string {
	var names []string
	for i := range p.Pools {
		if was := FindPool(&since, p.Pools[i].Name); was == nil || !PoolsEqual(*was, p.Pools[i]) {
			names = append(names, p.Pools[i].Name)
		}
	}
	for i := range since.Pools {
		if FindPool(&p, since.Pools[i].Name) == nil {
			names = append(names, since.Pools[i].Name)
		}
	}
	return names
}

// PoolsEqual is Equal for pools.
func PoolsEqual(p, q Pool) bool {
	return p.DefaultPlan == q.DefaultPlan && maps.EqualFunc(p.Plans, q.Plans, TenantsEqual) && EqualButForPlans(p, q)
}

// TenantSettingsEqual reports whether two pools have the same defaults, plans and overrides for their tenants.
func TenantSettingsEqual(p, q *Pool) bool {
	return p.DefaultPlan == q.DefaultPlan && maps.EqualFunc(p.Plans, q.Plans, TenantsEqual) && TenantsEqual(p.Defaults, q.Defaults) &&
		slices.EqualFunc(p.Overrides, q.Overrides, TenantsEqual)
}

// LanesEqual is Equal for lists of lanes.
func LanesEqual(a, b []Lane) bool { return slices.EqualFunc(a, b, Lane.equal) }

// EqualButForPlans is PoolsEqual without the plans and the choice of the default plan.
func EqualButForPlans(p, q Pool) bool {
	return p.Name == q.Name && p.MaxActive == q.MaxActive && p.PermitTTL == q.PermitTTL &&
		p.MaxPause == q.MaxPause && p.MaxHold == q.MaxHold && p.Retry == q.Retry && p.Limits == q.Limits &&
		p.LockMaxActive == q.LockMaxActive && p.DoneRetention == q.DoneRetention && p.DeadRetention == q.DeadRetention && p.Shadow == q.Shadow &&
		p.RefuseUnknown == q.RefuseUnknown && p.Fairness == q.Fairness && p.Events == q.Events && p.EnvoyOptions == q.EnvoyOptions &&
		p.Usage == q.Usage && p.FinishedJobs == q.FinishedJobs && p.JobURL == q.JobURL && p.StopAtDeadLetter == q.StopAtDeadLetter &&
		slices.Equal(p.Buckets, q.Buckets) && slices.Equal(p.Cadences, q.Cadences) && slices.EqualFunc(p.Lanes, q.Lanes, Lane.equal) &&
		maps.Equal(p.Categories, q.Categories) && p.WorkerCategories == q.WorkerCategories && TenantsEqual(p.Defaults, q.Defaults) &&
		slices.EqualFunc(p.Overrides, q.Overrides, TenantsEqual) && slices.EqualFunc(p.Envoy, q.Envoy, EnvoyRule.equal)
}

func (r EnvoyRule) equal(s EnvoyRule) bool {
	return r.Name == s.Name && r.Tenant == s.Tenant && r.Category == s.Category && r.Unlimited == s.Unlimited && r.Shadow == s.Shadow &&
		maps.Equal(r.Match, s.Match) && slices.Equal(r.Buckets, s.Buckets) && slices.Equal(r.Entries, s.Entries) &&
		r.Overdraw == s.Overdraw && slices.Equal(r.Replaces, s.Replaces) && r.DenyWhenFull == s.DenyWhenFull &&
		r.KeepTenantNames == s.KeepTenantNames
}

func (l Lane) equal(m Lane) bool {
	yields := (l.Yield == nil && m.Yield == nil) || (l.Yield != nil && m.Yield != nil && *l.Yield == *m.Yield)
	return yields && l.Name == m.Name && l.LeaveSlots == m.LeaveSlots && l.TenantCycleLimit == m.TenantCycleLimit && l.Batch == m.Batch &&
		maps.Equal(l.LeaveTokens, m.LeaveTokens) && l.AccountThrottling == m.AccountThrottling && l.Retry == m.Retry && l.MinShare == m.MinShare
}

// TenantsEqual is Equal for tenants.
func TenantsEqual(t, u Tenant) bool {
	same := (t.PreferredActive == nil && u.PreferredActive == nil) ||
		(t.PreferredActive != nil && u.PreferredActive != nil && *t.PreferredActive == *u.PreferredActive)
	return same && t.ID == u.ID && t.Weight == u.Weight && t.MaxActive == u.MaxActive && t.Lane == u.Lane && t.Plan == u.Plan &&
		maps.Equal(t.LaneMaxActive, u.LaneMaxActive) && maps.Equal(t.Buckets, u.Buckets)
}

// String returns the text that state digests hash. It omits the last four fields while they are all unset, so that
// older digests do not change.
func (b Bucket) String() string {
	type fields Bucket
	text := fmt.Sprintf("%+v", fields(b))
	for _, unset := range []string{"}", " AllTenants:false", " AdaptiveMin:0", " Concurrent:false", " Sliding:false"} {
		text = strings.TrimSuffix(text, unset)
	}
	return text + "}"
}

// Describe writes a canonical text for digests: equal policies produce the same text.
func Describe(w io.Writer, p Policy) {
	for _, pool := range p.Pools {
		tenants := append([]Tenant{pool.Defaults}, pool.Overrides...)
		for _, name := range collection.SortedKeys(pool.Plans) {
			plan := pool.Plans[name]
			plan.Plan = name
			tenants = append(tenants, plan)
		}
		lanes := pool.Lanes
		pool.Defaults, pool.Overrides, pool.Lanes, pool.Plans = Tenant{}, nil, nil, nil
		// Omit the fields of feature levels 3 and up while they are unset, so that older digests do not change.
		text := strings.Replace(fmt.Sprintf("%+v", pool), " WorkerCategories:}", "}", 1)
		text = strings.Replace(text, " Plans:map[] DefaultPlan: StopAtDeadLetter:false}", "}", 1)
		text = strings.Replace(text, " Buckets:map[] Plan:}", " Buckets:map[]}", 1)
		text = strings.Replace(text, fmt.Sprintf(" Usage:%+v FinishedJobs:%+v JobURL:}", Usage{}, FinishedJobs{}), "}", 1)
		fmt.Fprintln(w, strings.Replace(text, " MaxHold:0s}", "}", 1))
		for _, l := range lanes {
			yield := Yield{}
			if l.Yield != nil {
				yield = *l.Yield
			}
			fmt.Fprintf(w, "%t %+v ", l.Yield != nil, yield)
			l.Yield = nil
			text := strings.Replace(fmt.Sprintf("%+v", l), " MinShare:0}", "}", 1)
			text = strings.Replace(text, fmt.Sprintf(" Retry:%+v}", Retry{}), "}", 1)
			text = strings.Replace(text, " Shared:false}", "}", 1)
			fmt.Fprintln(w, strings.Replace(text, " AccountThrottling:false}", "}", 1))
		}
		for _, t := range tenants {
			DescribeTenant(w, t)
		}
	}
}

// DescribeTenant is Describe for a tenant.
func DescribeTenant(w io.Writer, t Tenant) {
	preferred := int64(Absent)
	if t.PreferredActive != nil {
		preferred = *t.PreferredActive
	}
	t.PreferredActive = nil
	fmt.Fprintln(w, strings.Replace(fmt.Sprintf("%+v", t), " Plan:}", "}", 1), preferred)
}
