package admission

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// These tests cover Schedule: replacing entries, limits, and recurring entries.

// status schedules one entry and returns its result.
func (s *story) status(spec JobSpec) ScheduledJob {
	s.Helper()
	return s.plan(spec)[0]
}

// Scheduling an identical entry changes nothing; a change to any field replaces it.
func TestScheduleAgain(t *testing.T) {
	given := JobSpec{Tenant: "a", Key: "k", Category: "x", Route: "r", Group: "g", Relative: true, DueIn: time.Minute, MaxAttempts: 2}
	for what, change := range map[string]func(*JobSpec){
		"category":     func(e *JobSpec) { e.Category = "y" },
		"route":        func(e *JobSpec) { e.Route = "" },
		"group":        func(e *JobSpec) { e.Group = "" },
		"max_attempts": func(e *JobSpec) { e.MaxAttempts = 0 },
		"due_in":       func(e *JobSpec) { e.DueIn++ },
		"due_at":       func(e *JobSpec) { e.Relative, e.DueAt = false, birth.Add(time.Minute) },
	} {
		t.Run(what, func(t *testing.T) {
			s := tell(t, PoolPolicy{Lanes: []LanePolicy{{Name: "l"}}, Categories: map[string]string{"x": "l", "y": "l"}})
			want(t, "at first", s.status(given), ScheduledJob{Status: Scheduled})
			s.wait(10 * time.Second)
			want(t, "as it was given", s.status(given), ScheduledJob{Status: ScheduleUnchanged})
			want(t, "due", s.found("a", "k").due, birth.Add(time.Minute))
			changed := given
			change(&changed)
			want(t, "changed", s.status(changed), ScheduledJob{Status: ScheduleReplaced})
			want(t, "entries", s.State.due.jobs.Len(), 1)
			want(t, "as it was given before", s.status(given), ScheduledJob{Status: ScheduleReplaced})
			want(t, "due from then", s.found("a", "k").due, birth.Add(70*time.Second))
		})
	}
}

// found returns a tenant's entry.
func (s *story) found(tenant, key string) *dueJob {
	return s.State.due.job(s.pools.byName("p").tenant(tenant), key)
}

// A Schedule never cancels a claim. Its fields apply when that has ended.
func TestSchedulingAClaimedEntry(t *testing.T) {
	s := tell(t, PoolPolicy{})
	spec := in(0, "a", "k")
	s.plan(spec)
	old := s.poll(1)[0].Permit.Token
	spec.NoRerun = true
	want(t, "equal, without rerun", s.status(spec).Status, ScheduleUnchanged)
	want(t, "equal", s.status(in(0, "a", "k")).Status, ScheduleRerun)
	spec.Group = "other"
	want(t, "changed, without rerun", s.status(spec).Status, ScheduleRerun)
	want(t, "claims meanwhile", len(s.poll(1)), 0)
	want(t, "renewing the claim", s.do(&Renew{Tokens: []Token{old}})[0].(*RenewResult).Renewals[0].Result, LeaseRenewed)
	want(t, "releasing the claim", s.release(old).Result, LeaseReleased)
	next := s.poll(2)
	want(t, "the next run", fmt.Sprint(len(next), next[0].Group, next[0].Attempt), "1other1")
}

// Scheduling a dead entry unchanged and without rerun leaves it dead; any change queues it again.
func TestRevivingADeadEntry(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(in(0, "a", "k"))
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeDead))
	same := in(0, "a", "k")
	same.NoRerun = true
	want(t, "as it was", s.status(same).Status, ScheduleUnchanged)
	want(t, "claims", len(s.poll(1)), 0)
	changed := in(0, "a", "k")
	changed.MaxAttempts = 9
	want(t, "changed", s.status(changed).Status, ScheduleReplaced)
	want(t, "dead", s.pools.byName("p").deadLetters.Len(), 0)
	claims := s.poll(1)
	want(t, "claims", len(claims), 1)
	want(t, "attempt", claims[0].Attempt, 1)
}

// A finished entry is gone: its key is free.
func TestSchedulingAFinishedEntry(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(in(0, "a", "k"))
	s.release(s.poll(1)[0].Permit.Token)
	want(t, "again", s.status(in(0, "a", "k")).Status, Scheduled)
}

// The limits on entries apply per tenant and per pool, count dead letters, and allow replacements.
func TestEntriesAreLimited(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{Entries: 3, EntriesPerTenant: 2, Tenants: 2}})
	full := ScheduledJob{Status: ScheduleShed, Reason: QueueFull}
	s.plan(in(0, "a", "1"), in(time.Hour, "a", "2"))
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeDead))
	want(t, "a third of one tenant", s.status(in(0, "a", "3")), full)
	want(t, "a replacement", s.status(in(time.Minute, "a", "2")).Status, ScheduleReplaced)
	want(t, "another tenant's", s.status(in(0, "b", "1")).Status, Scheduled)
	want(t, "a fourth of the pool, below an equal share", s.status(in(0, "b", "2")).Status, Scheduled)
	want(t, "a third tenant", s.status(in(0, "c", "1")), ScheduledJob{Status: ScheduleShed, Reason: Cardinality})
	s.put(PoolPolicy{Limits: LimitsPolicy{Entries: 4, EntriesPerTenant: 4}})
	want(t, "above an equal share of a full pool", s.status(in(0, "b", "3")), full)
	s.do(Unschedule{Pool: "p", Tenant: "a", Key: "1"})
	want(t, "once the pool has room", s.status(in(0, "b", "3")).Status, Scheduled)
}

// Each entry of a call is decided on its own.
func TestEntriesOfACallAreDecidedEachOnItsOwn(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{EntriesPerTenant: 1}})
	lost := in(0, "a", "k")
	lost.Category = "none"
	rows := s.plan(lost, in(0, "a", "k"), in(0, "a", "k"), in(0, "a", "l"))
	got := []ScheduleStatus{}
	for _, row := range rows {
		got = append(got, row.Status)
	}
	want(t, "statuses", fmt.Sprint(got), fmt.Sprint([]ScheduleStatus{ScheduleError, Scheduled, ScheduleUnchanged, ScheduleShed}))
	want(t, "error", rows[0].Err.Reason, UnknownCategory)
	r := s.do(&Schedule{Pool: "none", Jobs: []JobSpec{lost}}, Unschedule{Pool: "none"}, Unschedule{Pool: "p", Tenant: "x", Key: "k"})
	want(t, "no such pool", r[0].(*ScheduleResult).Err.Reason, PoolNotFound)
	want(t, "no such pool", r[1].(*UnscheduleResult).Err.Reason, PoolNotFound)
	want(t, "no such entry", r[2].(*UnscheduleResult).Err.Reason, EntryNotFound)
}

// An entry moves to the lane that the current policy gives it, and has that lane's retry settings at each outcome.
func TestEntriesFollowTheirLaneAndItsRetry(t *testing.T) {
	policy := PoolPolicy{
		Lanes: []LanePolicy{{Name: "a"}, {Name: "b"}}, Categories: map[string]string{"x": "a"},
		Retry: RetryPolicy{MaxAttempts: 9, Base: time.Second},
	}
	s := tell(t, policy)
	spec := in(0, "t", "k")
	spec.Category = "x"
	s.plan(spec)
	policy.Categories = map[string]string{"x": "b"}
	s.put(policy)
	want(t, "claims in the old lane", len(s.poll(1, "a")), 0)
	claim := s.poll(1, "b")[0]
	want(t, "lane", claim.Permit.Lane, "b")
	policy.Lanes, policy.Retry.MaxAttempts = []LanePolicy{{Name: "a"}, {Name: "b", Retry: RetryPolicy{Base: time.Minute}}}, 2
	s.put(policy)
	s.release(claim.Permit.Token, with(OutcomeFailed))
	s.wait(30*time.Second - 1)
	want(t, "claims before half the delay", len(s.poll(1)), 0)
	s.wait(30*time.Second + 1)
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed))
	want(t, "state after two attempts", s.found("t", "k").state, jobDead)
}

// A Schedule accepts the entries that fit the limits, and sheds each of the others.
func TestScheduleUpToTheLimit(t *testing.T) {
	s := tell(t, PoolPolicy{Limits: LimitsPolicy{Entries: 300, EntriesPerTenant: 200}})
	var specs []JobSpec
	for i := range 1000 {
		specs = append(specs, in(0, fmt.Sprint("t", i%3), fmt.Sprint(i)))
	}
	taken := 0
	for i, row := range s.plan(specs...) {
		switch {
		case row == ScheduledJob{Status: Scheduled} && i < 300:
			taken++
		case row != ScheduledJob{Status: ScheduleShed, Reason: QueueFull}:
			t.Errorf("entry %d: %+v", i, row)
		}
	}
	want(t, "taken", taken, 300)
}

func TestCadenceDelays(t *testing.T) {
	c := &CadencePolicy{Base: 30 * time.Second, Factor: 2, Max: 5 * time.Minute}
	for misses, want := range []time.Duration{30 * time.Second, time.Minute, 2 * time.Minute, 4 * time.Minute, 5 * time.Minute, 5 * time.Minute} {
		if got := cadenceDelay(c, int32(misses)); got != want {
			t.Errorf("after %d misses: %v, want %v", misses, got, want)
		}
	}
	steady := &CadencePolicy{Base: time.Minute, Factor: 1, Max: time.Hour}
	if got := cadenceDelay(steady, 1<<30); got != time.Minute {
		t.Errorf("a factor of 1 backs off to %v", got)
	}
	steep := &CadencePolicy{Base: MaxPeriod, Factor: 1000, Max: MaxPeriod}
	if got := cadenceDelay(steep, 1<<30); got != MaxPeriod {
		t.Errorf("the steepest cadence backs off to %v", got)
	}
}

// Whatever a worker's timing and outcome, each boundary of a grid is delivered once and in order,
// or is counted as skipped. At most catchUp boundaries are caught up at a time.
func TestGridDeliversEachBoundaryOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const every = Wall(time.Second)
		r := recurrence{every: time.Duration(every)}
		now, boundary, skipped := Wall(0), Wall(0), int64(0)
		for range rapid.IntRange(1, 50).Draw(t, "claims") {
			now = max(now, boundary) + Wall(rapid.Int64Range(0, int64(200*every)).Draw(t, "late"))
			fresh := r.behind == 0
			next, lost := r.startCatchUp(boundary, now)
			if !fresh && (lost != 0 || next != r) {
				t.Fatalf("measured while catching up: %+v became %+v", r, next)
			}
			if next.behind < 0 || next.behind > catchUp || fresh && next.behind == 1 {
				t.Fatalf("%d boundaries to catch up", next.behind)
			}
			if resume := boundary + Wall(int64(next.behind)+lost)*every; fresh && next.behind > 0 && next.resume != resume {
				t.Fatalf("goes on at %d, want %d", next.resume, resume)
			}
			skipped += lost
			last := next.behind == 1
			var due Wall
			r, due = next.following(boundary, rapid.Bool().Draw(t, "hit"), now)
			if want := boundary + every; !last && due != want || last && due != next.resume {
				t.Fatalf("after %d comes %d", boundary, due)
			}
			boundary = due
			if boundary%every != 0 {
				t.Fatalf("%d is off the grid", boundary)
			}
		}
	})
}

func TestARetryCountsAsTheSameBoundary(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 3, Base: time.Minute, Max: time.Minute}})
	s.do(&Schedule{Pool: "p", Jobs: []JobSpec{{Tenant: "a", Key: "k", Relative: true, Every: time.Second}}})
	claim := func() Claim {
		t.Helper()
		r := s.do(&NextDue{Pool: "p", MaxItems: 1})[0].(*NextDueResult)
		if len(r.Claims) != 1 {
			t.Fatalf("%d claims at %v", len(r.Claims), s.w.Sub(birth))
		}
		return r.Claims[0]
	}
	report := func(c Claim, o Outcome) {
		t.Helper()
		s.do(&Release{Token: c.Permit.Token, Outcome: o, ActualCost: Absent, RetryAfter: Absent})
	}
	report(claim(), OutcomeFailed)
	s.wait(time.Minute)
	again := claim()
	if again.DueAt != birth || again.Attempt != 2 {
		t.Errorf("the retry is of %v, attempt %d", again.DueAt.Sub(birth), again.Attempt)
	}
	report(again, OutcomeDone)
	next := claim()
	if next.DueAt != birth.Add(time.Second) || next.Attempt != 1 || !next.CatchUp {
		t.Errorf("then comes %v, attempt %d, catch-up %v", next.DueAt.Sub(birth), next.Attempt, next.CatchUp)
	}
}

// Like any claim, a retry measures how far the grid has fallen behind, unless a catch-up is in
// progress.
func TestARetryMeasuresTheGridAgain(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 9, Base: time.Hour, Max: time.Hour}})
	s.plan(JobSpec{Tenant: "a", Key: "k", Relative: true, Every: time.Second})
	first := s.poll(1)[0]
	want(t, "the first is caught up", first.CatchUp, false)
	s.release(first.Permit.Token, with(OutcomeFailed))
	s.wait(time.Hour)
	skipped := func() int64 { return s.pools.byName("p").skipped }
	for boundary := range Wall(catchUp) {
		claim := s.poll(1)[0]
		want(t, "boundary", claim.DueAt, birth.Add(time.Duration(boundary)*time.Second))
		want(t, "more to catch up", claim.CatchUp, boundary < catchUp-1)
		want(t, "skipped", skipped(), 3601-catchUp)
		if boundary == catchUp-1 { // the last is in progress until it is done
			s.release(claim.Permit.Token, with(OutcomeFailed))
			s.wait(time.Hour)
			claim = s.poll(1)[0]
			want(t, "skipped by a retry of the last", skipped(), 3601-catchUp)
		}
		s.release(claim.Permit.Token)
	}
	want(t, "then goes on at", s.poll(1)[0].DueAt, birth.Add(3601*time.Second))
}

func TestDeadLettersOfOneEntryAreListedEach(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 1}})
	s.do(&Schedule{Pool: "p", Jobs: []JobSpec{{Tenant: "a", Key: "k", Relative: true, Every: time.Second}}})
	const dead = keptOccurrences + 3
	for range dead {
		r := s.do(&NextDue{Pool: "p", MaxItems: 1})[0].(*NextDueResult)
		s.do(&Release{Token: r.Claims[0].Permit.Token, Outcome: OutcomeFailed, ActualCost: Absent, RetryAfter: Absent})
		s.wait(time.Second)
	}
	if h := s.Health(s.t, s.w, "p")[0]; h.Dead != keptOccurrences {
		t.Errorf("%d dead letters are kept, want %d", h.Dead, keptOccurrences)
	}
	var seen []uint64
	var last ListedJob
	for range dead {
		rows, err := s.Snapshot().ListDead("p", DeadFilter{}, last.Place, 1)
		if err != nil {
			t.Fatal(err)
		}
		if len(rows) == 0 {
			break
		}
		last = rows[0]
		seen = append(seen, last.Place.Letter)
	}
	if len(seen) != keptOccurrences || !slices.IsSorted(seen) || last.DueAt != birth.Add((dead-1)*time.Second) {
		t.Errorf("dead letters %v, the last of %v; want the latest %d in order", seen, last.DueAt.Sub(birth), keptOccurrences)
	}
	s.do(Unschedule{Pool: "p", Tenant: "a", Key: "k"})
	if h := s.Health(s.t, s.w, "p")[0]; h.Dead != 0 || h.Jobs != 0 {
		t.Errorf("%d dead and %d entries after it was unscheduled, want none", h.Dead, h.Jobs)
	}
}

func TestScheduleReportsWorkThatWillNotRun(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 1}})
	schedule := func(id string, spec JobSpec) ScheduledJob {
		return s.do(&Schedule{Pool: "p", RequestID: id, Jobs: []JobSpec{spec}})[0].(*ScheduleResult).Jobs[0]
	}
	job := JobSpec{Tenant: "a", Key: "job", Relative: true, NoRerun: true}
	want(t, "a new job", schedule("", job), ScheduledJob{Status: Scheduled})
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed))
	for range 2 {
		want(t, "a job that failed", schedule("first", job), ScheduledJob{Status: ScheduleUnchanged, dead: true})
	}
	late := JobSpec{Tenant: "a", Key: "late", Relative: true, DeadlineAt: s.w, NoRerun: true}
	want(t, "a past deadline", schedule("second", late), ScheduledJob{Status: Scheduled, dead: true})
	want(t, "its retry", schedule("second", late), ScheduledJob{Status: ScheduleUnchanged, dead: true})
}

func TestALowerMaxReachesAWaitingJob(t *testing.T) {
	for level, claims := range map[FeatureLevel]int{Level9: 0, Level10: 1} {
		policy := PoolPolicy{MaxActive: 1, Cadences: []CadencePolicy{{Name: "slow", Base: 8 * time.Hour, Max: 8 * time.Hour}}}
		s := tellAt(t, level, policy)
		job := in(0, "a", "feed")
		job.Cadence = "slow"
		s.plan(job)
		s.release(s.poll(1)[0].Permit.Token)
		policy.Cadences = []CadencePolicy{{Name: "slow", Base: time.Minute, Max: time.Minute}}
		s.put(policy)
		s.wait(time.Second)
		s.wait(time.Minute)
		want(s, fmt.Sprint("claims at level ", level), len(s.poll(1)), claims)
	}
}
