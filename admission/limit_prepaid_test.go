package admission

import (
	"testing"
	"time"
)

func TestASharedBucketIsChargedOnce(t *testing.T) {
	rate := func(name string, scope Scope, key string, categories ...string) BucketPolicy {
		return BucketPolicy{Name: name, Scope: scope, Key: key, Categories: NewNames(categories), Capacity: 100, Refill: 1, Period: time.Hour}
	}
	s := ledgerStory(t, PoolPolicy{Categories: map[string]string{"export": "default"}, Buckets: []BucketPolicy{
		rate("shared", ScopePool, ""), rate("exports", ScopeTenant, "", "export"), rate("ip", ScopeKey, "ip"), rate("user", ScopeKey, "user"),
		{Name: "calls", Scope: ScopeTenant, Capacity: 1, OneShot: true, PerPermit: true},
		{Name: "running", Scope: ScopeTenant, Capacity: 100, Concurrent: true, PerPermit: true},
	}})
	first := Acquire{Pool: "p", Tenant: "a", Cost: 2, Keys: NewKeys(map[string]string{"ip": "x", "user": "u"}), RateOnly: true}
	second := &Acquire{Pool: "p", Tenant: "a", Category: "export", Cost: 10, Keys: NewKeys(map[string]string{"ip": "x", "user": "v"})}
	wantUsed := func(after string, cost, running int64) {
		s.State = restored(s, s.State)
		used := map[string]int64{"shared": max(cost, 2), "ip": max(cost, 2), "exports": cost, "user": cost, "calls": 1, "running": running}
		for _, l := range s.GrantLevels(0, second) {
			want(t, l.Bucket+" after "+after, l.Capacity-l.Left, used[l.Bucket])
		}
	}
	s.acquire(new(first))
	s.Prepay(second, []Acquire{first, {Cost: 1, RateOnly: true}})
	token := s.acquire(second).Permit.Token // although the first took the last of "calls"
	wantUsed("the grant", 10, 1)
	s.release(token, settledAt(1))
	wantUsed("the release", 1, 0)
	s.release(token, settledAt(30), amending)
	wantUsed("a late cost", 30, 0)
}

func TestAPrepaidWaiterOutlastsASpentBudget(t *testing.T) {
	s := tell(t, PoolPolicy{MaxActive: 1, Buckets: []BucketPolicy{{Name: "budget", Scope: ScopeTenant, Capacity: 2, OneShot: true}}})
	holder := s.acquire(&Acquire{Pool: "p", Tenant: "b", Cost: 1}).Permit.Token
	first := Acquire{Pool: "p", Tenant: "a", Cost: 1, RateOnly: true}
	s.acquire(new(first))
	second := &Acquire{Pool: "p", Tenant: "a", Cost: 1, MaxWait: time.Minute}
	s.Prepay(second, []Acquire{first})
	s.acquire(second)
	s.acquire(new(first)) // another request takes the last token
	want(t, "waits that ended with the budget", len(s.Ended()), 0)
	s.release(holder)
	want(t, "the waiter is granted", len(s.Ended()) == 1 && s.Ended()[0].Result.Decision.Granted(), true)
}

func TestTheLedgerAgreesWithTheQuota(t *testing.T) {
	input := func(n int64) Amounts { return NewAmounts(map[string]int64{"input": n}) }
	quota := PoolPolicy{PermitTTL: time.Minute, Buckets: []BucketPolicy{
		{Name: "quota", Scope: ScopeTenant, Capacity: 100, OneShot: true}, {Name: "input", Scope: ScopeTenant, Meter: "input", Capacity: 100, OneShot: true},
	}}
	for name, end := range map[string]func(*story, *Acquire){
		"spent": func(s *story, op *Acquire) {
			op.RateOnly = true
			s.acquire(op)
		},
		"released": func(s *story, op *Acquire) { s.release(s.acquire(op).Permit.Token) },
		"expired": func(s *story, op *Acquire) {
			s.acquire(op)
			s.wait(time.Hour)
		},
		"refunded": func(s *story, op *Acquire) { s.release(s.acquire(op).Permit.Token, with(OutcomeNotStarted)) },
		"amended": func(s *story, op *Acquire) {
			token := s.acquire(op).Permit.Token
			s.release(token)
			s.restoreFromSnapshot()
			s.release(token, settledAt(30), amending)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := ledgerStory(t, quota)
			first := Acquire{Pool: "p", Tenant: "a", Cost: 2, Costs: input(3), RateOnly: true}
			s.acquire(new(first))
			second := &Acquire{Pool: "p", Tenant: "a", Cost: 5, Costs: input(7)}
			s.Prepay(second, []Acquire{first})
			end(s, second)
			billed := usageOf(s.State, "a")
			want(t, "grants", billed.Grants, 1)
			want(t, "cost", billed.Cost, 100-s.left("a", "quota"))
			want(t, "input", billed.Meters[0].Amount, 100-s.left("a", "input"))
		})
	}
}
