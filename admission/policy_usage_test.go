package admission

import (
	"math"
	"strconv"
	"testing"
	"time"
)

func (s *story) removeAll(drain, force bool) *PolicyResult {
	s.Helper()
	return s.do(ApplyPolicy{ExpectedRevision: AnyRevision, Drain: drain, Force: force})[0].(*PolicyResult)
}

func trialPool(scope Scope) PoolPolicy {
	return PoolPolicy{Buckets: []BucketPolicy{{Name: "trial", Scope: scope, Capacity: MaxTokens, OneShot: true}}}
}

func TestErasingUsageNeedsForceFromLevel3(t *testing.T) {
	for _, level := range []FeatureLevel{Level1, Level2, Level3, Level4} {
		s := tellAt(t, level, trialPool(ScopePool))
		s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 3, RateOnly: true})
		r := s.removeAll(true, false)
		want(s, "refused", r.Err != nil, level >= Level3)
		want(s, "erased in the result", len(r.Erased) > 0, level >= Level3)
		want(s, "force is gated", level.Check(ApplyPolicy{Force: true}) != nil, level < Level3)
	}
	level, _ := RequiredLevel(ApplyPolicy{Force: true, Policy: Policy{Pools: []PoolPolicy{{Overrides: []TenantPolicy{{ID: "a@b"}}}}}})
	if level != Level3 {
		t.Errorf("force with a level 2 identifier needs level %d, want 3", level)
	}
}

func TestDrainingABudgetNeedsForceOnce(t *testing.T) {
	s := tell(t, trialPool(ScopeTenant))
	s.do(&Schedule{Pool: "p", Entries: []EntrySpec{{Tenant: "a", Key: "k"}}})
	want(s, "force alone", s.removeAll(false, true).Err.meta("entries"), "1")
	want(s, "drain alone, before any usage", s.removeAll(true, false).Err.meta("bucket"), "trial")
	want(s, "both", s.removeAll(true, true).Erased[0], ErasedUsage{Pool: "p", Bucket: "trial", Scope: ScopeTenant, Draining: true})
	other := s.do(ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{{Name: "q"}}}, ExpectedRevision: AnyRevision})[0].(*PolicyResult)
	want(s, "another apply during the drain", other.Changed, true)
}

func TestErasedUsageDoesNotOverflow(t *testing.T) {
	s := tell(t, trialPool(ScopeTenant))
	s.quick = true
	const tenants = math.MaxInt64/MaxTokens + 2
	for i := range int64(tenants) {
		s.wait(1e6)
		s.acquire(&Acquire{Pool: "p", Tenant: strconv.FormatInt(i, 10), Cost: MaxTokens, RateOnly: true})
	}
	want(s, "erased", s.removeAll(false, true).Erased[0], ErasedUsage{Pool: "p", Bucket: "trial", Scope: ScopeTenant, Used: math.MaxInt64, Holders: tenants})
}

func TestOverrideCannotRefillABlockedBudget(t *testing.T) {
	refill := map[string]BucketOverride{"trial": {Capacity: 10, Refill: 10, Period: time.Second}}
	blocked := PoolPolicy{Buckets: []BucketPolicy{{Name: "trial", Scope: ScopeTenant, Blocked: true}}}
	put := func(s *story, op Op) *PutTenantsResult { return s.do(op)[0].(*PutTenantsResult) }
	for _, level := range []FeatureLevel{Level2, Level3, Level4} {
		s := tellAt(t, level, trialPool(ScopeTenant))
		s.acquire(&Acquire{Pool: "p", Tenant: "spent", Cost: 3, RateOnly: true})
		s.put(blocked)
		r := put(s, &PutTenants{Pool: "p", Rows: []TenantPut{
			{Tenant: TenantPolicy{ID: "new", Buckets: refill}}, {Tenant: TenantPolicy{ID: "spent", Buckets: refill}},
		}})
		want(s, "set is refused", r.Err != nil, level >= Level3)
		if level < Level3 {
			continue
		}
		want(s, "row", r.Err.Field, "rows[1].tenant.buckets[trial]")
		want(s, "update", put(s, &UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "spent", Buckets: refill}}).Err.meta("used"), "3")
		want(s, "a tenant without usage", put(s, &UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "new", Buckets: refill}}).Changed, 1)

		want(s, "another setting", put(s, &UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "spent", Weight: 2}}).Changed, 1)
		hidden := blocked
		hidden.Overrides = []TenantPolicy{{ID: "spent", Buckets: refill}}
		s.put(hidden)
		r = put(s, &PutTenants{Pool: "p", Rows: []TenantPut{{Tenant: TenantPolicy{ID: "spent"}, Remove: true}}})
		want(s, "unset that uncovers the policy's refill", r.Err.meta("bucket"), "trial")
	}
}
