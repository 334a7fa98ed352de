package admission

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const hostGap = 100 * time.Millisecond

func hostBucket(capacity int64) BucketPolicy {
	return BucketPolicy{Name: "host", Scope: ScopeKey, Key: "host", AllTenants: true, Capacity: capacity, Refill: 1, Period: hostGap}
}

func onHost(host string) Keys { return NewKeys(map[string]string{"host": host}) }

func (s *story) fetch(tenant, host string, wait time.Duration) Decision {
	s.Helper()
	return s.acquire(&Acquire{Pool: "p", Tenant: tenant, Cost: 1, Keys: onHost(host), MaxWait: wait, RateOnly: true})
}

func (s *story) planPages(tenant, host string, n int) {
	s.Helper()
	var jobs []JobSpec
	for i := range n {
		jobs = append(jobs, JobSpec{Tenant: tenant, Key: fmt.Sprint(host, "/", i), Relative: true, Keys: onHost(host)})
	}
	s.plan(jobs...)
}

// crawl polls once for each token, and returns the tenants of the claims in order.
func (s *story) crawl(tokens int) string {
	s.Helper()
	var got []string
	for range tokens {
		s.wait(hostGap)
		for _, c := range s.poll(10) {
			got = append(got, c.Permit.Tenant)
			s.release(c.Permit.Token)
		}
	}
	return strings.Join(got, "")
}

func TestTenantsShareAValuesTokens(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}})
	want(t, "the first tenant is granted", s.fetch("a", "x", 0).Shed == nil, true)
	shed := s.fetch("b", "x", 0).Shed
	if shed == nil || shed.Reason != KeyRate || shed.RetryAfter != hostGap {
		t.Fatalf("the second tenant got %+v, want KEY_RATE for %s", shed, hostGap)
	}
	want(t, "another value is granted", s.fetch("b", "y", 0).Shed == nil, true)
}

func TestAValuesLineSurvivesARestore(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}, Overrides: []TenantPolicy{{ID: "c", Weight: 2}}})
	for _, tenant := range []string{"a", "b", "c"} {
		s.planPages(tenant, "x", 30)
	}
	s.crawl(6)
	twin := &story{T: t, State: restored(t, s.State)}
	got := s.crawl(16)
	want(t, "the restored order", twin.crawl(16), got)
	for tenant, n := range map[string]int{"a": 4, "b": 4, "c": 8} {
		want(t, "claims of "+tenant+" in "+got, strings.Count(got, tenant), n)
	}
}

func TestAValueCountsForTheTenantThatAddedIt(t *testing.T) {
	slow := hostBucket(1)
	slow.Period = time.Hour
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{slow}, Limits: LimitsPolicy{Keys: 100}})
	refused := 0
	for i := range 150 {
		if s.fetch("greedy", fmt.Sprint("g", i), 0).Shed != nil {
			refused++
		}
	}
	want(t, "the greedy tenant fills the table", refused >= 50, true)
	s.State = restored(t, s.State)
	want(t, "the greedy tenant is still refused", s.fetch("greedy", "new", 0).Shed != nil, true)
	want(t, "another tenant adds a value", s.fetch("quiet", "new", 0).Shed == nil, true)

	want(t, "deletion", s.do(&DeleteTenant{Pool: "p", Tenant: "quiet"})[0].(*DeleteTenantResult).Err, nil)
	for i := 0; i < 10 && s.stepsPending(); i++ {
		s.wait(time.Second)
	}
	want(t, "rows of the deleted tenant", s.pools.byName("p").buckets.KeyValuesOf("quiet"), 0)
	want(t, "its usage stays", s.fetch("third", "new", 0).Shed.Reason, KeyRate)
}

func TestExplainNamesTheTenantsAheadOnAValue(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}})
	s.fetch("a", "x", 0)
	s.fetch("b", "x", time.Minute)
	s.planPages("c", "x", 2)
	s.planPages("d", "x", 1)
	s.poll(1)
	e, err := s.Explain(s.t, s.w, &ExplainQuery{Request: Acquire{Pool: "p", Tenant: "d"}, Key: "x/0"})
	if err != nil || e.Shed == nil || e.Reserved == nil {
		t.Fatalf("explanation %+v, error %v", e, err)
	}
	want(t, "limit", e.Shed.Blocking[0].Name, "host")
	want(t, "work ahead", e.Reserved.Tenant, "b")
	want(t, "tenants ahead", fmt.Sprint(e.Line.Waiting, e.Line.Due, e.Line.First[0].Tenant, " ", e.Line.First[1].Tenant), "0 2b c")
}

func TestExplainCountsTheJobsAheadInAParkedQueue(t *testing.T) {
	for _, allTenants := range []bool{true, false} {
		b := hostBucket(1)
		b.AllTenants = allTenants
		s := tell(t, PoolPolicy{Buckets: []BucketPolicy{b}})
		s.planPages("a", "x", 5)
		s.poll(9)
		e := s.explain(ExplainQuery{Request: Acquire{Pool: "p", Tenant: "a"}, Key: "x/4"})
		want(t, "jobs ahead", e.Job.Ahead, 3)
	}
}

// Locks, routes and groups split the jobs that wait for one value into many queues.
func TestExplainCountsTheOtherQueuesThatWaitForAValue(t *testing.T) {
	for name, split := range map[string]func(*JobSpec){
		"locks":  func(j *JobSpec) { j.LockKey = j.Key },
		"routes": func(j *JobSpec) { j.Route = j.Key },
		"groups": func(j *JobSpec) { j.Group = j.Key },
	} {
		for _, allTenants := range []bool{true, false} {
			b := hostBucket(1)
			b.AllTenants = allTenants
			s := tell(t, PoolPolicy{Buckets: []BucketPolicy{b}})
			for _, host := range []string{"y", "x"} {
				for i := range 5 {
					j := JobSpec{Tenant: "a", Key: fmt.Sprint(host, i), Relative: true, Keys: onHost(host)}
					split(&j)
					s.plan(j)
				}
			}
			s.poll(9)
			e := s.explain(ExplainQuery{Request: Acquire{Pool: "p", Tenant: "a"}, Key: "x4"})
			want(t, "jobs ahead with "+name, e.Job.Ahead, 3)
		}
	}
}

// The lock is held whenever a token comes, and another user takes each token at once.
func TestWorkThatNeedsALockAndABusyKeyRuns(t *testing.T) {
	for _, allTenants := range []bool{true, false} {
		for _, asJob := range []bool{true, false} {
			t.Run(fmt.Sprintf("all_tenants=%t,job=%t", allTenants, asJob), func(t *testing.T) {
				b := hostBucket(1)
				b.AllTenants = allTenants
				s := tell(t, PoolPolicy{Buckets: []BucketPolicy{b}})
				rival := map[bool]string{true: "rival", false: "a"}[allTenants]
				lockOnly := &Acquire{Pool: "p", Tenant: "a", Cost: 1, LockKey: "l", Keys: onHost("free"), MaxWait: time.Minute}
				locker := func(i int) Decision {
					lockOnly.Keys = onHost(fmt.Sprint("free", i))
					return s.acquire(lockOnly)
				}
				for range 100 {
					s.fetch(rival, "x", time.Minute)
					if !allTenants { // a tenant's own key serves by arrival, so its backlog must come later
						break
					}
				}
				held := locker(0).Permit.Token
				var waiter WaiterKey
				if asJob {
					s.plan(JobSpec{Tenant: "a", Key: "both", Relative: true, Keys: onHost("x"), LockKey: "l"})
				} else {
					waiter = s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, LockKey: "l", Keys: onHost("x"), MaxWait: time.Minute}).Waiter
				}
				ran := func() bool {
					if asJob {
						return slices.Contains(keys(s.poll(1)), "both")
					}
					return s.waiters.get(waiter) == nil
				}
				for i := 1; i <= 5; i++ {
					if ran() {
						return
					}
					s.wait(hostGap / 2)
					s.release(held)
					if ran() {
						return
					}
					held = locker(i).Permit.Token
					s.wait(hostGap / 2)
					if ran() {
						return
					}
					s.fetch(rival, "x", 0)
				}
				t.Error("it did not run within five tokens")
			})
		}
	}
}

func TestACappedTenantGetsItsTurnsOnAValue(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}, Overrides: []TenantPolicy{{ID: "a", MaxActive: 1}}})
	s.planPages("a", "x", 30)
	s.planPages("b", "x", 60)
	for i := range 60 {
		s.planPages("a", fmt.Sprint("idle", i), 1)
	}
	var running []Claim
	got := map[string]int{}
	claim := func() {
		for _, c := range s.poll(10) {
			if strings.HasPrefix(c.Key, "x/") {
				got[c.Permit.Tenant]++
			}
			running = append(running, c)
		}
	}
	for range 30 { // slots are freed only between two tokens
		claim()
		s.wait(hostGap / 2)
		for _, c := range running {
			s.release(c.Permit.Token)
		}
		running = nil
		claim()
		s.wait(hostGap / 2)
	}
	want(t, "tokens used", got["a"]+got["b"], 30)
	want(t, fmt.Sprintf("the capped tenant has a third or more of %v", got), got["a"] >= 10, true)
}

func TestALineDrainsWhenItsBucketIsRemoved(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}})
	s.planPages("a", "x", 3)
	s.planPages("b", "x", 3)
	want(t, "claims with the bucket", len(s.poll(10)), 1)
	s.put(PoolPolicy{})
	want(t, "claims without it", len(s.poll(10)), 5)
	want(t, "lines", len(s.pools.byName("p").values.byValue), 0)
}

func TestALogEntryParksOnlySomeOfAValuesTenants(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}})
	s.quick = true
	for i := range 2*parkLimit + 100 {
		s.planPages(fmt.Sprint("t", i), "x", 1)
	}
	s.planPages("last", "y", 1)
	p := s.pools.byName("p")
	for _, claims := range []string{"[x/0]", "[]", "[y/0]"} {
		queued := p.lanes[0].positions[borrowing] + p.lanes[0].positions[entitled]
		want(t, "claims", fmt.Sprint(keys(s.poll(10))), claims)
		left := queued - p.lanes[0].positions[borrowing] - p.lanes[0].positions[entitled]
		want(t, fmt.Sprint("flows that left the fair queue, ", left, ", are within the limit"), left <= parkLimit+2, true)
	}
}

// BenchmarkBusyValue claims and releases one job of a value that many tenants wait for.
func BenchmarkBusyValue(b *testing.B) {
	for _, tenants := range []int{60, 30_000} {
		s := &story{T: &testing.T{}, State: NewAt(LatestLevel()), quick: true}
		s.put(PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}})
		for i := range tenants {
			s.planPages(fmt.Sprint("t", i), "x", 2)
		}
		s.crawl(20)
		b.Run(fmt.Sprint("tenants=", tenants), func(b *testing.B) {
			for b.Loop() {
				s.wait(hostGap)
				c := s.poll(1)[0]
				s.release(c.Permit.Token)
				s.plan(JobSpec{Tenant: c.Permit.Tenant, Key: c.Key, Relative: true, Keys: onHost("x")})
			}
		})
	}
}

func TestAWaiterWhoseLockIsBusyDoesNotHoldUpItsValue(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}})
	locked := &Acquire{Pool: "p", Tenant: "a", Cost: 1, LockKey: "l", Keys: onHost("x"), MaxWait: time.Minute}
	s.acquire(locked)
	s.acquire(locked)
	behind := s.fetch("b", "x", time.Minute).Waiter
	s.wait(hostGap)
	want(t, "the other tenant still waits", s.waiters.get(behind) != nil, false)
}

func TestASharedValueBacksOffNoLongerThanAPoolBucket(t *testing.T) {
	b := hostBucket(100)
	b.Period = time.Hour
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{b}})
	for range 8 {
		d := s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, Keys: onHost("x")})
		s.release(d.Permit.Token, with(OutcomeThrottled), func(r *Release) { r.Bucket = "host" })
		pause := s.fetch("b", "x", 0).Shed.RetryAfter
		want(t, fmt.Sprint("a pause of ", pause, " is short"), pause <= longestSharedBackoff, true)
		s.wait(pause)
	}
}

// Two waiters of a tenant have a ticket each, in two tracks, when an edit joins those.
func TestWaitersThatChangeTrackGiveUpTheirTickets(t *testing.T) {
	policy := PoolPolicy{
		MaxActive: 1, Lanes: []LanePolicy{{Name: "l"}}, Categories: map[string]string{"x": "l", "y": "l"},
		Buckets: []BucketPolicy{hostBucket(2), {Name: "of-x", Scope: ScopePool, Capacity: 9, Refill: 9, Period: time.Second, Categories: NewNames([]string{"x"})}},
	}
	s := tell(t, policy)
	running := s.acquire(&Acquire{Pool: "p", Tenant: "b", Category: "y", Cost: 2, Keys: onHost("h")}).Permit
	for _, category := range []string{"x", "y"} {
		s.acquire(&Acquire{Pool: "p", Tenant: "a", Category: category, Cost: 1, Keys: onHost("h"), MaxWait: time.Minute, TTL: time.Second})
	}
	s.wait(2 * hostGap)
	want(t, "tickets", s.pool().values.holds.Len(), 2)
	policy.Buckets = policy.Buckets[:1]
	s.put(policy)
	s.release(running.Token)
	s.wait(2 * time.Second)
	want(t, "waiters left", s.pool().waiting, 0)
}

// lineUp takes the only token of host "x", and puts ten jobs of each tenant into the host's line, in this order.
func (s *story) lineUp(tenants ...string) {
	s.Helper()
	s.fetch("earlier", "x", 0)
	for _, tenant := range tenants {
		s.planPages(tenant, "x", 10)
		s.claims("")
	}
}

// crawlFor polls once as a worker of one tenant, and returns the number of claims.
func (s *story) crawlFor(tenant string) int {
	s.Helper()
	claims := s.do(&NextDue{Pool: "p", Tenant: tenant, MaxItems: 10})[0].(*NextDueResult).Claims
	for _, c := range claims {
		s.release(c.Permit.Token)
	}
	return len(claims)
}

// A paused tenant's ticket holds no tokens, so the tenant pays for its turn only when it uses the ticket.
func TestATicketWithoutAHoldCostsATurnAtTheGrant(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{hostBucket(1)}})
	s.lineUp("a", "b")
	s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "a"})
	s.wait(hostGap)
	want(t, "claims during the pause", s.crawlFor("a"), 0)
	s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "a", Resume: true})
	s.wait(hostGap)
	want(t, "claims after the pause", s.crawlFor("a"), 1)
	want(t, "the next turns", s.crawl(4), "baba")
}

// While the only slot is taken, a, b and c get a ticket for the same token, one after the other. Then b takes the token.
// So a has had its turn, but c never had a chance.
func TestOnlyALaterTicketGetsItsTurnBack(t *testing.T) {
	s := tell(t, PoolPolicy{MaxActive: 1, Buckets: []BucketPolicy{hostBucket(1)}})
	s.lineUp("a", "b", "c")
	running := s.acquire(&Acquire{Pool: "p", Tenant: "d", Cost: 1, Keys: onHost("y")}).Permit
	for range 3 {
		s.wait(hostGap)
		want(t, "claims without a slot", s.crawlFor("b"), 0)
	}
	s.release(running.Token)
	want(t, "claims with a slot", s.crawlFor("b"), 1)
	want(t, "the next turns", s.crawl(3), "cab")
}

func TestMissedWorkKeepsNoSlotWhileAHigherLaneWaitsForItsValue(t *testing.T) {
	s := tell(t, PoolPolicy{
		Lanes: []LanePolicy{{Name: "urgent"}, {Name: "bulk"}}, Categories: map[string]string{"urgent": "urgent"},
		Buckets: []BucketPolicy{hostBucket(1)}, Overrides: []TenantPolicy{{ID: "a", MaxActive: 1}},
	})
	on := func(host string, wait time.Duration) Decision {
		return s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 1, Keys: onHost(host), MaxWait: wait})
	}
	s.fetch("b", "x", 0)
	on("x", time.Minute)
	s.fetch("b", "x", time.Minute)
	running := on("y", 0).Permit
	s.wait(hostGap) // a is at its cap, so b takes the token
	s.release(running.Token)
	want(t, "later work is shed while the slot is kept", on("z", 0).Shed != nil, true)
	s.acquire(&Acquire{Pool: "p", Tenant: "b", Category: "urgent", Cost: 1, Keys: onHost("x"), MaxWait: time.Minute})
	want(t, "the shed once urgent work waits for the value", on("z", 0).Shed, nil)
}
