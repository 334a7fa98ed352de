package admission

import (
	"testing"
	"time"
)

func TestRatePercentScalesOnlySharedRates(t *testing.T) {
	s := ledgerStory(t, PoolPolicy{Buckets: []BucketPolicy{
		{Name: "shared", Scope: ScopePool, Capacity: 1000, Refill: 1, Period: time.Hour},
		{Name: "budget", Scope: ScopePool, Capacity: 1000, OneShot: true},
		{Name: "own", Scope: ScopeTenant, Capacity: 1000, Refill: 1, Period: time.Hour},
	}})
	op := &Acquire{Pool: "p", Tenant: "a", Cost: 100, RatePercent: 150}
	wantUsed := func(after string, cost int64) {
		s.State = restored(s, s.State)
		for i, used := range []int64{cost * 3 / 2, cost, cost} {
			l := s.GrantLevels(0, op)[i]
			want(t, l.Bucket+" after "+after, l.Capacity-l.Left, used)
		}
	}
	token := s.acquire(op).Permit.Token
	wantUsed("the grant", 100)
	s.do(&Renew{Tokens: []Token{token}, Cost: 80})
	wantUsed("lowering", 80)
	s.release(token, settledAt(40))
	wantUsed("the release", 40)
	s.release(token, settledAt(200), amending)
	wantUsed("a late cost", 200)
	s.wantUsage("a", UsageTotals{Grants: 1, Done: 1, Cost: 200})
}

func TestRatePercentScalesWhatAPermitReserves(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{
		{Name: "calls", Scope: ScopePool, Capacity: 10, PerPermit: true, Calendar: Calendar{Window: WindowMinute}},
	}})
	op := &Acquire{Pool: "p", Tenant: "a", Cost: 1, RatePercent: 150}
	s.acquire(op)
	want(t, "refundable", s.GrantLevels(0, op)[0].Refundable, 2)
}

func TestRatePercentSettlesAsItWasCharged(t *testing.T) {
	rate := BucketPolicy{Name: "b", Scope: ScopePool, Capacity: 1000, Refill: 1, Period: time.Hour}
	quota := BucketPolicy{Name: "b", Scope: ScopePool, Capacity: 1000, OneShot: true}
	for used, kinds := range map[int64][2]BucketPolicy{300: {rate, quota}, 200: {quota, rate}} {
		s := ledgerStory(t, PoolPolicy{Buckets: kinds[:1]})
		op := &Acquire{Pool: "p", Tenant: "a", Cost: 100, RatePercent: 150}
		token := s.acquire(op).Permit.Token
		s.do(ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{{Name: "p", Buckets: kinds[1:]}}}, Force: true, ExpectedRevision: Absent})
		s.restoreFromSnapshot()
		s.release(token, settledAt(200))
		l := s.GrantLevels(0, op)[0]
		want(t, "used", l.Capacity-l.Left, used)
	}
}
