package admission

import (
	"cmp"
	"strings"
	"testing"
)

// These tests cover the feature level that extended IDs require, and the wording of errors.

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

func TestResultsKeepTheReleasedWording(t *testing.T) {
	const (
		released = "expected no id: the defaults are everybody's"
		shown    = "expected no id: defaults apply to all tenants"
	)
	policy := Policy{Pools: []PoolPolicy{{Name: "p", Defaults: TenantPolicy{ID: "a"}}}}
	if bad := policy.Validate(); len(bad) != 1 || bad[0].Message != shown {
		t.Errorf("Validate() = %v, want %q", bad, shown)
	}
	err := New().Apply(Entry{Index: 1, Ops: []Op{ApplyPolicy{Policy: policy}}})[0].(*PolicyResult).Err
	if err.Message != released || err.Text() != shown {
		t.Errorf("Message = %q and Text() = %q, want %q and %q", err.Message, err.Text(), released, shown)
	}
}

func TestInUseTextKeepsItsCounts(t *testing.T) {
	got := inUse(&pool{name: "p"}, "lane", "low", use{permits: 2, entries: 3, waiters: 4}).Text()
	if want := "lane low of pool p cannot be removed: it has 2 live permits, 3 entries and 4 waiting" +
		"; keep it until it is empty, or drain it with `admitctl policy apply --drain`"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTextNamesWhatIsMissing(t *testing.T) {
	for want, err := range map[string]*Error{
		`pool "p" not found; `:           poolNotFound("p"),
		`pool "p" has no category "c"; `: unknownCategory("p", "c"),
		`pool "p" has no lane "l"; `:     unknownLane("p", "lanes", "l"),
		`pool "p" has no cadence "c"; `:  unknownCadence("p", "c"),
	} {
		if got := err.Text(); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want the prefix %q", got, want)
		}
	}
}

func TestJobControlNeedsLevel3(t *testing.T) {
	schedule := func(spec EntrySpec) Op { return &Schedule{Entries: []EntrySpec{{Dedupe: true}, spec}} }
	release := &Release{FailureCode: "Timeout"}
	for _, op := range []Op{
		&Acquire{MaxHold: 1}, &NextDue{MaxHold: 1}, release, &Revoke{}, ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{{MaxHold: 1}}}},
		&Redrive{Filter: DeadFilter{FailureCode: "c"}}, &PurgeDead{Filter: DeadFilter{ExactKey: true}},
		schedule(EntrySpec{LockKey: "l"}), schedule(EntrySpec{Keys: "k"}), schedule(EntrySpec{MaxHold: 1}), schedule(EntrySpec{CatchUpLatest: true}),
	} {
		if Level3.DropHints(op); Level2.Check(op) == nil || Level3.Check(op) != nil {
			t.Errorf("%+v does not need exactly level 3", op)
		}
	}
	if Level1.DropHints(release); Level1.Check(release) != nil {
		t.Error("a failure code keeps a permit from being released at level 1")
	}
}
