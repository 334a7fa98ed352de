package admission

import (
	"testing"
	"time"
)

// perCategory is a POOL bucket of two tokens for some of the categories x and y.
func perCategory(name string, period time.Duration, categories ...string) BucketPolicy {
	return BucketPolicy{Name: name, Scope: ScopePool, Capacity: 2, Refill: 2, Period: period, Categories: NewNames(categories)}
}

func withCategories(buckets ...BucketPolicy) PoolPolicy {
	return PoolPolicy{Lanes: []LanePolicy{{Name: "all"}}, Categories: map[string]string{"x": "all", "y": "all"}, Buckets: buckets}
}

func TestANewTenantHasOneBucketInAllCategories(t *testing.T) {
	s := tell(t, withCategories(perCategory("model", time.Hour, "x"), hourly("own", ScopeTenant)))
	results := s.do(&Acquire{Pool: "p", Tenant: "a", Category: "x", Cost: 2}, &Acquire{Pool: "p", Tenant: "a", Cost: 4})
	first, second := results[0].(*AcquireResult).Decision, results[1].(*AcquireResult).Decision
	want(t, "both are granted 6 of 5 tokens", first.Granted() && second.Granted(), false)
}

func TestARefundWakesTheWaitersOfItsKey(t *testing.T) {
	b := hourly("per-user", ScopeKey)
	b.Key = "user"
	s, user := tell(t, PoolPolicy{Buckets: []BucketPolicy{b}}), NewKeys(map[string]string{"user": "u"})
	held := s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 5, Keys: user})
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 3, Keys: user, MaxWait: time.Minute})
	s.release(held.Permit.Token, func(r *Release) { r.ActualCost = 1 })
	want(t, "granted with the refund", len(s.Ended()) == 1 && s.Ended()[0].Result.Decision.Granted(), true)
}

// A waiter that lacks two buckets stops reserving the first when that has refilled.
func TestWorkIsWokenWhenOneOfTwoReservationsEnds(t *testing.T) {
	s := tell(t, withCategories(perCategory("both", time.Second, "x", "y"), perCategory("slow", time.Hour, "x")))
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "x", Cost: 2, RateOnly: true})
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: "x", Cost: 2, MaxWait: time.Minute})
	s.acquire(&Acquire{Pool: "p", Tenant: "b", Category: "y", Cost: 1, MaxWait: time.Minute})
	for began := s.t; len(s.Ended()) == 0; {
		at, _ := s.State.Deadline()
		if at <= s.t || at.Sub(began) > time.Second {
			t.Fatalf("the next entry is asked for after %s, want b served within 1s", at.Sub(began))
		}
		s.wait(at.Sub(s.t))
	}
	want(t, "served", s.Ended()[0].Tenant, "b")
}

// A grant in another lane turns all of a tenant's waiters into borrowers at once.
func TestTheOlderWaiterWinsATieBetweenCategories(t *testing.T) {
	for _, arrival := range [][2]string{{"x", "y"}, {"y", "x"}} {
		pool := withCategories(perCategory("of-x", time.Second, "x"), perCategory("of-y", time.Second, "y"))
		pool.Lanes, pool.Categories["otp"] = []LanePolicy{{Name: "urgent"}, {Name: "all"}}, "urgent"
		pool.MaxActive, pool.Defaults.PreferredActive = 2, new(int64(1))
		s := tell(t, pool)
		wait := func(category string) WaiterKey {
			return s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: category, MaxWait: time.Minute}).Waiter
		}
		first := s.acquire(&Acquire{Pool: "p", Tenant: "b", Category: "otp"}).Permit
		second := s.acquire(&Acquire{Pool: "p", Tenant: "c", Category: "otp"}).Permit
		older, _, urgent := wait(arrival[0]), wait(arrival[1]), wait("otp")
		s.release(first.Token)
		want(t, "the first slot goes to", s.Ended()[0].Waiter, urgent)
		s.release(second.Token)
		want(t, "with "+arrival[0]+" waiting longer, the second slot goes to", s.Ended()[0].Waiter, older)
	}
}
