package admission

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func (s *story) logIns(tenant string) func(string) bool {
	return s.acquires(tenant, func(op *Acquire, id string) { withNewKey(op, id); op.RateOnly = true })
}

// The producer refills the backlog, a tenth of the jobs fail nine times, and each run takes a permit with a new key.
func TestAFullBacklogDrains(t *testing.T) {
	s := tellWithBudget(t)
	for s.held("acme") < testBudget/8 { // more than any tenant may have in each table
		s.acquires("acme", func(op *Acquire, id string) { withNewKey(op, id); op.RateOnly = true })(fmt.Sprint(s.index))
	}
	s.untilRefused(s.schedules("acme", "")) // in the lane of its handlers' Acquires
	s.untilRefused(s.schedules("globex", "code"))
	s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "globex"})
	for s.pools.list[0].tenant("acme").jobs > 0 {
		s.wait(2 * time.Millisecond)
		claims := s.do(&NextDue{Pool: "p", MaxItems: 1000, WorkerID: strings.Repeat("w", 100)})[0].(*NextDueResult).Claims
		if len(claims) == 0 {
			t.Fatalf("nothing was claimed: %+v", s.Memory())
		}
		for _, c := range claims {
			op := &Acquire{Pool: "p", Tenant: "acme", Cost: 1}
			withNewKey(op, c.Key)
			d := s.acquire(op)
			for tries := 0; d.Shed != nil; tries++ {
				if len(claims) > 1 || tries == 15 { // the last running job waits for keys to expire, which takes ten hours
					t.Fatalf("the permit of one of %d handlers was shed: %+v", len(claims), d.Shed)
				}
				s.wait(50 * time.Minute)
				s.do(&Renew{Tokens: []Token{c.Permit.Token}})
				d = s.acquire(op)
			}
			s.release(d.Permit.Token)
			s.release(c.Permit.Token, func(r *Release) {
				if c.Attempt < 10 && strings.HasSuffix(c.Key, "0") {
					r.Outcome, r.FailureCode = OutcomeFailed, "http.503"
				}
			})
		}
		if use := s.Memory(); use.Used > testBudget+testBudget/reserveDivisor/2 {
			t.Fatalf("the backlog grew: %+v", use)
		}
	}
	s.wantWithinReserve()
}

func TestClaimsAreBoundedAndHoldUpNobody(t *testing.T) {
	s := tellWithBudget(t)
	s.untilRefused(s.schedules("acme", "code"))
	claims := s.poll(1000)
	if len(claims) < 200 || len(claims) > 400 || len(s.poll(1000)) > 0 {
		t.Fatalf("%d claims, or more later: %+v", len(claims), s.Memory())
	}
	why, _ := s.Explain(s.t, s.w, &ExplainQuery{Request: Acquire{Pool: "p", Tenant: "acme"}, Lane: "urgent"})
	if why.Shed == nil || why.Shed.Reason != TenantCap || why.Shed.Blocking[0].Name != memoryLimitName {
		t.Errorf("explanation: %+v", why.Shed)
	}
	s.wantServed("globex")
	want(s, "the other tenant's claims", len(s.poll(1000)), 1)
	s.State = restored(t, s.State)
	want(s, "claims after a restore", len(s.poll(1000)), 0)
	for _, c := range claims[:10] {
		s.release(c.Permit.Token)
	}
	if n := len(s.poll(1000)); n < 5 || n > 10 { // the other tenant has taken some room
		t.Errorf("%d claims after ten releases", n)
	}
	s.wantWithinReserve()
}

func TestHandlersOfALargeBacklogGetTheirPermits(t *testing.T) {
	for _, c := range []struct {
		name       string
		acceptedAt int64
		keysPerJob int
	}{
		{"handlers leave more than their jobs took", testBudget, 3},
		{"a backlog above the tenant's share", testBudget * 3 / 2, 1},
		{"a backlog above the budget", testBudget * 3, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := tellWithBudget(t)
			s.do(SetMemoryBudget{c.acceptedAt})
			s.untilRefused(s.schedules("acme", "")) // in the lane of its handlers' Acquires
			s.do(SetMemoryBudget{testBudget})
			s.State = restored(t, s.State)
			for s.JobCount() > 0 {
				claims := s.poll(20)
				if len(claims) == 0 {
					t.Fatalf("%d jobs stay: %+v", s.JobCount(), s.Memory())
				}
				for _, claim := range claims {
					for i := range c.keysPerJob {
						for tries := 0; !s.logIns("acme")(fmt.Sprint(claim.Key, i)); tries++ {
							if len(claims) > 1 || tries == 10 { // the last running job waits for keys to expire
								t.Fatalf("one of %d handlers was refused with %d jobs left: %+v", len(claims), s.JobCount(), s.Memory())
							}
							s.wait(10 * time.Minute)
							s.do(&Renew{Tokens: []Token{claim.Permit.Token}})
						}
					}
					s.release(claim.Permit.Token)
				}
			}
			s.wantWithinReserve()
		})
	}
}

// The tenant's API users keep its memory full, and its jobs need none.
func TestJobsRunOneAtATimeWhenTheirTenantIsFull(t *testing.T) {
	s := tellWithBudget(t)
	s.plan(in(0, "acme", "1"), in(0, "acme", "2"), in(0, "acme", "3"))
	s.untilRefused(s.logIns("acme"))
	for range 3 {
		claims := s.poll(5)
		if len(claims) != 1 {
			t.Fatalf("%d claims, want one at a time", len(claims))
		}
		s.release(claims[0].Permit.Token)
	}
}

func TestUrgentJobsRunWhileLowerLanesAreHeld(t *testing.T) {
	s := tellWithBudget(t)
	s.untilRefused(s.schedules("acme", ""))
	for len(s.poll(100)) > 0 {
	}
	s.State = restored(t, s.State)
	s.plan(JobSpec{Tenant: "acme", Key: "a", Category: "code"}, JobSpec{Tenant: "acme", Key: "b", Category: "code"})
	want(s, "claims", len(s.poll(100)), 2)
	check(s, s.State)
}

func TestHeldClaimsRaiseTheRatio(t *testing.T) {
	s := tellWithBudget(t)
	for i := range 600 {
		s.plan(in(0, "acme", fmt.Sprint(i)))
	}
	for len(s.poll(100)) > 0 {
	}
	if use := s.Memory(); use.PerMille < 990 || use.Largest != "acme" {
		t.Errorf("claims are held at %+v", use)
	}
}

func TestAHoldEndsWithTheShortageWhileALongJobRuns(t *testing.T) {
	s := tellWithBudget(t)
	s.plan(in(0, "acme", "long"), in(0, "acme", "next"))
	s.untilRefused(s.logIns("acme"))
	want(s, "claims during the shortage", len(s.poll(5)), 1)
	s.State = restored(t, s.State)
	s.do(SetMemoryBudget{8 * testBudget})
	want(s, "claims with more memory", len(s.poll(5)), 1)
}

// The backlog is too small for any call to be measured until the poll begins.
func TestOneLargePollStopsAtTheHold(t *testing.T) {
	s := tellWithBudget(t)
	for i := range 1000 {
		s.plan(in(0, "acme", fmt.Sprint(i)))
	}
	claims := s.poll(1000)
	for _, claim := range claims {
		for i := range 10 {
			if !s.logIns("acme")(fmt.Sprint(claim.Key, "-", i)) {
				t.Fatalf("one of %d handlers was refused: %+v", len(claims), s.Memory())
			}
		}
	}
}

// Each value of the sliding bucket is larger than the job that adds it.
func TestJobsWaitForMemoryForTheirKeyValues(t *testing.T) {
	s := tellWithBudget(t)
	policy := budgetPolicy()
	policy.Buckets = append(policy.Buckets, BucketPolicy{Name: "daily", Scope: ScopeKey, Key: "user", Capacity: 60, Sliding: true, Period: 24 * time.Hour, Categories: NewNames([]string{"user"})})
	s.put(policy)
	s.untilRefused(func(id string) bool {
		return s.plan(JobSpec{Tenant: "acme", Key: id, Category: "user", Keys: NewKeys(map[string]string{"user": id})})[0].Status == Scheduled
	})
	drain := func() {
		for claims := s.poll(20); len(claims) > 0; claims = s.poll(20) {
			for _, c := range claims {
				s.release(c.Permit.Token)
			}
		}
	}
	drain()
	if use := s.memory.heldBy("acme", firstHistoryTable); s.JobCount() == 0 || use.in(restPart) > testBudget/2 {
		t.Fatalf("%d jobs wait, and the tenant holds %s", s.JobCount(), use.describe())
	}
	waiting := s.due.jobs.list()[0].key
	why, _ := s.Explain(s.t, s.w, &ExplainQuery{Request: Acquire{Pool: "p", Tenant: "acme"}, Key: waiting})
	if why.Shed == nil || !why.Shed.LacksMemory() {
		t.Errorf("explanation: %+v", why.Shed)
	}
	s.State = restored(t, s.State)
	s.wantServed("globex")
	for days := 0; s.JobCount() > 0; days++ {
		if days == 5 {
			t.Fatalf("%d jobs stay: %+v", s.JobCount(), s.Memory())
		}
		s.wait(25 * time.Hour)
		for range 20 { // expired values are dropped in steps
			s.wait(time.Second)
			drain()
		}
	}
}

// A job is charged for its failures in advance, so an outage takes no room from the top lane or from other tenants.
func TestAnOutageDoesNotGrowAFullBacklog(t *testing.T) {
	for name, code := range map[string]func(c *Claim) string{
		"two long codes":      func(c *Claim) string { return fmt.Sprintf("%064d", c.Attempt%2) },
		"a code for each job": func(c *Claim) string { return fmt.Sprint(c.Key, c.Attempt) },
	} {
		t.Run(name, func(t *testing.T) {
			s := tellWithBudget(t)
			s.untilRefused(s.schedules("acme", ""))
			backlog := func() int64 { return s.memory.heldBy("acme", firstHistoryTable)[jobTable] }
			held := backlog()
			for failures := 3 * s.JobCount(); failures > 0; s.wait(time.Millisecond) {
				for _, c := range s.do(&NextDue{Pool: "p", MaxItems: 100, WorkerID: "worker-7f9c6d5b8-abcde"})[0].(*NextDueResult).Claims {
					s.release(c.Permit.Token, func(r *Release) { r.Outcome, r.FailureCode = OutcomeFailed, code(&c) })
					failures--
				}
			}
			if now := backlog(); now > held+16<<10 || !s.schedules("acme", "code")("login") {
				t.Errorf("the backlog grew from %d to %d bytes, or a login code was refused", held, now)
			}
			if lanes := s.Failures("p"); name == "two long codes" && len(lanes[0].Code) != 64 {
				t.Errorf("the failures are %+v", lanes)
			}
		})
	}
}

func TestJobsCannotAddKeyValuesWithoutEnd(t *testing.T) {
	s := tellWithBudget(t)
	s.untilRefused(func(id string) bool {
		if s.plan(JobSpec{Tenant: "acme", Key: id, Category: "user", Keys: NewKeys(map[string]string{"user": id})})[0].Status != Scheduled {
			return false
		}
		return s.release(s.poll(1)[0].Permit.Token).Result == LeaseReleased
	})
	if held := s.held("acme"); held > testBudget/2 {
		t.Errorf("the tenant holds %d bytes", held)
	}
	s.wantServed("globex")
}

func TestAKeyedJobCanBePostponedWhenItsTenantIsFull(t *testing.T) {
	s := tellWithBudget(t)
	schedule := func(user string, after time.Duration) ScheduleStatus {
		keys := NewKeys(map[string]string{"user": strings.Repeat(user, 60)})
		return s.plan(JobSpec{Tenant: "acme", Key: "k", Category: "user", Keys: keys, Relative: true, DueIn: after})[0].Status
	}
	schedule("a", time.Hour)
	s.untilRefused(s.logIns("acme"))
	want(s, "the job with the same keys", schedule("a", 2*time.Hour), ScheduleReplaced)
	want(s, "the job with other keys", schedule("b", 2*time.Hour), ScheduleShed)
}

func TestASmallBacklogRunsWithoutMemoryForItsKeyValues(t *testing.T) {
	s := tellWithBudget(t)
	s.plan(JobSpec{Tenant: "acme", Key: "k", Category: "user", Keys: NewKeys(map[string]string{"user": strings.Repeat("u", 200)}), Relative: true, DueIn: time.Second})
	s.untilRefused(s.logIns("acme"))
	s.untilRefused(s.acquires("acme", func(op *Acquire, _ string) { op.Category = "code" }))
	s.wait(time.Second)
	want(s, "claims", len(s.poll(1)), 1)
}

func TestAnOnlyLanesJobsLeaveMemoryForTheTopLanesOfOtherPools(t *testing.T) {
	s := tellWithBudget(t)
	policy := budgetPolicy()
	policy.Lanes, policy.Categories = []LanePolicy{{Name: "bulk"}}, map[string]string{"user": "bulk"}
	s.put(policy)
	s.untilRefused(func(id string) bool {
		if s.plan(JobSpec{Tenant: "acme", Key: id, Category: "user", Keys: NewKeys(map[string]string{"user": id})})[0].Status != Scheduled {
			return false
		}
		return s.release(s.poll(1)[0].Permit.Token).Result == LeaseReleased
	})
	if n := s.untilRefused(s.logIns("acme")); n < 100 {
		t.Errorf("the tenant got only %d more users", n)
	}
}
