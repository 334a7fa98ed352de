package admission

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"
)

// These tests cover dead letters: attempt history, retention, redrive and purge.

// dies schedules the entries, claims them and releases them as DEAD.
func (s *story) dies(specs ...JobSpec) {
	s.Helper()
	s.plan(specs...)
	for _, c := range s.poll(len(specs)) {
		s.release(c.Permit.Token, with(OutcomeDead))
	}
}

func (s *story) pool() *pool { return s.pools.byName("p") }

func (s *story) redrive(op Redrive) *DeadResult {
	s.Helper()
	op.Pool, op.Limit = "p", cmp.Or(op.Limit, MaxRedrive)
	return s.do(&op)[0].(*DeadResult)
}

// An entry keeps its latest eight failed attempts, and GetJob finds it only by its exact name.
func TestHistoryOfFailedAttempts(t *testing.T) {
	s := tell(t, PoolPolicy{PermitTTL: time.Second, Retry: RetryPolicy{MaxAttempts: 12, Base: time.Second, Max: time.Second}})
	s.plan(in(0, "a", "k"))
	if e := s.found("a", "k"); e.extra != nil {
		t.Errorf("a fresh entry has a history: %+v", e.extra)
	}
	var all []Attempt
	for n := range int32(12) {
		r := s.do(&NextDue{Pool: "p", MaxItems: 1, WorkerID: fmt.Sprint("w", n)})[0].(*NextDueResult)
		want(t, "claims", len(r.Claims), 1)
		a := Attempt{Number: n + 1, Outcome: OutcomeFailed, EndedAt: s.w, WorkerID: fmt.Sprint("w", n)}
		if n%2 == 0 {
			s.release(r.Claims[0].Permit.Token, with(OutcomeFailed))
		} else { // the sweep is late, but the attempt ended when its permit expired
			a.Outcome, a.EndedAt = OutcomeExpired, s.w.Add(time.Second)
			s.wait(2 * time.Second)
		}
		all = append(all, a)
		s.wait(time.Second)
	}
	e, err := s.GetJob("p", "a", "k")
	if err != nil || !e.Dead || e.Claimed || e.DiedAt == 0 {
		t.Fatalf("%+v, %v; want it dead", e, err)
	}
	if !slices.Equal(e.History, all[4:]) {
		t.Errorf("history %v, want the latest of %v", e.History, all)
	}
	for name, of := range map[string][3]string{"pool": {"q", "a", "k"}, "tenant": {"p", "b", "k"}, "key": {"p", "a", "l"}} {
		if _, err := s.GetJob(of[0], of[1], of[2]); err == nil {
			t.Errorf("found an entry of another %s", name)
		}
	}
}

// NOT_STARTED and THROTTLED add no history, and a successful occurrence clears it.
func TestOutcomesThatAddNoHistory(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "b", Scope: ScopePool, Capacity: 9, Refill: 9, Period: time.Second}}})
	s.plan(JobSpec{Tenant: "a", Key: "k", Relative: true, Every: time.Hour})
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeNotStarted))
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeThrottled), func(r *Release) { r.RetryAfter = 0 })
	want(t, "history after NOT_STARTED and THROTTLED", len(s.found("a", "k").history()), 0)
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed))
	want(t, "attempts that failed", len(s.found("a", "k").history()), 1)
	s.wait(time.Second)
	s.release(s.poll(1)[0].Permit.Token)
	want(t, "attempts of the next occurrence", len(s.found("a", "k").history()), 0)
}

// Dead letters age by the cluster clock, so a wall clock step does not affect them. A shorter
// retention applies at once.
func TestDeadLettersAreSweptByAge(t *testing.T) {
	policy := PoolPolicy{DeadRetention: time.Hour}
	s := tell(t, policy)
	s.dies(in(0, "a", "1"))
	s.wait(time.Minute)
	s.dies(in(0, "b", "2"))
	s.entry(Entry{Index: s.index + 1, T: s.t, W: s.w.Add(365 * 24 * time.Hour)})
	want(t, "dead after the wall stepped", s.pool().deadLetters.Len(), 2)
	s.wait(59*time.Minute - 1)
	want(t, "dead before the hour is over", s.pool().deadLetters.Len(), 2)
	s.wait(1)
	want(t, "dead when it is", s.pool().deadLetters.Len(), 1)
	want(t, "swept", s.Health(s.t, s.w, "p")[0].Swept, 1)
	policy.DeadRetention = time.Minute
	s.putForced(policy)
	want(t, "entries under a shorter retention", s.State.due.jobs.Len(), 0)
	want(t, "swept", s.Health(s.t, s.w, "p")[0].Swept, 2)
}

// A log entry removes at most sweepLimit expired dead letters.
func TestSweepsAreBounded(t *testing.T) {
	s := tell(t, PoolPolicy{DeadRetention: time.Minute})
	s.quick = true
	const each, all = MaxItems, 2*sweepLimit + 500
	for from := 0; from < all; from += each {
		var specs []JobSpec
		for i := range min(each, all-from) {
			specs = append(specs, in(0, "a", fmt.Sprint("k", from+i)))
		}
		s.dies(specs...)
	}
	s.wait(time.Minute)
	for _, left := range []int{all - sweepLimit, all - 2*sweepLimit, 0} {
		want(t, "dead", s.pool().deadLetters.Len(), left)
		s.wait(0)
	}
}

// A redriven entry gets all its attempts back and keeps its history and first due
// time, but is queued as if it were scheduled now.
func TestRedrive(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 1}})
	s.plan(in(0, "a", "k"))
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed))
	s.wait(time.Hour)
	s.plan(in(0, "a", "younger"))
	r := s.redrive(Redrive{})
	want(t, "redriven", *r, DeadResult{Count: 1})
	want(t, "dead", s.pool().deadLetters.Len(), 0)
	want(t, "as it was scheduled", s.status(in(0, "a", "k")).Status, ScheduleUnchanged)
	claims := s.poll(2)
	want(t, "order", fmt.Sprint(keys(claims)), "[younger k]")
	want(t, "attempt", claims[1].Attempt, 1)
	want(t, "came due at", claims[1].DueAt, birth)
	s.release(claims[1].Permit.Token, with(OutcomeFailed))
	e, _ := s.GetJob("p", "a", "k")
	want(t, "dead again after its one attempt", e.Dead, true)
	want(t, "attempts in its history", len(e.History), 2)
	want(t, "first due at", e.FirstDueAt, birth)
}

// A dead letter must match every field of the filter.
func TestRedriveAndPurgeFilter(t *testing.T) {
	policy := PoolPolicy{Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, Categories: map[string]string{"x": "high"}}
	high := in(0, "a", "run-1")
	high.Category, high.Group = "x", "june"
	for _, c := range []struct {
		name   string
		filter DeadFilter
		want   string
	}{
		{"all", DeadFilter{}, "[a/run-1 a/run-2 b/run-1 b/z]"},
		{"a tenant", DeadFilter{Tenant: "b"}, "[b/run-1 b/z]"},
		{"a lane", DeadFilter{Lane: "high"}, "[a/run-1]"},
		{"a group", DeadFilter{Group: "june"}, "[a/run-1]"},
		{"keys", DeadFilter{KeyPrefix: "run-"}, "[a/run-1 a/run-2 b/run-1]"},
		{"an outcome", DeadFilter{Outcome: OutcomeExpired}, "[b/z]"},
		{"all of these", DeadFilter{Tenant: "b", Lane: "low", KeyPrefix: "run-", Outcome: OutcomeDead}, "[b/run-1]"},
		{"a tenant that is not known", DeadFilter{Tenant: "c"}, "[]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := tell(t, policy)
			s.dies(high, in(0, "a", "run-2"), in(0, "b", "run-1"))
			z := in(0, "b", "z")
			z.MaxAttempts = 1
			s.plan(z)
			s.poll(1)
			s.wait(time.Hour)
			listed, err := s.Snapshot().ListDead("p", c.filter, DeadPlace{}, 9)
			names := []string{}
			for _, e := range listed {
				names = append(names, e.Tenant+"/"+e.Key)
			}
			want(t, "listed", fmt.Sprint(names), c.want)
			want(t, "error", err, nil)
			redriven := s.redrive(Redrive{Filter: c.filter})
			want(t, "redriven", redriven.Count, len(names))
			for _, claim := range s.poll(9) {
				names = slices.DeleteFunc(names, func(n string) bool { return n == claim.Permit.Tenant+"/"+claim.Key })
				s.release(claim.Permit.Token, with(OutcomeDead))
			}
			want(t, "listed but not redriven", len(names), 0)
			purged := s.do(&PurgeDead{Pool: "p", Filter: DeadFilter{Tenant: c.filter.Tenant}, Limit: 9})[0].(*DeadResult)
			want(t, "left", s.State.due.jobs.Len(), 4-purged.Count)
		})
	}
	s := tell(t, policy)
	for _, op := range []Op{&Redrive{Pool: "q"}, &Redrive{Pool: "p", Filter: DeadFilter{Lane: "z"}}, &PurgeDead{Pool: "q"}} {
		if r := s.do(op)[0].(*DeadResult); r.Err == nil {
			t.Errorf("%T %+v: no error", op, op)
		}
	}
}

// A redrive with a rate spaces out the due times, also across calls.
func TestRedriveAtARate(t *testing.T) {
	s := tell(t, PoolPolicy{})
	for i := range 5 {
		s.dies(in(0, "a", fmt.Sprint(i)))
	}
	first := s.redrive(Redrive{Limit: 2, PerSecond: 4})
	want(t, "redriven", first.Count, 2)
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeDead)) // dead-lettered again after the first call
	s.redrive(Redrive{Limit: 2, PerSecond: 4, From: first.Next})
	second := s.redrive(Redrive{Limit: 2, PerSecond: 4, From: first.Next})
	want(t, "what is left of those that were dead then", *second, DeadResult{Count: 1})
	for i, due := range []time.Duration{0, 250, 500, 750, 500} {
		if e := s.found("a", fmt.Sprint(i)); i > 0 {
			want(t, fmt.Sprint(i, " is due"), e.due, birth.Add(due*time.Millisecond))
		}
	}
	want(t, "dead", s.pool().deadLetters.Len(), 1)
}

// A call scans at most deadScanLimit dead letters, and returns a cursor for the rest.
func TestRedriveLooksAtABoundedNumber(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.quick = true
	for i := range deadScanLimit + 10 {
		s.dies(in(0, "a", fmt.Sprint("k", i)))
	}
	s.dies(in(0, "b", "k"))
	none := s.redrive(Redrive{Filter: DeadFilter{Tenant: "b"}})
	want(t, "redriven at first", none.Count, 0)
	want(t, "redriven then", *s.redrive(Redrive{Filter: DeadFilter{Tenant: "b"}, From: none.Next}), DeadResult{Count: 1})
	for _, limit := range []int{-1, 0, MaxRedrive + 1} {
		got := s.do(&PurgeDead{Pool: "p", Limit: limit})[0].(*DeadResult)
		want(t, fmt.Sprint("purged with limit ", limit), got.Count, min(max(limit, 1), MaxRedrive))
	}
}

// A redriven occurrence of a recurring entry runs once, for its own boundary, and never beside another
// run of its key.
func TestRedriveAnOccurrence(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 1}})
	s.plan(JobSpec{Tenant: "a", Key: "k", Relative: true, Every: time.Hour})
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed))
	s.wait(time.Hour)
	s.redrive(Redrive{})
	claims := s.poll(3)
	want(t, "claims", fmt.Sprint(keys(claims)), "[k]")
	s.release(claims[0].Permit.Token)
	claims = append(claims, s.poll(3)...)
	want(t, "the next one's boundary", claims[0].DueAt, birth.Add(time.Hour))
	want(t, "the redriven one's boundary", claims[1].DueAt, birth)
	want(t, "the redriven one's attempt", claims[1].Attempt, 1)
	s.release(claims[1].Permit.Token, with(OutcomeFailed))
	want(t, "dead", s.pool().deadLetters.Len(), 1)
	s.redrive(Redrive{})
	s.release(s.poll(1)[0].Permit.Token)
	want(t, "entries when both are done", s.State.due.jobs.Len(), 1)
	want(t, "the next boundary", s.found("a", "k").due, birth.Add(2*time.Hour))
}

// Unschedule also removes an entry's redriven occurrences and its dead letters.
func TestUnscheduleWithRedrivenOccurrences(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 1}})
	s.plan(JobSpec{Tenant: "a", Key: "k", Relative: true, Every: time.Second})
	for range 3 {
		s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed))
		s.wait(time.Second)
	}
	s.redrive(Redrive{Limit: 2})
	s.release(s.poll(1)[0].Permit.Token) // the entry itself
	claimed := s.poll(1)[0]
	r := s.do(Unschedule{Pool: "p", Tenant: "a", Key: "k"})[0].(*UnscheduleResult)
	want(t, "was claimed", r.WasClaimed, true)
	want(t, "the redriven claim", s.release(claimed.Permit.Token).Result, LeaseCancelled)
	want(t, "entries", s.State.due.jobs.Len(), 0)
	want(t, "dead", s.pool().deadLetters.Len(), 0)
	again := s.do(Unschedule{Pool: "p", Tenant: "a", Key: "k"})[0].(*UnscheduleResult)
	want(t, "again", again.Err.Reason, EntryNotFound)
}

// Redriven occurrences count against keptOccurrences, and a new dead letter does not displace them.
func TestRedrivenOccurrencesAreKept(t *testing.T) {
	s := tell(t, PoolPolicy{MaxActive: 1, Retry: RetryPolicy{MaxAttempts: 1}})
	s.quick = true
	s.plan(JobSpec{Tenant: "a", Key: "k", Relative: true, Every: time.Second, MaxAttempts: 1})
	for range keptOccurrences {
		s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed))
		s.wait(time.Second)
	}
	s.redrive(Redrive{})
	s.wait(time.Second)
	next := s.poll(1)[0] // the entry itself: it came due before them
	s.release(next.Permit.Token, with(OutcomeFailed))
	want(t, "occurrences and the entry", s.State.due.jobs.Len(), keptOccurrences+1)
	want(t, "dead", s.pool().deadLetters.Len(), 0)
	want(t, "swept", s.pool().swept, 1)
}

// Dead occurrences count against the limits on entries. At a limit, a new one replaces the oldest
// of its key, or is dropped.
func TestDeadOccurrencesCountAgainstEntryLimits(t *testing.T) {
	for name, limits := range map[string]LimitsPolicy{
		"of the pool":   {Entries: 4, EntriesPerTenant: 10},
		"of the tenant": {EntriesPerTenant: 4},
	} {
		t.Run(name, func(t *testing.T) {
			s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 1}, Limits: limits})
			every := func(key string) JobSpec {
				return JobSpec{Tenant: "a", Key: key, Relative: true, Every: time.Second}
			}
			s.plan(every("k"))
			fail := func(times int) {
				for range times {
					for _, c := range s.poll(10) {
						s.release(c.Permit.Token, with(OutcomeFailed))
					}
					s.wait(time.Second)
				}
			}
			fail(10)
			want(t, "entries", s.State.due.jobs.Len(), 4)
			latest := s.State.due.jobs.job(s.pool().deadLetters.Last())
			want(t, "the latest dead letter", latest.first, birth.Add(9*time.Second))
			want(t, "dropped", s.pool().swept, 7)
			s.do(&PurgeDead{Pool: "p", Limit: 10})
			s.plan(every("l"), every("m"), every("n"))
			fail(1)
			want(t, "entries where they alone have room", s.State.due.jobs.Len(), 4)
			want(t, "dead letters then", s.pool().deadLetters.Len(), 0)
		})
	}
}

func TestOversizedEntriesDieInBoundedSteps(t *testing.T) {
	lower := &PutTenants{Pool: "p", Rows: []TenantPut{{Tenant: TenantPolicy{ID: "a", Buckets: map[string]BucketOverride{"b": {Capacity: 4}}}}}}
	for name, level := range map[string]FeatureLevel{"by an override": LatestLevel(), "by the upgrade": Level2} {
		t.Run(name, func(t *testing.T) {
			s := &story{T: t, State: NewAt(level), quick: true}
			s.w = birth
			s.put(PoolPolicy{Buckets: []BucketPolicy{{Name: "b", Scope: ScopeTenant, Capacity: 10, OneShot: true}}})
			specs := []JobSpec{{Tenant: "a", Key: "fits", Relative: true, Cost: 4}, {Tenant: "other", Key: "k", Relative: true, Cost: 5}}
			for i := range oversizedLimit + 7 {
				specs = append(specs, JobSpec{Tenant: "a", Key: fmt.Sprint(i), Relative: true, DueIn: time.Hour, Cost: 5})
			}
			s.plan(specs...)
			dead := func() int { return s.pools.byName("p").deadLetters.Len() }
			if s.do(lower); level == Level2 {
				want(t, "dead letters at level 2", dead(), 0)
				s.do(Upgrade{Level: LatestLevel()})
			}
			want(t, "dead letters after one log entry", dead(), oversizedLimit)
			s.State = restored(t, s.State)
			due, _ := s.Due()
			want(t, "the next log entry is due", due <= s.w, true)
			s.do()
			want(t, "dead letters after two", dead(), oversizedLimit+7)
		})
	}
}

func TestAFullPoolKeepsASmallTenantsDeadOccurrences(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{Entries: 10, EntriesPerTenant: 10}})
	for i := range 10 {
		s.plan(in(time.Hour, "large", fmt.Sprint(i)))
	}
	s.plan(JobSpec{Tenant: "small", Key: "k", Relative: true, Every: time.Minute})
	for range 3 {
		s.release(s.poll(1)[0].Permit.Token, with(OutcomeDead))
		s.wait(time.Minute)
	}
	want(t, "dead letters", s.pool().deadLetters.Len(), 3)
}
