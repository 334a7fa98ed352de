package admission

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// These tests cover shared calls: batches that hold the jobs of any tenants.

// calling returns the pool of mailing with shared calls of three jobs.
func calling() PoolPolicy { return mailing(BatchPolicy{Shared: true}) }

// scheduleEach schedules a job for each tenant. Its key is the tenant and its place in the list.
func (s *story) scheduleEach(tenants string) {
	s.Helper()
	for i, tenant := range tenants {
		s.plan(in(0, string(tenant), fmt.Sprintf("%c%d", tenant, i)))
	}
}

// callsOf formats the keys of claims, with a bar between calls.
func callsOf(claims []Claim) string {
	var text strings.Builder
	for i, c := range claims {
		if i > 0 && (c.Batch == 0 || c.Batch != claims[i-1].Batch) {
			text.WriteString("| ")
		}
		text.WriteString(c.Key + " ")
	}
	return strings.TrimSpace(text.String())
}

func (s *story) claimCalls(n int) []Claim {
	s.Helper()
	return s.claimFor(n, inBatches).Claims
}

func (s *story) releaseEach(claims []Claim, change ...func(*Release)) {
	s.Helper()
	for _, c := range claims {
		s.release(c.Permit.Token, change...)
	}
}

func TestCallHoldsAnyTenantsInFairOrder(t *testing.T) {
	p := calling()
	p.MaxActive = 2
	s := tell(t, p)
	s.scheduleEach("aaaaabc")
	claims := s.claimCalls(20)
	want(t, "calls", callsOf(claims), "a0 b5 c6 | a1 a2 a3")
	want(t, "active and used", s.used(), "2 2 6")
	want(t, "the tenant's slots", s.pools.byName("p").tenant("a").active.Total(), 2)
	s.restoreFromSnapshot()
	s.releaseEach(claims[:2])
	want(t, "until the last job", s.used(), "2 2 6")
	s.releaseEach(claims[2:3])
	want(t, "the freed slot", callsOf(s.claimCalls(20)), "a4")
}

func TestTenantsCapsCountTheCallsThatCarryItsJobs(t *testing.T) {
	for name, c := range map[string]struct {
		limits      TenantPolicy
		jobs, calls string
	}{
		"max_active":       {TenantPolicy{MaxActive: 2}, "aaaaaaaa", "a0 a1 a2 | a3 a4 a5"},
		"lane_max_active":  {TenantPolicy{LaneMaxActive: map[string]int64{"l": 1}}, "aaaa", "a0 a1 a2"},
		"the last slot":    {TenantPolicy{MaxActive: 1}, "aaaabbbb", "a0 a1 a2 | b4 b5 b6"},
		"few jobs":         {TenantPolicy{MaxActive: 1}, "abbc", "a0 b1 b2 | c3"},
		"an unreached cap": {TenantPolicy{MaxActive: 3}, "aaabbb", "a0 b3 a1 | b4 a2 b5"},
	} {
		p := calling()
		p.Defaults = c.limits
		s := tell(t, p)
		s.scheduleEach(c.jobs)
		want(t, name, callsOf(s.claimCalls(20)), c.calls)
	}
}

func TestCappedTenantsDivideTheCallsThatCanStart(t *testing.T) {
	for _, c := range []struct {
		slots       int64
		jobs, calls string
	}{
		{1, "aaabbbccc", "a0 b3 c6"},
		{2, "aaabbbccc", "a0 a1 b3 | c6 c7 c8"},
		{3, "aaabbbccc", "a0 a1 a2 | b3 b4 b5 | c6 c7 c8"},
		{1, "abbbb", "a0 b1 b2"},
	} {
		p := calling()
		p.MaxActive, p.Defaults.MaxActive = c.slots, 1
		s := tell(t, p)
		s.scheduleEach(c.jobs)
		want(t, fmt.Sprint(c.slots, " slots"), callsOf(s.claimCalls(20)), c.calls)
	}
}

func TestRoomLeftInACallGoesToItsCappedTenants(t *testing.T) {
	p := calling()
	p.MaxActive, p.Defaults.MaxActive, p.Lanes[0].Batch.Size = 1, 1, 6
	s := tell(t, p)
	s.scheduleEach("aaaaaabc")
	want(t, "call", callsOf(s.claimCalls(20)), "a0 a1 b6 c7 a2 a3")
}

func TestTenantInItsPreferredCallsBorrows(t *testing.T) {
	p := calling()
	p.Defaults.PreferredActive = new(int64(1))
	s := tell(t, p)
	s.scheduleEach("a")
	s.claimCalls(1)
	s.plan(in(0, "a", "a1"), in(0, "b", "b2"))
	want(t, "the entitled tenant goes first", callsOf(s.claimCalls(1)), "b2")
	want(t, "class", s.pools.byName("p").tenant("a").flows[0].kind(), borrowing)
}

func TestSeatIsFreedWithItsTenantsLastJob(t *testing.T) {
	p := calling()
	p.Defaults.MaxActive = 1
	s := tell(t, p)
	s.scheduleEach("aab")
	claims := s.claimCalls(9)
	s.plan(in(0, "a", "a3"), in(0, "b", "b4"))
	s.restoreFromSnapshot()
	s.releaseEach(claims[:1])
	want(t, "while one job runs", callsOf(s.claimCalls(9)), "")
	want(t, "startable", s.Runnable(s.t, "p")[0].Startable, 0)
	s.releaseEach(claims[1:2])
	want(t, "startable after it", s.Runnable(s.t, "p")[0].Startable, 1)
	want(t, "while the call goes on for another tenant", callsOf(s.claimCalls(9)), "a3")
}

func TestJobsFillASeatOnlyWithinTheirOwnLimits(t *testing.T) {
	p := calling()
	p.Defaults.MaxActive = 1
	p.Buckets = append(p.Buckets, BucketPolicy{Name: "own", Scope: ScopeTenant, Capacity: 2, Refill: 1, Period: time.Hour})
	s := tell(t, p)
	var jobs []JobSpec
	for i, lock := range []string{"x", "x", "y", "z"} {
		job := in(0, "a", fmt.Sprint(lock, i))
		job.LockKey = lock
		jobs = append(jobs, job)
	}
	s.plan(jobs...)
	want(t, "calls", callsOf(s.claimCalls(9)), "x0 y2")
}

func TestRaisingTheLevelSeatsRunningCalls(t *testing.T) {
	p := calling()
	p.Defaults.MaxActive = 1
	s := tellAt(t, Level9, p)
	s.scheduleEach("aaaaaaa")
	claims := s.claimCalls(6)
	want(t, "at level 9", callsOf(claims), "a0 a1 a2 | a3 a4 a5")
	s.do(Upgrade{Level: Level10})
	s.releaseEach(claims[:3])
	want(t, "at its cap", callsOf(s.claimCalls(9)), "")
	s.releaseEach(claims[3:])
	want(t, "below it", callsOf(s.claimCalls(9)), "a6")
}

func TestCallObeysThePoll(t *testing.T) {
	for name, c := range map[string]struct {
		poll        NextDue
		calls, used string
	}{
		"without batch": {NextDue{}, "a0 | b1 | a2 | b3", "4 4 4"},
		"one tenant":    {NextDue{Batch: true, Tenant: "b"}, "b1 b3", "1 1 2"},
		"lane limit":    {NextDue{Batch: true, LaneLimits: map[string]int64{"l": 1}}, "a0 b1 a2", "1 1 3"},
	} {
		s := tell(t, calling())
		s.scheduleEach("ababa")
		c.poll.Pool, c.poll.MaxItems, c.poll.RequestID = "p", 9, "r"
		claims := s.do(&c.poll)[0].(*NextDueResult).Claims
		want(t, name, callsOf(claims)+", "+s.used(), c.calls+", "+c.used)
		s.restoreFromSnapshot()
		want(t, name+" replayed", callsOf(s.do(&c.poll)[0].(*NextDueResult).Claims), c.calls)
	}
}

func TestCallIsRefundedOnlyIfNoJobStarted(t *testing.T) {
	for first, used := range map[Outcome]string{OutcomeNotStarted: "0 0 0", OutcomeDone: "0 1 1", OutcomeThrottled: "0 1 1"} {
		s := tell(t, calling())
		s.scheduleEach("abc")
		claims := s.claimCalls(3)
		s.releaseEach(claims[:1], with(first))
		s.restoreFromSnapshot()
		s.releaseEach(claims[1:], with(OutcomeNotStarted))
		want(t, fmt.Sprint("after ", first), s.used(), used)
	}
}

func TestJobsOfACallKeepTheirOwnLimits(t *testing.T) {
	p := calling()
	p.Buckets = append(p.Buckets, BucketPolicy{Name: "own", Scope: ScopeTenant, Capacity: 2, Concurrent: true, PerPermit: true})
	s := tell(t, p)
	s.scheduleEach("aaa")
	costly := in(0, "b", "costly")
	costly.Cost, costly.LockKey = 5, "lock"
	s.plan(costly)
	want(t, "calls", callsOf(s.claimCalls(9)), "a0 costly a1")
	want(t, "active and used", s.used(), "1 1 7")
}

func TestJobRidesOnlyInACallThatPaidItsBuckets(t *testing.T) {
	p := calling()
	p.Categories = map[string]string{"code": "l", "mail": "l"}
	p.Buckets = append(p.Buckets, BucketPolicy{Name: "codes", Scope: ScopePool, Capacity: 1, Refill: 1, Period: time.Hour, PerPermit: true, Categories: "code,"})
	s := tell(t, p)
	for i, category := range []string{"mail", "code", "mail", "code", "code", "code"} {
		job := in(0, fmt.Sprint("t", i), fmt.Sprint(category, i))
		job.Category = category
		s.plan(job)
	}
	want(t, "calls", callsOf(s.claimCalls(9)), "mail0 mail2 | code1 code3 code4")
}

func TestJobsLeaveACallOneByOne(t *testing.T) {
	s := tell(t, calling())
	s.scheduleEach("abc")
	claims := s.claimCalls(3)
	s.do(&Revoke{Pool: "p", Fence: claims[0].Permit.Fence}, Unschedule{Pool: "p", Tenant: "b", Key: "b1"})
	s.wait(8 * time.Second)
	s.do(&Renew{Tokens: []Token{claims[1].Permit.Token}, UntilReleased: true})
	s.wait(8 * time.Second)
	want(t, "renewed with another job", s.release(claims[2].Permit.Token).Result, LeaseReleased)
	want(t, "held by the cancelled job", s.used(), "1 1 3")
	s.wait(2 * time.Second)
	want(t, "expired", s.used(), "0 1 3")
}

func TestOverdueCallFreesItsSlot(t *testing.T) {
	p := calling()
	p.MaxHold = time.Second
	s := tell(t, p)
	s.scheduleEach("ab")
	claims := s.claimCalls(3)
	s.do(&Renew{Tokens: []Token{claims[0].Permit.Token}, UntilReleased: true})
	s.wait(time.Second + StopGrace)
	s.restoreFromSnapshot()
	want(t, "overdue", s.used(), "0 1 2")
	s.releaseEach(claims, with(OutcomeNotStarted))
	want(t, "refunded", s.used(), "0 0 0")
}

func TestCallOutlivesPolicyEditsAndForks(t *testing.T) {
	s := tell(t, calling())
	s.scheduleEach("abcd")
	claims := s.claimCalls(4)
	p := mailing(BatchPolicy{})
	p.Lanes = append([]LanePolicy{{Name: "top"}}, p.Lanes...)
	p.Buckets[0] = BucketPolicy{Name: "open", Scope: ScopePool, Capacity: 9, Concurrent: true, PerPermit: true}
	s.put(p)
	want(t, "after the edit", s.used(), "2 2 4")
	s.releaseEach(claims[:3])
	want(t, "one call", s.used(), "1 1 4")
	want(t, "requeued", s.Fork(0).Requeued, 1)
	check(t, s.State)
	want(t, "forked", s.used(), "0 0 4")
}

func TestLingerCountsTheJobsOfAllTenants(t *testing.T) {
	s := tell(t, mailing(BatchPolicy{Shared: true, Linger: time.Second}))
	s.scheduleEach("ab")
	want(t, "two jobs", len(s.claimCalls(9)), 0)
	wait, _ := s.PollDelay(s.t, s.w, &NextDue{Pool: "p", MaxItems: 9, Batch: true})
	want(t, "poll delay", wait, time.Second)
	want(t, "startable", s.Runnable(s.t, "p")[0].Startable, 0)
	view, _ := s.View(s.t, s.w, "p")
	want(t, "rows that wait for a worker", len(slices.Collect(view.All(HeldFilter{})))+len(view.Totals), 0)
	s.scheduleEach("cd")
	want(t, "startable calls", s.Runnable(s.t, "p")[0].Startable, 2)
	want(t, "a full call", callsOf(s.claimCalls(9)), "a0 b1 c0")
	s.wait(time.Second)
	want(t, "the rest", callsOf(s.claimCalls(9)), "d1")
}

// The tenant has a backlog, and regains a token every 100 ms.
func TestARateLimitedTenantDoesNotSpendACallForEachToken(t *testing.T) {
	p := mailing(BatchPolicy{Shared: true, Linger: time.Second})
	p.Lanes[0].Batch.Size = 20
	p.Buckets = []BucketPolicy{{Name: "own", Scope: ScopeTenant, Capacity: 10, Refill: 10, Period: time.Second}}
	s := tell(t, p)
	s.scheduleEach(strings.Repeat("a", 100))
	calls, jobs := 0, 0
	for range 30 {
		if claims := s.claimCalls(50); len(claims) > 0 {
			calls, jobs = calls+1, jobs+len(claims)
			s.releaseEach(claims)
		}
		s.restoreFromSnapshot()
		s.wait(100 * time.Millisecond)
	}
	want(t, "calls", calls, 3)
	want(t, "jobs", jobs, 30)
}

func TestRefusedCallPausesOnce(t *testing.T) {
	s := tell(t, calling())
	s.scheduleEach("abc")
	s.releaseEach(s.claimCalls(3), with(OutcomeThrottled), func(r *Release) { r.Bucket = "calls" })
	wait, _ := s.PollDelay(s.t, s.w, &NextDue{Pool: "p", MaxItems: 9, Batch: true})
	want(t, "paused", len(s.claimCalls(3)), 0)
	s.wait(max(wait, time.Second))
	want(t, "after one backoff", len(s.claimCalls(3)), 3)
}

// The provider refuses every call that has one job. The others must not keep meeting it.
func TestRefusedRecipientDelaysOthersBriefly(t *testing.T) {
	p := calling()
	p.Lanes[0].Batch.Size, p.Buckets = 100, []BucketPolicy{{Name: "calls", Scope: ScopePool, Capacity: 10, Refill: 10, Period: time.Second, PerPermit: true}}
	s := tell(t, p)
	s.quick = true
	s.plan(in(0, "sloppy", "refused"))
	for i := range 99 {
		s.plan(in(0, fmt.Sprint("t", i), "fine"))
	}
	sent := 0
	for range 200 {
		claims := s.claimCalls(100)
		if slices.Contains(keys(claims), "refused") {
			s.releaseEach(claims, with(OutcomeThrottled), func(r *Release) { r.RetryAfter = time.Second })
		} else {
			s.releaseEach(claims)
			sent += len(claims)
		}
		s.wait(100 * time.Millisecond)
	}
	want(t, "sent in 20 s", sent, 99)
}

// The job fails at once each time, and looks as old as its first due time.
func TestRetriesWaitForTheirBatch(t *testing.T) {
	for level, wanted := range map[FeatureLevel]int{Level10: 30, Level11: 3} {
		p := mailing(BatchPolicy{Shared: true, Linger: time.Second})
		p.Retry = RetryPolicy{Base: time.Millisecond, Max: time.Millisecond, MaxAttempts: 100}
		s := tellAt(t, level, p)
		s.scheduleEach("a")
		s.wait(time.Second)
		calls := 0
		for range 30 {
			claims := s.claimCalls(50)
			calls += len(claims)
			s.releaseEach(claims, with(OutcomeFailed))
			s.restoreFromSnapshot()
			s.wait(100 * time.Millisecond)
		}
		want(t, fmt.Sprint("calls at level ", level), calls, wanted)
	}
}

func TestJobsThatLackThePoolsTokensDoNotLinger(t *testing.T) {
	p := mailing(BatchPolicy{Shared: true, Linger: time.Second})
	p.Buckets = []BucketPolicy{{Name: "mails", Scope: ScopePool, Capacity: 2, Refill: 20, Period: time.Second}}
	s := tell(t, p)
	s.scheduleEach("aaaaaaaa")
	want(t, "the first call", callsOf(s.claimCalls(9)), "a0 a1")
	s.wait(100 * time.Millisecond)
	want(t, "the next", callsOf(s.claimCalls(9)), "a2 a3")
}

func TestAFullCallDoesNotWaitAfterAShortOne(t *testing.T) {
	s := tell(t, mailing(BatchPolicy{Shared: true, Linger: time.Second}))
	s.scheduleEach("a")
	s.wait(time.Second)
	want(t, "the short call", callsOf(s.claimCalls(9)), "a0")
	s.restoreFromSnapshot()
	s.scheduleEach("bbbb")
	want(t, "the next", callsOf(s.claimCalls(9)), "b0 b1 b2")
}
