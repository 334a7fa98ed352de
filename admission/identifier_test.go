package admission

import (
	"cmp"
	"testing"
)

func policyWithOverride(id string) ApplyPolicy {
	return ApplyPolicy{ExpectedRevision: AnyRevision, Policy: Policy{Pools: []PoolPolicy{{Name: "p", Overrides: []TenantPolicy{{ID: id}}}}}}
}

func TestExtendedIDsRequireLevel2(t *testing.T) {
	schedule := func(e EntrySpec) Op { return &Schedule{Entries: []EntrySpec{{}, e}} }
	for id, level := range map[string]FeatureLevel{"a:b/c": Level1, "a@b": Level2, "ü": Level2} {
		for _, op := range []Op{
			&Acquire{Tenant: id}, &Acquire{LockKey: id}, &Acquire{DedupeKey: id},
			&ReportDemand{Tenant: id}, &NextDue{Tenant: id}, &LeaseShare{Tenant: id}, &Take{Parts: []TakePart{{Tenant: id}}},
			schedule(EntrySpec{Tenant: id}), schedule(EntrySpec{Key: id}), schedule(EntrySpec{Route: id}), schedule(EntrySpec{Group: id}),
			Unschedule{Tenant: id}, Unschedule{Key: id}, Pause{Tenant: id}, Pause{Name: id},
			&Redrive{Filter: DeadFilter{Tenant: id}}, &Redrive{Filter: DeadFilter{KeyPrefix: id}},
			&PurgeDead{Filter: DeadFilter{Tenant: id}}, &PurgeDead{Filter: DeadFilter{KeyPrefix: id}},
			&PutTenants{Rows: []TenantPut{{Tenant: TenantPolicy{ID: id}}}}, policyWithOverride(id),
		} {
			if got, _ := RequiredLevel(op); got != level {
				t.Errorf("%T %+[1]v requires level %d, want %d", op, got, level)
			}
		}
	}
}

func TestExtendedIDsInOverrides(t *testing.T) {
	policy := policyWithOverride("a@b")
	entry := Entry{Index: 1, Ops: []Op{
		policyWithOverride("a"), policy, &PutTenants{Pool: "p", Rows: []TenantPut{{Tenant: TenantPolicy{ID: "ü"}}}},
	}}
	for level, message := range map[FeatureLevel]string{Level1: "expected 1 to 128 of A-Z a-z 0-9 . _ : / -", Level2: ""} {
		results := NewAt(level).Apply(entry)
		for _, err := range []*Error{results[1].(*PolicyResult).Err, results[2].(*PutTenantsResult).Err} {
			want(t, "error", cmp.Or(err, &Error{}).Message, message)
		}
	}
	if err := New().CheckPolicy(policy).Err; err == nil || err.Reason != UpgradeRequired {
		t.Errorf("dry run at level 1: %v, want UPGRADE_REQUIRED", err)
	}
}
