package admission

import (
	"fmt"
	"testing"
	"time"
)

// wantParked checks that no poll claims, and that neither a worker nor the leader is told to look again before the run ends.
func (s *story) wantParked() {
	s.Helper()
	want(s, "claims beside the run", len(s.poll(10)), 0)
	if wait, ok := s.PollDelay(s.t, s.w, &NextDue{Pool: "p", MaxItems: 1}); ok && wait < time.Second {
		s.Errorf("a poll is sent again in %s", wait)
	}
	if at, ok := s.Due(); ok && at <= s.w {
		s.Error("the leader is told to write a log entry at once")
	}
}

func TestAJobWaitsForTheCancelledRunOfItsKey(t *testing.T) {
	for name, cancel := range map[string]Op{"one": Unschedule{Pool: "p", Tenant: "a", Key: "k"}, "many": &CancelEntries{Pool: "p", Tenant: "a"}} {
		for _, ends := range []string{"released", "expired"} {
			t.Run(name+" "+ends, func(t *testing.T) {
				s := tell(t, PoolPolicy{PermitTTL: time.Minute})
				s.plan(in(0, "a", "k"))
				old := s.poll(1)[0]
				s.do(cancel)
				s.plan(in(0, "a", "k"), in(0, "a", "other"), in(0, "b", "k"))
				for _, c := range s.poll(2) {
					want(t, "the parked job is not claimed", c.Permit.Tenant+c.Key != "ak", true)
					s.release(c.Permit.Token)
				}
				s.restoreFromSnapshot()
				s.put(PoolPolicy{PermitTTL: time.Minute, MaxActive: 9})
				s.wantParked()
				if ends == "released" {
					s.release(old.Permit.Token)
				} else {
					s.wait(time.Minute)
				}
				want(t, "after the run", fmt.Sprint(keys(s.poll(10))), "[k]")
			})
		}
	}
}

func TestRedrivenOccurrencesRunOneAtATime(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 1}, Lanes: []LanePolicy{{Name: "l", Batch: BatchPolicy{Size: 10}}}})
	s.plan(JobSpec{Tenant: "a", Key: "k", Relative: true, Every: time.Hour})
	for range 5 {
		s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed))
		s.wait(time.Hour)
	}
	s.redrive(Redrive{})
	for range 6 {
		claims := s.claimFor(10, func(op *NextDue) { op.Batch = true }).Claims
		want(t, "runs at once", len(claims), 1)
		s.wantParked()
		s.release(claims[0].Permit.Token)
	}
	want(t, "runs at the end", len(s.poll(10)), 0)
}

func TestARunBeginsBesideARetryFromAfterAStepBack(t *testing.T) {
	s := tell(t, PoolPolicy{Retry: RetryPolicy{MaxAttempts: 2, Base: time.Second, Max: time.Second}})
	s.plan(JobSpec{Tenant: "a", Key: "k", Relative: true, Every: time.Hour})
	s.release(s.poll(1)[0].Permit.Token, with(OutcomeDead))
	s.wait(time.Hour)
	second := s.poll(1)[0]
	s.passes(0, -time.Minute)
	s.release(second.Permit.Token, with(OutcomeFailed))
	s.wait(10 * time.Second)
	s.redrive(Redrive{})
	redriven := s.poll(10)
	want(t, "runs at once", len(redriven), 1)
	s.release(redriven[0].Permit.Token)
	s.wait(time.Minute)
	want(t, "the retry", s.poll(1)[0].Attempt, 2)
}

// Tokens do not help a job while another run holds its key.
func TestAJobBehindARunHasNoRetryAfter(t *testing.T) {
	s := tell(t, PoolPolicy{Buckets: []BucketPolicy{{Name: "rate", Scope: ScopePool, Capacity: 1, Refill: 1, Period: time.Second}}})
	s.plan(in(0, "a", "k"))
	old := s.poll(1)[0]
	s.do(Unschedule{Pool: "p", Tenant: "a", Key: "k"})
	s.plan(in(0, "a", "k"))
	s.wantRetryTimes("a", Absent)
	s.release(old.Permit.Token)
	s.wantRetryTimes("a", time.Second)
}

// Level 8 queues a job beside the cancelled run that it replaces.
func TestUpgradeParksAJobBesideARunOfItsKey(t *testing.T) {
	s := tellAt(t, Level8, PoolPolicy{})
	s.plan(in(0, "a", "k"))
	old := s.poll(1)[0]
	want(t, "status", s.status(JobSpec{Tenant: "a", Key: "k", Group: "g"}).Status, ScheduleReplaced)
	s.restoreFromSnapshot()
	s.do(Upgrade{Level: Level9})
	s.wantParked()
	s.release(old.Permit.Token)
	want(t, "after the run", fmt.Sprint(keys(s.poll(10))), "[k]")
}
