package admission

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const aDay = 24 * time.Hour

func ledgerStory(t *testing.T, p PoolPolicy) *story {
	p.Usage.Enabled = true
	s := tell(t, p)
	s.passes(0, 0)
	return s
}

// passes moves cluster time and the wall clock, with the boundaries of days in UTC.
func (s *story) passes(cluster, wall time.Duration) {
	e := Entry{Index: s.index + 1, T: s.t.Add(cluster), W: s.w.Add(wall)}
	for _, c := range s.MissingBoundaries(e.W, nil) {
		e.Boundaries = append(e.Boundaries, Boundary{Calendar: c, End: (e.W/Wall(aDay) + 1) * Wall(aDay)})
	}
	s.entry(e)
}

func usageOf(s *State, tenant string) (sum UsageTotals) {
	for day := range s.pools.list[0].usage.Snapshot().Days() {
		for r := range day.Rows(tenant) {
			sum.Add(&r.Totals)
		}
	}
	return sum
}

func (s *story) wantUsage(tenant string, wanted UsageTotals) {
	s.Helper()
	want(s, "usage of "+tenant, fmt.Sprintf("%+v", usageOf(s.State, tenant)), fmt.Sprintf("%+v", wanted))
	sameDigest(s, s.State, restored(s, s.State))
}

func TestTheLedgerHasWhatAPermitSettles(t *testing.T) {
	input := func(n, expired int64) []MeterTotal { return []MeterTotal{{Name: "input", Amount: n, Expired: expired}} }
	released := func(change func(*Release)) func(*story, Token) {
		return func(s *story, token Token) { s.release(token, change) }
	}
	for name, c := range map[string]struct {
		end  func(*story, Token)
		want UsageTotals
	}{
		"the estimate": {released(with(OutcomeDone)), UsageTotals{Done: 1, Cost: 5, Meters: input(3, 0)}},
		"beyond any debt": {
			released(func(r *Release) { r.ActualCost, r.ActualCosts = 900, "input=800,typo=1," }),
			UsageTotals{Done: 1, Cost: 900, Meters: input(800, 0)},
		},
		"failed":      {released(with(OutcomeDead)), UsageTotals{Failed: 1, Cost: 5, Meters: input(3, 0)}},
		"throttled":   {released(with(OutcomeThrottled)), UsageTotals{Throttled: 1}},
		"not started": {released(with(OutcomeNotStarted)), UsageTotals{NotStarted: 1}},
		"unbilled":    {released(func(r *Release) { r.Unbilled, r.ActualCost = true, 4 }), UsageTotals{Done: 1}},
		"expired":     {func(s *story, _ Token) { s.wait(time.Minute) }, UsageTotals{Expired: 1, SlotMicros: 29e6, Cost: 5, ExpiredCost: 5, Meters: input(3, 3)}},
		"restored":    {func(s *story, _ Token) { s.Fork(0) }, UsageTotals{Expired: 1, Cost: 5, ExpiredCost: 5, Meters: input(3, 3)}},
	} {
		t.Run(name, func(t *testing.T) {
			s := ledgerStory(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "b", Scope: ScopeTenant, Capacity: 10, OneShot: true}}})
			op := &Acquire{Pool: "p", Tenant: "a", Cost: 5, Costs: "input=3,", RequestID: "r"}
			token := s.acquire(op).Permit.Token
			s.wait(time.Second)
			s.acquire(op)
			s.wantUsage("a", UsageTotals{})
			c.end(s, token)
			s.acquire(op)
			s.release(token)
			c.want.Grants, c.want.SlotMicros = 1, c.want.SlotMicros+1e6
			s.wantUsage("a", c.want)
		})
	}
}

func TestTheLedgerHasSharesAndTakes(t *testing.T) {
	s := ledgerStory(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "b", Scope: ScopePool, Capacity: 100, Refill: 1, Period: time.Hour, Share: TokenShare{Max: 50}}}})
	lease := func(tenant string, only Names) Token {
		return s.do(&LeaseShare{Pool: "p", Tenant: tenant, Tokens: 10, Node: Node{ID: "n"}, Buckets: only})[0].(*LeaseShareResult).Permit.Token
	}
	spent := func(r *Release) { r.ActualCost, r.ShareGrants = 6, 2 }
	s.release(lease("a", ""), spent)
	lease("a", "")
	s.wait(time.Minute)
	s.wantUsage("a", UsageTotals{Grants: 2, Cost: 16, ExpiredCost: 10})
	for _, tokens := range []int64{7, 0, -2, 1000} {
		s.taken(TakePart{Tenant: "b", Buckets: []string{"b"}, Tokens: tokens})
	}
	s.wantUsage("b", UsageTotals{Grants: 1, Cost: 5})
	s.release(lease("envoy:rule", "b,"), spent)
	s.wantUsage("envoy:rule", UsageTotals{})
	s.wantUsage("", UsageTotals{Grants: 5, Cost: 27, ExpiredCost: 10})
}

func TestTheLedgerHasWhatShadowModeLetsThrough(t *testing.T) {
	s := ledgerStory(t, PoolPolicy{Shadow: true, Buckets: []BucketPolicy{{Name: "b", Scope: ScopePool, Blocked: true}}})
	s.release(s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, Costs: "money=3,"}).Permit.Token)
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, Costs: "money=4,", RateOnly: true})
	s.wantUsage("a", UsageTotals{Grants: 2, Done: 1, Cost: 2, Meters: []MeterTotal{{Name: "money", Amount: 7}}})
}

func TestOnlyTimeOrForceDeletesUsage(t *testing.T) {
	s := ledgerStory(t, PoolPolicy{Usage: UsagePolicy{Retention: 3 * aDay}})
	use := func() { s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, RateOnly: true}) }
	use()
	s.passes(time.Second, 1000*aDay)
	use()
	s.passes(time.Second, -1000*aDay)
	use()
	want(t, "days after a wrong clock", len(slices.Collect(s.pool().usage.Snapshot().Days())), 2)
	s.passes(3*aDay, 3*aDay)
	s.wantUsage("a", UsageTotals{Grants: 3, Cost: 3})
	for name, pools := range map[string][]PoolPolicy{
		"no pool": nil, "no ledger": {{Name: "p"}}, "a day": {{Name: "p", Usage: UsagePolicy{Enabled: true, Retention: aDay}}},
	} {
		want(t, name, s.policyError(AnyRevision, pools...), InUse)
		want(t, name+", forced", s.CheckPolicy(ApplyPolicy{Policy: Policy{Pools: pools}, ExpectedRevision: AnyRevision, Force: true}).Err, nil)
	}
	s.passes(aDay, aDay)
	s.wantUsage("a", UsageTotals{})
}

func TestBudgetEventsFollowWhatIsSpent(t *testing.T) {
	s := ledgerStory(t, PoolPolicy{Events: EventsPolicy{Enabled: true}, Buckets: []BucketPolicy{
		{Name: "b", Scope: ScopeTenant, Capacity: 100, Meter: "money", Calendar: Calendar{Window: WindowDay}},
	}})
	from := s.retained().Next
	wantEvents := func(what, wanted string) {
		events, _ := s.Events("p", from, 10)
		got := ""
		for _, e := range events {
			got, from = got+strings.TrimPrefix(e.Type, "admit.budget.")+" "+e.Tenant+" "+e.Key+";", from+1
		}
		want(t, what, got, wanted)
	}
	spend := func(reserved, actual int64) {
		s.release(s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: reserved}).Permit.Token, func(r *Release) { r.ActualCost = actual })
	}
	spend(100, 79)
	wantEvents("a refunded reservation", "")
	spend(21, 1)
	spend(20, 1)
	wantEvents("80%", "warning a b;")
	spend(1, 500)
	wantEvents("an overspend", "spent a b;")
	want(t, "money", s.shed("a", TenantRate).Blocking[0].Money, true)
	s.passes(aDay, aDay)
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 90, RateOnly: true})
	s.taken(TakePart{Tenant: "c", Buckets: []string{"b"}, Tokens: 100})
	wantEvents("the next window", "warning a b;warning c b;spent c b;")
}
