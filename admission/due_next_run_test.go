package admission

import (
	"testing"
	"time"
)

func nextAt(at Wall) func(*Release) { return func(r *Release) { r.NextRunAt = at } }

func snoozing(d time.Duration) func(*Release) {
	return func(r *Release) { r.Outcome, r.NextRunIn = OutcomeSnoozed, d }
}

// claimOne claims the only due job.
func (s *story) claimOne() Claim {
	s.Helper()
	claims := s.poll(9)
	if len(claims) != 1 {
		s.Fatalf("%d jobs are due, want one", len(claims))
	}
	return claims[0]
}

func TestADeadlineCountsFromEachRun(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(JobSpec{Tenant: "a", Key: "download", DueAt: s.w, DeadlineIn: 12 * time.Hour})
	for range 3 {
		s.release(s.claimOne().Permit.Token, snoozing(11*time.Hour))
		s.wait(11 * time.Hour)
		s.release(s.claimOne().Permit.Token, nextAt(s.w.Add(13*time.Hour)))
		s.restoreFromSnapshot()
		was := *s.found("a", "download")
		repaired := timeRepair{now: s.w, origin: s.w}.job(was)
		want(t, "the deadline after a repair of the clock", repaired.deadline(), was.deadline())
		s.wait(13 * time.Hour)
	}
	s.release(s.claimOne().Permit.Token, snoozing(13*time.Hour))
	s.wait(12 * time.Hour)
	want(t, "a run that snoozes beyond its deadline", s.found("a", "download").state, jobDead)
}

func TestARedriveRemovesTheDeadlineOfOneRun(t *testing.T) {
	for spec, state := range map[*JobSpec]jobState{{DeadlineIn: time.Hour}: jobDead, {DeadlineAt: birth.Add(time.Hour)}: jobQueued} {
		s := tell(t, PoolPolicy{})
		spec.Tenant, spec.Key, spec.DueAt = "a", "download", s.w
		s.plan(*spec)
		s.wait(2 * time.Hour)
		s.redrive(Redrive{})
		s.release(s.claimOne().Permit.Token, nextAt(s.w.Add(time.Hour)))
		s.restoreFromSnapshot()
		s.wait(3 * time.Hour)
		want(t, "the next run, two hours late", s.found("a", "download").state, state)
	}
}

func TestAnHourlyReportSkipsNoHour(t *testing.T) {
	for _, every := range []time.Duration{0, time.Hour} {
		s := tell(t, PoolPolicy{})
		s.plan(JobSpec{Tenant: "a", Key: "report", DueAt: s.w, Every: every})
		s.wait(3*time.Hour + time.Minute) // the workers were down
		for hour := range 4 {
			c := s.claimOne()
			want(t, "due at", c.DueAt.Sub(birth), time.Duration(hour)*time.Hour)
			s.release(c.Permit.Token, nextAt(c.DueAt.Add(time.Hour)))
			s.restoreFromSnapshot()
		}
		want(t, "runs before the next hour", len(s.poll(9)), 0)
	}
}

func TestAPastNextRunPassesNoJob(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(in(0, "a", "report"))
	token := s.claimOne().Permit.Token
	s.plan(in(0, "a", "other"))
	s.wait(time.Second)
	s.release(token, nextAt(s.w.Add(-time.Hour)))
	want(t, "first", s.poll(1)[0].Key, "other")
}

func TestAChangedRecurringJobKeepsItsNextRun(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		end     func(*Release)
		next    time.Duration
		dueAt   Wall
		attempt int32
	}{
		"done":    {with(OutcomeDone), 21 * time.Hour, birth.Add(21 * time.Hour), 1},
		"named":   {nextAt(birth.Add(2 * day)), 2 * day, birth.Add(2 * day), 1},
		"snoozed": {snoozing(time.Hour), time.Hour, birth.Add(-3 * time.Hour), 1},
		"failed":  {with(OutcomeFailed), time.Minute, birth.Add(-3 * time.Hour), 2},
		"dead":    {with(OutcomeDead), 21 * time.Hour, birth.Add(21 * time.Hour), 1},
	} {
		for _, whileRunning := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				s := tell(t, PoolPolicy{Retry: RetryPolicy{Base: time.Minute, Max: time.Minute}})
				digest := JobSpec{Tenant: "a", Key: "digest", DueAt: birth.Add(-30*day - 3*time.Hour), Every: day, CatchUpLatest: true}
				s.plan(digest)
				token := s.claimOne().Permit.Token
				if !whileRunning {
					s.release(token, c.end)
				}
				digest.MaxHold, digest.Group, digest.DeadlineIn = time.Minute, "g", 12*time.Hour
				want(t, "result", s.plan(digest)[0], ScheduledJob{Status: ScheduleReplaced})
				s.restoreFromSnapshot()
				if whileRunning {
					s.release(token, c.end)
				}
				want(t, "runs at once", len(s.poll(9)), 0)
				want(t, "the same call again", s.plan(digest)[0].Status, ScheduleUnchanged)
				s.wait(c.next)
				next := s.claimOne()
				want(t, "the next run", [3]any{next.DueAt, next.Attempt, next.Group}, [3]any{c.dueAt, c.attempt, "g"})
			})
		}
	}
}

func TestAChangeKeepsTheDeadlineOfARunThatCatchesUp(t *testing.T) {
	s := tell(t, PoolPolicy{})
	report := JobSpec{Tenant: "a", Key: "report", DueAt: s.w, Every: time.Hour, DeadlineIn: 30 * time.Minute}
	s.plan(report)
	s.release(s.claimOne().Permit.Token, nextAt(s.w.Add(-3*time.Hour)))
	s.release(s.claimOne().Permit.Token, snoozing(time.Minute))
	report.MaxHold = time.Minute
	s.plan(report)
	s.wait(time.Minute)
	want(t, "due at", s.claimOne().DueAt.Sub(birth), -3*time.Hour)
}

func TestAChangeToLatestEndsACatchUp(t *testing.T) {
	s := tell(t, PoolPolicy{})
	report := JobSpec{Tenant: "a", Key: "report", DueAt: s.w.Add(-30 * time.Hour), Every: time.Hour}
	s.plan(report)
	s.release(s.claimOne().Permit.Token)
	report.CatchUpLatest = true
	s.plan(report)
	c := s.claimOne()
	want(t, "due at", c.DueAt, s.w)
	s.release(c.Permit.Token)
	want(t, "further runs", len(s.poll(9)), 0)
}

func TestANewTimingStartsARecurringJobAgain(t *testing.T) {
	for level, change := range map[FeatureLevel]JobSpec{Level11: {Every: time.Minute}, Level10: {Every: time.Hour, MaxHold: time.Minute}} {
		s := tellAt(t, level, PoolPolicy{})
		s.plan(JobSpec{Tenant: "a", Key: "sync", Relative: true, Every: time.Hour})
		s.release(s.claimOne().Permit.Token)
		change.Tenant, change.Key, change.Relative = "a", "sync", true
		s.plan(change)
		s.claimOne()
	}
}

func TestANamedRunInThePastSkipsNothingTwice(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(JobSpec{Tenant: "a", Key: "report", DueAt: s.w, Every: time.Hour, CatchUpLatest: true})
	s.release(s.claimOne().Permit.Token, nextAt(s.w.Add(-time.Minute)))
	s.wait(5 * time.Hour)
	for _, dueAt := range []time.Duration{-time.Minute, 5*time.Hour - time.Minute} {
		c := s.claimOne()
		want(t, "due at", c.DueAt.Sub(birth), dueAt)
		s.release(c.Permit.Token, with(OutcomeDone))
	}
	want(t, "skipped", s.pool().skipped, 4)
}
