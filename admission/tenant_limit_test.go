package admission

import (
	"fmt"
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// These tests cover the limits on tenants, and the part of each limit that is kept for the top
// lane.

// A tenant that comes and goes counts against new_tenants_per_second once, however short its
// permits are.
func TestReturningTenantIsNotNew(t *testing.T) {
	for what, use := range map[string]func(s *story, tenant string){
		"short permits": func(s *story, tenant string) { s.release(s.granted(tenant).Token) },
		"tokens only": func(s *story, tenant string) {
			d := s.acquire(&Acquire{Pool: "p", Tenant: tenant, Cost: 1, RateOnly: true})
			want(s, "granted", d.Shed == nil, true)
		},
	} {
		t.Run(what, func(t *testing.T) {
			s := tell(t, PoolPolicy{Limits: LimitsPolicy{NewTenantsPerSecond: 3}})
			for range 10 {
				for _, tenant := range []string{"a", "b", "c"} {
					use(s, tenant)
				}
				s.wait(time.Millisecond)
			}
			s.shed("d", Cardinality)
		})
	}
}

func TestJobsAreExemptFromTheRateOfNewTenants(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{NewTenantsPerSecond: 1}})
	want(t, "a job", s.status(in(0, "a", "k")).Status, Scheduled)
	s.granted("b")
	s.shed("c", Cardinality)
	want(t, "a job beyond the rate", s.status(in(0, "c", "k")).Status, Scheduled)
}

// A tenant that returns after evictableFor counts as new again.
func TestTenantReturningAfterEvictionIsNew(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{NewTenantsPerSecond: 1}})
	s.release(s.granted("a").Token)
	s.wait(evictableFor)
	s.release(s.granted("a").Token)
	s.wait(evictableFor + 1)
	s.granted("b")
	want(t, "retry after", s.shed("a", Cardinality).RetryAfter, time.Second)
}

// When a new tenant needs room, the tenant that has been evictable longest is evicted.
func TestOldestEvictableTenantIsEvicted(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{Tenants: 3}})
	known := func() (all string) {
		collection.Scan(s.pools.byName("p").named, func(t *tenant) bool {
			all += t.id
			return true
		})
		return all
	}
	for _, tenant := range []string{"b", "a", "c"} {
		s.release(s.granted(tenant).Token)
		s.wait(time.Second)
	}
	s.release(s.granted("b").Token)
	s.wait(time.Second)
	s.granted("d")
	want(t, "known", known(), "bcd")
	s.State = restored(t, s.State)
	s.granted("e")
	s.granted("b")
	want(t, "known", known(), "bde")
	s.shed("f", Cardinality)
}

// An evictable tenant needs room under limits.tenants to return, so it cannot use the top lane's
// tenth from a lower lane.
func TestEvictableTenantNeedsRoomToReturn(t *testing.T) {
	s := tell(t, PoolPolicy{
		Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, Categories: map[string]string{"otp": "high", "bulk": "low"},
		Limits: LimitsPolicy{Tenants: 10},
	})
	req := func(tenant, category string) Decision {
		return s.acquire(&Acquire{Pool: "p", Tenant: tenant, Category: category, Cost: 1})
	}
	s.release(req("back", "bulk").Permit.Token)
	s.wait(time.Second)
	for i := range 9 {
		want(t, "granted", req(fmt.Sprint(i), "bulk").Shed == nil, true)
	}
	shed := req("back", "bulk").Shed
	if shed == nil || shed.Reason != Cardinality || shed.Blocking[0].Used != 9 {
		t.Fatalf("in the lower lane: %+v", shed)
	}
	want(t, "reported for nothing", s.do(&ReportDemand{Pool: "p", Tenant: "back", Category: "bulk", Backlog: 1})[0].(*ReportResult).Err == nil, true)
	want(t, "depth", s.Shedding(s.t, s.w, SheddingQuery{Pool: "p"}).Lanes[1].Depth, 0)
	want(t, "in the top lane", req("back", "otp").Shed == nil, true)
	err := s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "new"})[0].(*PauseResult).Err
	want(t, "paused beyond the limit", err != nil && err.Reason == LimitReached, true)
}

// A tenant that gets a runtime override is no longer kept for evictableFor.
func TestOverrideEndsEvictableState(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.release(s.granted("a").Token)
	s.wait(time.Second)
	row := TenantPut{Tenant: TenantPolicy{ID: "a", Weight: 2}}
	s.do(&PutTenants{Pool: "p", Rows: []TenantPut{row}})
	check(t, s.State)
	s.wait(time.Second)
	want(t, "tenants", s.tenants.Len(), 0)
}

func TestSpentTokensKeepNoTenant(t *testing.T) {
	s := newBench(PoolPolicy{})
	s.apply(0, &Acquire{Pool: "p", Tenant: "passing", Cost: 1, RateOnly: true, Backlog: Absent})
	s.apply(evictableFor + time.Second)
	want(t, "tenants", s.tenants.Len(), 0)
}

func TestTermStartEvictsNoTenant(t *testing.T) {
	s := newBench(PoolPolicy{MaxActive: 1, PermitTTL: time.Hour})
	s.apply(0, &Acquire{Pool: "p", Tenant: "holder", Cost: 1, Backlog: Absent})
	got := s.apply(0, &Acquire{Pool: "p", Tenant: "passing", Cost: 1, MaxWait: time.Minute, Backlog: Absent})
	s.apply(0, Detach{got[0].(*AcquireResult).Decision.Waiter}, TermStart{Gap: time.Second})
	restored(t, s.State)
	s.apply(evictableFor + time.Second)
	want(t, "tenants", s.tenants.Len(), 1)
}

// A blocked bucket still refills, so it does not keep its tenant permanently.
func TestABlockedBucketKeepsNoTenant(t *testing.T) {
	pool := PoolPolicy{Buckets: []BucketPolicy{{Name: "b", Scope: ScopeTenant, Capacity: 5, Refill: 1, Period: time.Second}}}
	s := tell(t, pool)
	s.release(s.granted("passing").Token)
	pool.Overrides = []TenantPolicy{{ID: "passing", Buckets: map[string]BucketOverride{"b": {Blocked: true}}}}
	s.put(pool)
	s.wait(time.Second)
	want(t, "tenants", s.tenants.Len(), 0)
}

// A tenth of each limit that lanes use is kept for the top lane: a flood in the
// lower one is refused before the limit, and the top lane has the rest.
func TestTheTopLaneHasATenthOfEachLimit(t *testing.T) {
	lanes := []LanePolicy{{Name: "high"}, {Name: "low"}}
	categories := map[string]string{"h": "high", "l": "low"}
	named := []TenantPolicy{{ID: "a"}}
	acquire := func(change func(op *Acquire, n string)) func(s *story, lane, n string) Reason {
		return func(s *story, lane, n string) Reason {
			op := &Acquire{Pool: "p", Tenant: "a", Category: lane, Cost: 1}
			change(op, n)
			return shedOf(s.acquire(op))
		}
	}
	waits := acquire(func(op *Acquire, _ string) { op.MaxWait = time.Minute })
	for limit, c := range map[string]struct {
		policy PoolPolicy
		// ask requests one more item in a lane, and returns why it was refused.
		ask  func(s *story, lane, n string) Reason
		want Reason
	}{
		"entries":            {PoolPolicy{Limits: LimitsPolicy{Entries: 20, EntriesPerTenant: 100}}, planOne, QueueFull},
		"entries_per_tenant": {PoolPolicy{Limits: LimitsPolicy{EntriesPerTenant: 20}}, planOne, QueueFull},
		"tenants": {PoolPolicy{Limits: LimitsPolicy{Tenants: 20}}, acquire(func(op *Acquire, n string) { op.Tenant = "t" + n }),
			Cardinality},
		"new_tenants_per_second": {PoolPolicy{Limits: LimitsPolicy{NewTenantsPerSecond: 20}},
			acquire(func(op *Acquire, n string) { op.Tenant = "t" + n }), Cardinality},
		"request_ids": {PoolPolicy{Limits: LimitsPolicy{RequestIDs: 20}}, acquire(func(op *Acquire, n string) { op.RequestID = n }),
			Cardinality},
		"dedupe_keys": {PoolPolicy{Limits: LimitsPolicy{DedupeKeys: 20}}, acquire(func(op *Acquire, n string) { op.DedupeKey = n }),
			Cardinality},
		"waiting":            {PoolPolicy{MaxActive: 1, Limits: LimitsPolicy{Waiting: 20}}, waits, QueueFull},
		"waiting_per_tenant": {PoolPolicy{MaxActive: 1, Limits: LimitsPolicy{WaitingPerTenant: 20}}, waits, QueueFull},
	} {
		t.Run(limit, func(t *testing.T) {
			c.policy.Lanes, c.policy.Categories, c.policy.Overrides = lanes, categories, named
			s := tell(t, c.policy)
			if c.policy.MaxActive > 0 {
				s.granted("a")
			}
			taken := 0
			fill := func(lane string) {
				for ; ; taken++ {
					if why := c.ask(s, lane, fmt.Sprint(taken)); why != ReasonNone {
						want(t, "refused in "+lane, why, c.want)
						return
					}
				}
			}
			fill("l")
			want(t, "taken by the lower lane", taken, 18)
			fill("h")
			want(t, "taken by both", taken, 20)
			for _, use := range s.Limits(s.t, "p") {
				if use.Limit == limit {
					want(t, "reported as", use, LimitUse{limit, 20, 20})
				}
			}
		})
	}
}

func planOne(s *story, lane, n string) Reason {
	spec := in(time.Hour, "a", n)
	spec.Category = lane
	return s.plan(spec)[0].Reason
}

func shedOf(d Decision) Reason {
	if d.Shed == nil {
		return ReasonNone
	}
	return d.Shed.Reason
}

// A refusal reports the part of a limit that is kept for the top lane.
func TestRefusalReportsTopLaneReserve(t *testing.T) {
	s := tell(t, PoolPolicy{
		Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, MaxActive: 1,
		Limits: LimitsPolicy{Waiting: 10, WaitingPerTenant: 10, RequestIDs: 10, DedupeKeys: 10},
	})
	s.granted("a")
	for n := range 9 {
		s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, MaxWait: time.Minute, DedupeKey: fmt.Sprint(n)})
	}
	d := s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, MaxWait: time.Minute})
	want(t, "shed", fmt.Sprint(d.Shed.Blocking[1:]), fmt.Sprint([]Limit{
		{Name: "limits.waiting", Scope: ScopePool, Capacity: 10, Used: 9, Asked: 1, Reserve: 1, RetryAfter: Absent},
		{Name: "limits.waiting_per_tenant", Scope: ScopeTenant, Capacity: 10, Used: 9, Asked: 1, Reserve: 1, RetryAfter: Absent},
	}))
	d = s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, DedupeKey: "new"})
	want(t, "shed", fmt.Sprint(d.Shed.Blocking[1:]), fmt.Sprint([]Limit{
		{Name: "limits.dedupe_keys", Scope: ScopePool, Capacity: 10, Used: 9, Asked: 1, Reserve: 1, RetryAfter: Absent},
	}))
}

// A poll is limited as the highest lane that it covers.
func TestPollsOfTheTopLaneHaveTheTenth(t *testing.T) {
	s := tell(t, PoolPolicy{
		Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, Limits: LimitsPolicy{RequestIDs: 10},
	})
	for n := range 10 {
		s.plan(in(0, "a", fmt.Sprint(n)))
		lanes := []string{"low"}
		if n == 9 {
			refused := s.do(&NextDue{Pool: "p", MaxItems: 1, RequestID: "low", Lanes: lanes})[0].(*NextDueResult)
			want(t, "claims of the lower lane's", len(refused.Claims), 0)
			want(t, "why", refused.refused, Cardinality)
			lanes = nil
		}
		r := s.do(&NextDue{Pool: "p", MaxItems: 1, RequestID: fmt.Sprint(n), Lanes: lanes})[0].(*NextDueResult)
		want(t, "claims", len(r.Claims), 1)
	}
}

// peak tracks the highest count of any tenant as counts rise and fall.
func TestPeak(t *testing.T) {
	var p peak
	has := []int64{0, 0, 0}
	for _, step := range []struct {
		tenant int
		by     int64
		most   int64
	}{{0, 1, 1}, {1, 1, 1}, {1, 1, 2}, {0, 1, 2}, {1, -1, 2}, {0, -1, 1}, {2, 1, 1}, {0, -1, 1}, {1, -1, 1}, {2, -1, 0}} {
		was := has[step.tenant]
		has[step.tenant] += step.by
		p.move(was, has[step.tenant])
		want(t, fmt.Sprint("most of ", has), p.most, step.most)
	}
	want(t, "counts kept", len(p.tenants), 0)
}

func TestATenantIsForgottenOnceItsWindowHasAnEnd(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "hourly", Scope: ScopeTenant, Capacity: 5, Calendar: everyHour}}})
	s.release(s.granted("a").Token) // no log entry has carried a boundary yet
	for range 4 {
		s.nextHour(time.Hour)
	}
	want(t, "tenants", s.pool().tenants.Len(), 0)
}

// A full table accepts a tenth more from holders below an equal share. The values of all Takes count as one holder.
func TestATakeOfSeveralKeysKeepsToAnEqualShare(t *testing.T) {
	s := tell(t, PoolPolicy{
		Buckets: []BucketPolicy{{Name: "user", Scope: ScopeKey, Key: "user", Capacity: 1, Refill: 1, Period: time.Hour}}, Limits: LimitsPolicy{Keys: 100},
	})
	for i := range 100 { // with 19 tenants and the Takes, an equal share is 5
		s.acquire(&Acquire{Pool: "p", Tenant: fmt.Sprint(i % 19), Cost: 1, RateOnly: true, Keys: NewKeys(map[string]string{"user": fmt.Sprint(i)})})
	}
	refused := func(newKeys int) bool {
		op := &Take{Pool: "p"}
		for i := range newKeys {
			op.Parts = append(op.Parts, TakePart{Buckets: []string{"user"}, Key: fmt.Sprint(newKeys, "/", i), Tokens: 1})
		}
		return s.do(op)[0].(*TakeResult).Refused
	}
	want(t, "a Take of 6 new keys is refused", refused(6), true)
	want(t, "a Take of 5 new keys is refused", refused(5), false)
}
