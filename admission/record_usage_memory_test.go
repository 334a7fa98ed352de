package admission

import (
	"fmt"
	"strings"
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

func TestTheTenantThatFillsTheLedgerIsRefused(t *testing.T) {
	keys := func(id string) Keys { return NewKeys(map[string]string{"user": strings.Repeat("u", 200) + id}) }
	calls := func(s *story, tenant string) func(string) bool {
		return s.acquires(tenant, func(op *Acquire, id string) { op.RateOnly, op.Keys = true, keys(id) })
	}
	for name, call := range map[string]func(s *story, id string) bool{
		"rate only": func(s *story, id string) bool { return calls(s, "acme")(id) },
		"keys at release": func(s *story, id string) bool {
			d := s.acquireOne("acme")
			return d.Shed == nil && s.release(d.Permit.Token, func(r *Release) { r.LedgerKeys = keys(id) }).Result == LeaseReleased
		},
		"jobs": func(s *story, id string) bool {
			return s.plan(JobSpec{Tenant: "acme", Key: id, Keys: keys(id)})[0].Status == Scheduled && s.release(s.poll(1)[0].Permit.Token).Result == LeaseReleased
		},
	} {
		for _, perDay := range []int{300, 100_000} {
			t.Run(fmt.Sprint(name, "/", perDay), func(t *testing.T) {
				const budget = testBudget / 4
				s := tell(t, PoolPolicy{Usage: UsagePolicy{Enabled: true, RowsPerDay: 100_000, By: NewNames([]string{"user"})}})
				s.quick = true
				s.do(SetMemoryBudget{budget})
				served := int64(0)
				for day := range 12 {
					s.passes(aDay, aDay)
					s.release(s.acquireOne("acme").Permit.Token) // a row without keys must not let the others in
					for i := 0; i < perDay && call(s, fmt.Sprint(i)); i++ {
						if served++; served > budget/200 {
							t.Fatalf("day %d: nothing was refused: %+v", day, s.Memory())
						}
					}
					want(s, "a new tenant's call", calls(s, fmt.Sprint("new", day))("a"), true)
				}
				if used := s.Memory().Used; used < budget*45/100 || used > budget*55/100 {
					t.Errorf("the ledger stopped at %d of %d bytes", used, budget)
				}
				if rows := s.pools.list[0].usage.RowsOf("acme"); rows < served {
					t.Errorf("%d calls left %d rows", served, rows)
				}
				s.State = restored(t, s.State)
				want(s, "a call after a restore", call(s, "late"), false)
				s.passes(401*aDay, 401*aDay)
				want(s, "a call after the retention", call(s, "late"), true)
			})
		}
	}
}

// A tenant can do nothing about its past days, so they must not count when others have used the budget up.
func TestPastUsageRefusesNothingBesideAFullBacklog(t *testing.T) {
	s := tellWithBudget(t)
	policy := budgetPolicy()
	policy.Usage = UsagePolicy{Enabled: true, By: NewNames([]string{"user"})}
	s.put(policy)
	s.plan(in(400*aDay, "shop", "k")) // so that it is not evicted, and counts as no new name
	call := s.acquires("shop", func(op *Acquire, id string) { op.RateOnly, op.Keys = true, NewKeys(map[string]string{"user": id}) })
	for s.Memory().Used < testBudget*3/10 {
		for i := range 200 {
			call(fmt.Sprintf("u%0200d", i))
		}
		s.passes(aDay, aDay)
	}
	for i := range 21 {
		s.untilRefused(s.schedules(fmt.Sprint("large", i), "code"))
	}
	want(s, "a new user's call", call("new"), true)
}
