package admission

import (
	"strings"
	"testing"
)

type newOp struct{ *Acquire }

func (newOp) RequiredLevel() (FeatureLevel, string) { return LatestLevel(), "a new field" }

func TestANewOperationWaitsForItsLevel(t *testing.T) {
	want(t, "an operation without a gate", FloorLevel().Check(&Acquire{}), nil)
	want(t, "at its level", LatestLevel().Check(newOp{}), nil)
	err := FloorLevel().Check(newOp{})
	if err == nil || err.Reason != UpgradeRequired || !strings.HasPrefix(err.Message, "a new field needs feature level") {
		t.Errorf("below its level: %v", err)
	}
}

func TestARelabelWaitsForItsLevel(t *testing.T) {
	want(t, "at its level", Level11.Check(ApplyPolicy{Relabel: true}), nil)
	want(t, "below its level", Level10.Check(ApplyPolicy{Relabel: true}).Reason, UpgradeRequired)
}

func TestAFilterByGroupWaitsForItsLevel(t *testing.T) {
	for _, op := range []Op{&Redrive{Filter: DeadFilter{Group: "g"}}, &PurgeDead{Filter: DeadFilter{Group: "g"}}} {
		want(t, "at its level", Level11.Check(op), nil)
		if err := Level10.Check(op); err == nil || err.Reason != UpgradeRequired {
			t.Errorf("%T below its level: %v", op, err)
		}
	}
	want(t, "without a group", Level10.Check(&Redrive{}), nil)
}

func TestOrdinaryNamesWaitForTheirLevel(t *testing.T) {
	const tenant, name = "o'brien@example.com", "a b?"
	job := func(j JobSpec) Op { return &Schedule{Jobs: []JobSpec{{Tenant: "acme", Key: "k"}, j}} }
	override := TenantPolicy{ID: tenant}
	for field, ops := range map[string][]Op{
		"tenant": {
			&Acquire{Tenant: tenant}, &Acquire{Tenant: strings.Repeat("t", 129)}, job(JobSpec{Tenant: tenant}), Unschedule{Tenant: tenant},
			&CancelEntries{Tenant: tenant}, &RunNow{Tenant: tenant}, &Redrive{Filter: DeadFilter{Tenant: tenant}},
			&PurgeDead{Filter: DeadFilter{Tenant: tenant}}, Pause{Kind: TargetTenant, Name: tenant}, Pause{Kind: TargetGroup, Tenant: tenant},
			ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{{Overrides: []TenantPolicy{override}}}}}, &PutTenants{Rows: []TenantPut{{Tenant: override}}},
			&UpdateTenant{Tenant: override}, &Publish{Events: []EventSpec{{Tenant: tenant}}}, &NextDue{Tenant: tenant}, &ReportDemand{Tenant: tenant},
			&LeaseShare{Tenant: tenant}, &DeleteTenant{Tenant: tenant}, &SetBillingPeriod{Tenant: tenant}, &CreditBucket{Tenant: tenant},
			&CorrectUsage{Row: UsageKey{Tenant: tenant}}, &CommitOffset{Consumer: Consumer{Tenant: tenant}}, &DeleteConsumer{Tenant: tenant},
		},
		"key": {job(JobSpec{Key: name}), job(JobSpec{Key: strings.Repeat("k", 129)}), Unschedule{Key: name}, &RunNow{Key: name}},
		"key_prefix": {
			&CancelEntries{KeyPrefix: name}, &RunNow{KeyPrefix: name}, &Redrive{Filter: DeadFilter{KeyPrefix: name}}, &PurgeDead{Filter: DeadFilter{KeyPrefix: name}},
		},
		"group":      {job(JobSpec{Group: name}), &CancelEntries{Group: name}, &RunNow{Group: name}, Pause{Kind: TargetGroup, Name: name}},
		"route":      {job(JobSpec{Route: name})},
		"lock_key":   {job(JobSpec{LockKey: name}), &Acquire{LockKey: name}},
		"dedupe_key": {&Acquire{DedupeKey: name}},
	} {
		for _, op := range ops {
			want(t, "at its level", Level11.Check(op), nil)
			if err := Level10.Check(op); err == nil || err.Reason != UpgradeRequired || !strings.HasPrefix(err.Message, field+` "`) {
				t.Errorf("%s of %T below its level: %v", field, op, err)
			}
		}
	}
	want(t, "older names", Level10.Check(job(JobSpec{Tenant: "ana+news@example.com", Key: "a|b", Group: "株式会社"})), nil)
	want(t, "a name of no level", Level10.Check(&PutTenants{Rows: []TenantPut{{Tenant: TenantPolicy{ID: name}}}}), nil)
}

func TestALoggedOverrideIsCheckedByItsLevel(t *testing.T) {
	check := func(l FeatureLevel) []Violation {
		return l.checkOverride(&PoolPolicy{}, &TenantPolicy{ID: "o'brien@example.com"}, map[string]bool{})
	}
	want(t, "violations at level 10", len(check(Level10)), 1)
	want(t, "violations at level 11", len(check(Level11)), 0)
}

func TestEveryLevelHasAMigrationRow(t *testing.T) {
	want(t, "the last row", FeatureLevel(len(migrations())-1), LatestLevel())
}
