package admission_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/admission/internal/history"
)

// TestSharedValuesInAnyHistory is TestEntryKeysInAnyHistory with long lines for all_tenants values, which are rare by chance.
func TestSharedValuesInAnyHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := history.NewWith(t, keyedFeatures|history.SharedCalls|history.Deletions, history.EntryKeys|history.Keys|history.Contention)
		crowd := func(t *rapid.T, s *admission.State) admission.Entry { return later(s, 0, drawCrowd(t, s)...) }
		wait := func(t *rapid.T, s *admission.State) admission.Entry {
			gap := drawOne(t, "gap", time.Second, 300*time.Millisecond, 2*time.Second)
			if rapid.Bool().Draw(t, "polls") {
				return later(s, gap, &admission.NextDue{Pool: history.Pools[0], MaxItems: drawOne(t, "max_items", 1, 4)})
			}
			return later(s, gap)
		}
		playKeyedHistory(t, g, withTightValue(t, g.Policy(t)), entryDraws{"crowd": crowd, "second crowd": crowd, "wait": wait, "second wait": wait})
	})
}

func drawOne[T any](t *rapid.T, label string, of ...T) T {
	return of[history.Dice.Draw(t, label)%len(of)]
}

func later(s *admission.State, gap time.Duration, ops ...admission.Op) admission.Entry {
	at, wall := s.Now()
	return admission.Entry{Index: s.Index() + 1, T: at.Add(gap), W: wall.Add(gap), Ops: ops}
}

// withTightValue adds a small all_tenants bucket on the key "user" to every pool.
func withTightValue(t *rapid.T, policy admission.Policy) admission.Policy {
	b := admission.BucketPolicy{Name: "seven", Scope: admission.ScopeKey, Key: "user", AllTenants: true, Capacity: drawOne[int64](t, "capacity", 1, 2, 3)}
	switch drawOne(t, "kind", "refilling", "sliding", "concurrent") {
	case "refilling":
		b.Refill, b.Period = 1, time.Second
	case "sliding":
		b.Sliding, b.Period = true, 2*time.Second
	default:
		b.Concurrent, b.PerPermit = true, true
	}
	policy.Pools = slices.Clone(policy.Pools)
	for i := range policy.Pools {
		p := &policy.Pools[i]
		p.Buckets = append(slices.Clone(p.Buckets), b)
		for j := range p.Buckets {
			p.Buckets[j].AllTenants = p.Buckets[j].AllTenants && p.Buckets[j].Key == b.Key && p.Buckets[j].Categories == ""
		}
	}
	return policy
}

// drawCrowd draws jobs and Acquires of several tenants, most of them for one value.
func drawCrowd(t *rapid.T, s *admission.State) (ops []admission.Op) {
	for i := range drawOne(t, "crowd", 1, 3, 6) {
		tenant, category := drawOne(t, "tenant", history.Tenants[:3]...), drawOne(t, "category", "x", "x", "y", "z")
		keys := admission.NewKeys(map[string]string{"user": drawOne(t, "user", "u", "u", "u", "w"), "ip": drawOne(t, "ip", "u", "w")})
		lock, cost := drawOne(t, "lock", "", "", "l"), drawOne[int64](t, "cost", 1, 1, 1, 2)
		if rapid.Bool().Draw(t, "acquires") {
			ops = append(ops, &admission.Acquire{
				Pool: history.Pools[0], Tenant: tenant, Category: category, Keys: keys, LockKey: lock, Cost: cost,
				MaxWait: drawOne(t, "max_wait", time.Minute, time.Minute, 2*time.Second, 0), TTL: drawOne(t, "ttl", time.Second, 3*time.Second),
			})
			continue
		}
		job := admission.JobSpec{Tenant: tenant, Key: fmt.Sprint("c", s.Index(), ".", i), Category: category, Keys: keys, LockKey: lock, Relative: true}
		if cost > 1 { // a lane with batches allows no cost
			job.Cost = cost
		}
		ops = append(ops, &admission.Schedule{Pool: history.Pools[0], Jobs: []admission.JobSpec{job}})
	}
	return ops
}
