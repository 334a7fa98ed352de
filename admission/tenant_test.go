package admission

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	testmark "github.com/admitd/admit/internal/dev/mark"
)

// These tests cover when tenants are kept and evicted, and UpdateTenant.

// Tenants that came once leave nothing behind: no row, no index, no count.
func TestOneOffTenantsLeaveNothing(t *testing.T) {
	testmark.Slow(t, "creates thousands of tenants")
	const tenants, batch = 100_000, 1000
	s := tell(t, PoolPolicy{
		Buckets: []BucketPolicy{{Name: "b", Scope: ScopeTenant, Capacity: 2, Refill: 1, Period: time.Second}},
		Limits:  LimitsPolicy{NewTenantsPerSecond: tenants},
	})
	s.quick = true
	for from := 0; from < tenants; from += batch {
		var acquires []Op
		for i := range batch {
			acquires = append(acquires, &Acquire{Pool: "p", Tenant: fmt.Sprint("t", from+i), Cost: 1, TTL: time.Second})
		}
		for _, r := range s.do(acquires...) {
			if shed := r.(*AcquireResult).Decision.Shed; shed != nil {
				t.Fatalf("shed %s", shed.Reason)
			}
		}
	}
	want(t, "tenants known", s.tenants.Len(), tenants)
	p := s.pools.byName("p")
	s.wait(time.Second)
	for range tenants/min(MaxExpiries, forgetLimit) + 1 {
		s.wait(200 * time.Millisecond)
	}
	want(t, "unconfigured tenants once all are idle", p.unconfigured, 0)
	s.wait(evictableFor)
	want(t, "tenants known when some are forgotten", s.tenants.Len(), tenants-forgetLimit)
	for range tenants/forgetLimit - 1 {
		s.wait(0)
	}
	for what, n := range map[string]int{
		"tenants": s.tenants.Len(), "flows": s.fair.flows.Len(), "permits": s.permits.live.Len(),
		"tenants by name": p.tenants.Len(), "unconfigured tenants": int(p.unconfigured), "idle": p.idle.Len(), "evictable": p.evictable.Len(), "expiries": p.expiries.Len(),
	} {
		want(t, what, n, 0)
	}
	check(t, s.State)
}

// A tenant is kept as long as its state differs from a new tenant's.
func TestTenantsAreKeptForAReason(t *testing.T) {
	policy := PoolPolicy{
		Buckets: []BucketPolicy{
			{Name: "slow", Scope: ScopeTenant, Capacity: 2, Refill: 1, Period: time.Hour},
			{Name: "once", Scope: ScopeTenant, Capacity: 9, OneShot: true},
		},
		Overrides: []TenantPolicy{{ID: "free", Buckets: map[string]BucketOverride{"once": {Capacity: 9}}}},
	}
	known := func(s *story, tenant string) bool { return s.pools.byName("p").tenants.Get(tenant) != nil }
	t.Run("a used one_shot bucket is for ever", func(t *testing.T) {
		s := tell(t, policy)
		s.release(s.granted("a").Token)
		s.wait(1000 * time.Hour)
		want(t, "known", known(s, "a"), true)
		want(t, "level", s.Tenant(s.t, "p", "a").Levels[1].Level, 8)
	})
	policy.Buckets = policy.Buckets[:1]
	policy.Overrides = nil
	t.Run("a bucket that is not full yet", func(t *testing.T) {
		s := tell(t, policy)
		s.release(s.granted("a").Token)
		s.wait(time.Hour + evictableFor - 1)
		want(t, "known before it is full for long", known(s, "a"), true)
		s.wait(1)
		want(t, "known when it is", known(s, "a"), false)
	})
	t.Run("a pause", func(t *testing.T) {
		s := tell(t, policy)
		s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "a"})
		s.wait(1000 * time.Hour)
		s.shed("a", Paused)
		s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "a", Resume: true})
		s.wait(evictableFor + 1)
		want(t, "known after resume", known(s, "a"), false)
	})
	t.Run("a dead entry", func(t *testing.T) {
		s := tell(t, policy)
		s.plan(in(0, "a", "k"))
		s.release(s.poll(1)[0].Permit.Token, with(OutcomeDead))
		s.wait(1000 * time.Hour)
		want(t, "known", known(s, "a"), true)
		s.do(Unschedule{Pool: "p", Tenant: "a", Key: "k"})
		s.wait(evictableFor + 1)
		want(t, "known once it is removed", known(s, "a"), false)
	})
}

// At limits.tenants, idle tenants make room for new ones, also in a decision without a log entry.
func TestIdleTenantsMakeRoomForNewOnes(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{Tenants: 1}})
	s.release(s.granted("a").Token)
	if shed := s.shed("b", Cardinality); shed.RetryAfter != Absent {
		t.Errorf("retry after %s, want none", shed.RetryAfter)
	}
	req := &Acquire{Pool: "p", Tenant: "b", Cost: 1}
	if d := s.Decide(s.t.Add(time.Hour), req).Decision; d.Shed != nil {
		t.Errorf("decided an hour later: shed %s; nobody would ever log an entry that forgets a", d.Shed.Reason)
	}
	s.wait(time.Hour)
	s.granted("b")
}

// A tenant that will be evicted before its tokens refill gets no retry_after if limits.tenants
// would then have no room for it.
func TestNoRetryAfterIfEvictedFromFullPool(t *testing.T) {
	policy := PoolPolicy{Buckets: perSecond(ScopePool, 1), Limits: LimitsPolicy{Tenants: 3}}
	s := tell(t, policy)
	for _, tenant := range []string{"a", "b"} {
		s.granted(tenant)
		s.wait(time.Second)
	}
	s.release(s.granted("c").Token)
	want(t, "comes back in time", s.shed("c", PoolRate).RetryAfter, time.Second)
	policy.Limits.Tenants = 2
	s.put(policy)
	want(t, "comes back too late", s.shed("c", PoolRate).RetryAfter, Absent)
	s.wait(time.Second)
	s.shed("c", Cardinality)
}

// For a tenant that will be evicted before its tokens refill, retry_after allows for
// new_tenants_per_second.
func TestRetryAfterAllowsForNewTenantRate(t *testing.T) {
	s := tell(t, PoolPolicy{
		Buckets: []BucketPolicy{{Name: "b", Scope: ScopePool, Capacity: 1, Refill: 10, Period: 6 * time.Second}},
		Limits:  LimitsPolicy{NewTenantsPerSecond: 1},
	})
	s.release(s.granted("a").Token)
	s.wait(evictableFor - time.Second/2)
	s.granted("b")
	want(t, "retry after", s.shed("a", PoolRate).RetryAfter, time.Second)
	s.wait(999 * time.Millisecond)
	s.shed("a", Cardinality)
	s.wait(time.Millisecond)
	s.granted("a")
}

// After any history, what GetTenant shows changes in the named settings and no others,
// and not at all if the update is rejected.
func TestUpdateChangesOnlyWhatItNames(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := begin(t, NewTally(), policies.Draw(t, "policy"))
		for range 10 {
			h.Apply(h.next(t, 6))
			put := h.drawPut(t)
			patch := put.Rows[0].Tenant
			patch.Plan = "" // a plan names every setting
			before, errBefore := h.TenantStatus(h.t, put.Pool, patch.ID)
			update := &UpdateTenant{Pool: put.Pool, Tenant: patch}
			res := h.Apply(Entry{Index: h.index + 1, T: h.t, W: h.w, Ops: []Op{update}})[0].(*PutTenantsResult)
			check(t, h.State)
			after, errAfter := h.TenantStatus(h.t, put.Pool, patch.ID)
			if errBefore != nil || errAfter != nil {
				want(t, "update of a refused tenant is rejected", res.Err != nil, true)
				continue
			}
			if res.Err != nil {
				patch = TenantPolicy{}
			}
			was, is := before.Share, after.Share
			want(t, "paused", after.Paused, before.Paused)
			want(t, "weight", is.Weight, cmp.Or(patch.Weight, was.Weight))
			want(t, "preferred_active", *is.PreferredActive, *cmp.Or(patch.PreferredActive, was.PreferredActive))
			want(t, "max_active", is.MaxActive, cmp.Or(patch.MaxActive, was.MaxActive))
			want(t, "lane", is.Lane, cmp.Or(patch.Lane, was.Lane))
			for _, l := range h.pools.byName(put.Pool).lanes {
				want(t, "cap of lane "+l.name, is.LaneMaxActive[l.name], cmp.Or(patch.LaneMaxActive[l.name], was.LaneMaxActive[l.name]))
			}
			for name, b := range is.Buckets {
				switch given, named := patch.Buckets[name]; {
				case !named:
					want(t, "bucket "+name, b, was.Buckets[name])
				case given.Blocked:
					want(t, "bucket "+name+" is blocked", b.Blocked, true)
				case !was.Buckets[name].Blocked:
					old := was.Buckets[name]
					want(t, "bucket "+name, b, BucketOverride{
						Capacity: cmp.Or(given.Capacity, old.Capacity), Refill: cmp.Or(given.Refill, old.Refill), Period: cmp.Or(given.Period, old.Period),
					})
				}
			}
		}
	})
}

func TestConcurrentUpdatesBothApply(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.do(
		&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "a", Weight: 3}},
		&UpdateTenant{Pool: "p", Tenant: TenantPolicy{ID: "a", MaxActive: 7}},
	)
	got, _ := s.TenantStatus(s.t, "p", "a")
	want(t, "weight", got.Share.Weight, 3)
	want(t, "max_active", got.Share.MaxActive, 7)
}
