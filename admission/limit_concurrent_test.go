package admission

import (
	"fmt"
	"testing"
	"time"
)

// These tests cover what the scenarios of concurrent buckets cannot see.

func capOf(scope Scope, capacity int64) BucketPolicy {
	b := BucketPolicy{Name: "cap", Scope: scope, Capacity: capacity, Concurrent: true}
	if scope == ScopeKey {
		b.Key = "host"
	}
	return b
}

func cappedPool(scope Scope, capacity int64) PoolPolicy {
	return PoolPolicy{Buckets: []BucketPolicy{capOf(scope, capacity)}}
}

func toHost(host string, cost int64, maxWait time.Duration) *Acquire {
	return &Acquire{Pool: "p", Tenant: "a", Cost: cost, MaxWait: maxWait, Keys: NewKeys(map[string]string{"host": host})}
}

func TestConcurrentShedNamesItsHolders(t *testing.T) {
	for scope, reason := range map[Scope]Reason{ScopePool: PoolCap, ScopeTenant: TenantCap, ScopeKey: KeyCap} {
		s := tell(t, cappedPool(scope, 5))
		first := s.acquire(toHost("h", 2, 0)).Permit
		s.wait(10 * time.Second)
		s.acquire(toHost("h", 3, 0))
		s.wait(time.Second)
		shed := s.acquire(toHost("h", 1, 0)).Shed
		want(t, "reason", shed.Reason, reason)
		want(t, "limit", shed.Blocking[0], Limit{Name: "cap", Scope: scope, Capacity: 5, Used: 5, Asked: 1, RetryAfter: Absent, Holders: 2})
		want(t, "earliest expiry", shed.EarliestExpiry, 19*time.Second)
		s.do(&Renew{Tokens: []Token{first.Token}})
		s.State = restored(t, s.State)
		want(t, "after a renewal and a restore", s.acquire(toHost("h", 1, 0)).Shed.EarliestExpiry, 29*time.Second)
	}
}

func TestConcurrentBucketHoldsAPollUntilARelease(t *testing.T) {
	for scope, reason := range map[Scope]Reason{ScopePool: PoolCap, ScopeTenant: TenantCap, ScopeKey: KeyCap} {
		s, job := tell(t, cappedPool(scope, 1)), in(0, "a", "job")
		held := s.acquire(toHost("h", 1, 0)).Permit
		job.Keys = toHost("h", 1, 0).Keys
		s.plan(job)
		want(t, "claims", len(s.poll(1)), 0)
		want(t, "held for", s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", Tenant: "a"}).Held[0].Reason, reason)
		poll := &NextDue{Pool: "p", MaxItems: 1}
		want(t, "awaits room", s.AwaitsRoom(poll) && s.AwaitsRoom(&NextDue{Pool: "p", Tenant: "a", MaxItems: 1}), true)
		results := s.do(poll, &Release{Token: held.Token, Outcome: OutcomeDone, ActualCost: Absent})
		want(t, "claims beside the release", len(results[0].(*NextDueResult).Claims), 1)
	}
}

func TestConcurrentKeyWakesOnlyTheFrontOfItsLine(t *testing.T) {
	s := tell(t, cappedPool(ScopeKey, 3))
	s.quick = true
	held := s.acquire(toHost("h", 3, 0)).Permit
	for range 500 {
		s.acquire(toHost("h", 1, time.Minute))
	}
	s.Snapshot() // from here on, a row that is written gets a new version
	s.wait(5 * time.Second)
	s.quick = false
	s.release(held.Token, func(r *Release) { r.ActualCost = 1 })
	want(t, "grants", len(s.Ended()), 3)
	written := 0
	for _, row := range s.waiters.rows.Items() {
		if row.version == s.version {
			written++
		}
	}
	if written > 3 {
		t.Errorf("the release rewrote %d other waiters, want at most 3", written)
	}
}

func TestConcurrentRecountDoesNotOverflow(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.quick = true
	var permits []Permit
	for range 2048 { // their costs add up to 2^64
		permits = append(permits, s.acquire(toHost("h", MaxTokens, 0)).Permit)
	}
	s.put(cappedPool(ScopePool, 1))
	for _, p := range permits {
		s.shed("b", PoolCap)
		s.release(p.Token)
	}
	s.granted("b")
	s.shed("b", PoolCap)
}

func TestConcurrentSurplus(t *testing.T) {
	s := tell(t, cappedPool(ScopePool, 1))
	one, rateOnly := &Acquire{Pool: "p", Tenant: "a", Cost: 1}, &Acquire{Pool: "p", Tenant: "a", Cost: 1, RateOnly: true}
	ops := []*Acquire{rateOnly, one, one, rateOnly}
	want(t, "alone", fmt.Sprint(s.Surplus(s.t, ops, 0)), "[false false true false]")
	want(t, "beside a release", fmt.Sprint(s.Surplus(s.t, ops, 1)), "[false false false false]")
}
