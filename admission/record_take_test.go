package admission

import (
	"testing"
	"time"
)

func TestTheLedgerHasATakeOnceForEachTenant(t *testing.T) {
	part := func(tenant string, tokens int64) TakePart {
		return TakePart{Tenant: tenant, Buckets: []string{"b"}, Tokens: tokens}
	}
	s := tell(t, PoolPolicy{
		Usage: UsagePolicy{Enabled: true}, Buckets: []BucketPolicy{{Name: "b", Scope: ScopePool, Capacity: 100, Refill: 1, Period: time.Hour}},
	})
	s.passes(0, 0)
	s.taken(part("", 1), part("a", 1), part("b", 1), part("a", 5), part("a", 2))
	s.taken(part("a", -1), part("a", -2), part("", -1))
	s.taken(part("", 1), part("", 1))
	s.taken(part("a", 1), part("", 1000)) // refused
	s.wantUsage("a", UsageTotals{Grants: 1, Cost: 3})
	s.wantUsage("", UsageTotals{Grants: 3, Cost: 5})
}

func TestATakeIsRecordedUnderItsLastCategory(t *testing.T) {
	got := onePerTenant([]takeRecord{{"a", "api", 1}, {"a", "export", 1}, {"a", "", 1}})
	if len(got) != 1 || got[0].category != "export" {
		t.Errorf("got %v, want one export", got)
	}
}
