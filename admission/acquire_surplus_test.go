package admission

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// These tests cover Surplus, which finds the Acquires that a log entry could not grant anyway.

func hourlyBucket(scope Scope, capacity int64) BucketPolicy {
	return BucketPolicy{Name: fmt.Sprint("b", int(scope)), Scope: scope, Capacity: capacity, Refill: 1, Period: time.Hour}
}

func TestSurplus(t *testing.T) {
	of := func(tenant string) *Acquire { return &Acquire{Pool: "p", Tenant: tenant, Cost: 1} }
	a, b, c := of("a"), of("b"), of("c")
	entitling := PoolPolicy{MaxActive: 2, Overrides: []TenantPolicy{{ID: "b", PreferredActive: new(int64(1))}}}
	costly, tokens, locking, named := of("b"), of("b"), of("a"), of("a")
	costly.Cost, tokens.RateOnly, locking.LockKey, named.RequestID = 2, true, "k", "r"
	bucket := func(scope Scope, n int64) PoolPolicy {
		return PoolPolicy{Buckets: []BucketPolicy{hourlyBucket(scope, n)}}
	}
	for _, tt := range []struct {
		name     string
		pool     PoolPolicy
		ops      []*Acquire
		releases int
		want     string
	}{
		{"room for all", PoolPolicy{}, []*Acquire{a, a, b}, 0, "[false false false]"},
		{"the last slot", PoolPolicy{MaxActive: 2}, []*Acquire{a, nil, b, a}, 0, "[false false true true]"},
		{"fair order, not arrival", entitling, []*Acquire{a, b}, 0, "[true false]"},
		{"a slot that is freed", PoolPolicy{MaxActive: 2}, []*Acquire{a, b, c}, 1, "[false false true]"},
		{"tokens need no slot", PoolPolicy{MaxActive: 2}, []*Acquire{a, tokens}, 0, "[false false]"},
		{"a lock may be taken", PoolPolicy{MaxActive: 2}, []*Acquire{locking, b}, 0, "[false false]"},
		{"a retry takes nothing", PoolPolicy{MaxActive: 3}, []*Acquire{named, named, a}, 0, "[false false false]"},
		{"a slot that expires", PoolPolicy{MaxActive: 2, PermitTTL: time.Second}, []*Acquire{a, b}, 0, "[false false]"},
		{"a pool that watches", PoolPolicy{MaxActive: 2, Shadow: true}, []*Acquire{a, b}, 0, "[false false]"},
		{"the pool's tokens", bucket(ScopePool, 3), []*Acquire{a, costly, c}, 0, "[false true false]"},
		{"the tenant's tokens", bucket(ScopeTenant, 1), []*Acquire{a, a, b}, 0, "[false true false]"},
		{"the tenant's cap", PoolPolicy{Defaults: TenantPolicy{MaxActive: 1}}, []*Acquire{a, a, b}, 0, "[false true false]"},
	} {
		s := tell(t, tt.pool)
		s.granted("holder") // takes one slot and one token
		want(t, tt.name, fmt.Sprint(s.Surplus(s.State.t.Add(time.Second), tt.ops, tt.releases)), tt.want)
	}
}

// Leaving surplus Acquires out of a log entry costs no caller a grant.
func TestNoSurplusWouldHaveBeenGranted(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		upTo := func(n int64) int64 { return rapid.Int64Range(1, n).Draw(r, "n") }
		s := tell(t, PoolPolicy{
			MaxActive: upTo(12), Buckets: []BucketPolicy{hourlyBucket(ScopePool, upTo(12)), hourlyBucket(ScopeTenant, upTo(5))},
			Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, Categories: map[string]string{"1": "high", "2": "low"},
			Defaults:  TenantPolicy{MaxActive: upTo(5), Lane: "high"},
			Overrides: []TenantPolicy{{ID: "1", Weight: upTo(5)}, {ID: "2", PreferredActive: new(int64(1))}},
		})
		for range 4 {
			var acquires []*Acquire
			var ops []Op
			for range upTo(10) {
				op := &Acquire{Pool: "p", Tenant: fmt.Sprint(upTo(4)), Category: fmt.Sprint(upTo(2)), Cost: 1}
				if s.Decide(s.State.t, op).Decision.Shed == nil {
					acquires, ops = append(acquires, op), append(ops, op)
				}
			}
			surplus := s.Surplus(s.State.t, acquires, 0)
			for i, res := range s.do(ops...) {
				if got := res.(*AcquireResult); got.Err != nil || surplus[i] && got.Decision.Granted() {
					r.Fatalf("request %d (surplus: %v) got %+v", i, surplus, got)
				}
			}
		}
	})
}
