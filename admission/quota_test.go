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
