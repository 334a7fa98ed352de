package admission

import (
	"strconv"
	"strings"
	"testing"
	"unicode"
)

func TestValidID(t *testing.T) {
	for _, id := range []string{
		"aZ09._:/-", "ana+news@example.com", "auth0|5f7c", "q+/8Zg==", "müller", "mu\u0308ller",
		"株式会社〇", "हिन्दी", "น้ำ", "شركة٣", "한국", "𠮷田", strings.Repeat("ü", 64),
	} {
		want(t, strconv.Quote(id), ValidID(id), true)
	}
	for _, id := range []string{
		"", "a b", "a\x00", "a\n", "\x1b", "\x7f", "\u0085", "\u00a0", "\u00ad", "\u034f", "\u061c", "\u200b", "\u200d",
		"\u2028", "\u202e", "\u2066", "\u3164", "\ufe0f", "\ufeff", "\U000e0041", "\ue000", "\xff", "\xc3",
		"<", `"`, "a,b", "€", "🙂", strings.Repeat("ü", 64) + "a",
	} {
		want(t, strconv.Quote(id), ValidID(id), false)
	}
}

func TestIDRangesMatchUnicode15(t *testing.T) {
	const blanks = "\U00013441\U00013442\U00016fe4" // invisible, but not default-ignorable
	for r := rune(unicode.MaxASCII + 1); r <= unicode.MaxRune; r++ {
		visible := unicode.In(r, unicode.L, unicode.Mn, unicode.Mc, unicode.Nd, unicode.Nl) &&
			!unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector) && !strings.ContainsRune(blanks, r)
		// Later versions of Unicode add letters.
		if got := IsIDRune(r); got != visible && (got || unicode.Version == "15.0.0") {
			t.Fatalf("IsIDRune(%U) = %v", r, got)
		}
	}
}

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
			want(t, "error", firstOf(err, &Error{}).Message, message)
		}
	}
	if err := New().CheckPolicy(policy).Err; err == nil || err.Reason != UpgradeRequired {
		t.Errorf("dry run at level 1: %v, want UPGRADE_REQUIRED", err)
	}
}
