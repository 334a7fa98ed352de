package admission

import (
	"fmt"
	"testing"
)

// callDaily has the same customers make a call on each of some days.
func (s *story) callDaily(customers, days int, eachDay func(day int)) {
	s.Helper()
	for day := range days {
		s.passes(aDay, aDay)
		var calls []Op
		for i := range customers {
			calls = append(calls, &Acquire{Pool: "p", Tenant: fmt.Sprintf("%036x", i), Cost: 1, RateOnly: true})
		}
		for _, r := range s.do(calls...) {
			if shed := r.(*AcquireResult).Decision.Shed; shed != nil {
				s.Fatalf("day %d: a customer is refused: %+v", day, shed)
			}
		}
		eachDay(day)
	}
}

// 111 customers in the test's budget are like 10,000 on a node of 1 GiB.
func TestTheLedgerFitsItsRetention(t *testing.T) {
	const customers, days = 111, 410
	api := PoolPolicy{Name: "p", Usage: UsagePolicy{Enabled: true}, Buckets: []BucketPolicy{{Name: "quota", Scope: ScopeTenant, Capacity: 1000, OneShot: true}}}
	s := tell(t, api)
	s.quick = true
	s.do(SetMemoryBudget{testBudget}, ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{api, {Name: "jobs"}}}, ExpectedRevision: AnyRevision})
	s.callDaily(customers, days, func(day int) {
		id := fmt.Sprint("new-", day)
		if shed := s.acquire(&Acquire{Pool: "p", Tenant: id, Cost: 1, RateOnly: true}).Shed; shed != nil {
			t.Fatalf("day %d: a new customer is refused: %+v", day, shed)
		}
		s.do(&Schedule{Pool: "jobs", Jobs: []JobSpec{{Tenant: "reports", Key: id}}})
		want(t, "another pool's jobs", s.pools.byName("jobs").jobs, int64(day+1))
	})
	s.wantUsage(fmt.Sprintf("%036x", 0), UsageTotals{Grants: 401, Cost: 401})
	want(t, "the account after a restore", restored(t, s.State).Memory().Used, s.Memory().Used)
	if forecast := s.UsageForecast(); forecast < testBudget/4 || forecast > testBudget/2 {
		t.Errorf("the forecast is %d bytes, and AdmitLedgerTooLarge fires above %d", forecast, testBudget/2)
	}
}

func TestAnUpgradeChargesTheLedgerAsPacked(t *testing.T) {
	s := tellAt(t, Level10, PoolPolicy{Usage: UsagePolicy{Enabled: true}})
	s.callDaily(50, 30, func(int) {})
	ledger := func(s *State) int64 { return s.memory.totals(tableCount)[usageTable] }
	before := ledger(s.State)
	want(t, "level 10 after a restore", ledger(restored(t, s.State)), before)
	s.do(Upgrade{Level: Level11})
	if after := ledger(s.State); after > before/5 {
		t.Errorf("the ledger was charged %d bytes, and is charged %d after the upgrade", before, after)
	}
	want(t, "level 11 after a restore", ledger(restored(t, s.State)), ledger(s.State))
}
