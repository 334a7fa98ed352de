package admission

import (
	"cmp"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A one_shot bucket offers its current capacity less all that was ever spent, whatever
// capacities the policy and the tenant's override had in between.
func TestOneShotUsageIsNeverForgiven(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := BucketPolicy{Name: "b", Scope: one(t, "scope", ScopePool, ScopeTenant), Capacity: 40, OneShot: true}
		l, override := newLedger(t, b), int64(0)
		actions := l.actions(func() int64 {
			left := cmp.Or(override, b.Capacity)
			for _, booked := range l.bookings {
				left -= booked.cost
			}
			return left
		})
		actions["change the policy"] = func(t *rapid.T) {
			if odds(t, "block first", 3) {
				l.do(ApplyPolicy{Policy: oneBucket(BucketPolicy{Name: "b", Scope: b.Scope, Blocked: true}), ExpectedRevision: AnyRevision})
			}
			b.Capacity = one[int64](t, "capacity", 3, 40, 80)
			l.do(ApplyPolicy{Policy: oneBucket(b), ExpectedRevision: AnyRevision})
		}
		if b.Scope == ScopeTenant {
			actions["change the override"] = func(t *rapid.T) {
				put := TenantPut{Tenant: TenantPolicy{ID: "a"}, Remove: true}
				if override = one[int64](t, "override", 0, 3, 60); override > 0 {
					put.Remove, put.Tenant.Buckets = false, map[string]BucketOverride{"b": {Capacity: override}}
				}
				l.do(&PutTenants{Pool: "p", Rows: []TenantPut{put}})
			}
		}
		t.Repeat(actions)
	})
}

// checkServable is the law that nobody is left waiting with a request that would be
// refused as EXHAUSTED if it arrived now.
func (h *history) checkServable(waiting *Acquire, key WaiterKey) {
	again := &Acquire{Pool: waiting.Pool, Tenant: waiting.Tenant, Category: waiting.Category, Cost: waiting.Cost}
	shed := h.Decide(h.t, again).Decision.Shed
	// A new policy may map the category to a lane that has to leave more tokens.
	if shed != nil && shed.Reason == Exhausted && shed.Lane == h.waiters.get(key).flow.lane.name {
		h.Errorf("%+v still waits, but a new request gets %+v", waiting, shed)
	}
}

// Random policies rarely have a queue at a one_shot bucket, so this one starts with it.
func TestOneShotWaitersCanBeServed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		policy := oneBucket(BucketPolicy{Name: "b", Scope: one(t, "scope", ScopePool, ScopeTenant), Capacity: 20, OneShot: true})
		policy.Pools[0].MaxActive = 1
		l := &ledger{history: begin(t, NewTally(), policy, answers{}, waits{})}
		t.Repeat(map[string]func(*rapid.T){
			"acquire": func(t *rapid.T) {
				l.book(&Acquire{Pool: "p", Tenant: one(t, "tenant", "a", "b"), Cost: one[int64](t, "cost", 1, 7, 12), MaxWait: time.Minute})
			},
			"take": func(*rapid.T) {
				l.book(&Take{Pool: "p", Parts: []TakePart{{Tenant: "a", Buckets: []string{"b"}, Tokens: 2}}})
			},
			"release": func(t *rapid.T) {
				if len(l.open) == 0 {
					t.Skip()
				}
				l.book(&Release{Token: l.open[0].token, Outcome: OutcomeDone, ActualCost: one[int64](t, "actual cost", 0, 9), RetryAfter: Absent})
				l.open = l.open[1:]
			},
			"upgrade": func(*rapid.T) { l.book(Upgrade{Level: Level2}) },
			"restart": func(t *rapid.T) { l.State = restored(t, l.State) },
		})
	})
}
