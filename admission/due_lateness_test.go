package admission

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func (s *story) wantLateness(stage JobStage, late ...time.Duration) {
	s.Helper()
	var wanted []Lateness
	for _, d := range late {
		wanted = append(wanted, Lateness{"p", "default", stage, d})
	}
	if got := s.Lateness(); !slices.Equal(got, wanted) {
		s.Errorf("lateness is %v, want %v", got, wanted)
	}
}

func TestARunHasOneFirstClaimAndOneCompletion(t *testing.T) {
	for name, again := range map[string]func(*story, Token){
		"failed":      func(s *story, claim Token) { s.release(claim, with(OutcomeFailed)) },
		"throttled":   func(s *story, claim Token) { s.release(claim, with(OutcomeThrottled)) },
		"not started": func(s *story, claim Token) { s.release(claim, with(OutcomeNotStarted)) },
		"snoozed":     func(s *story, claim Token) { s.release(claim, with(OutcomeSnoozed)) },
		"expired":     func(*story, Token) {},
		"redriven": func(s *story, claim Token) {
			s.release(claim, with(OutcomeDead))
			s.redrive(Redrive{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := tell(t, PoolPolicy{PermitTTL: time.Minute})
			s.plan(in(time.Minute, "a", "job"))
			s.wait(time.Minute + 7*time.Second)
			claim := s.poll(1)[0].Permit.Token
			s.wantLateness(StageFirstClaim, 7*time.Second)
			again(s, claim)
			s.wait(30 * time.Minute)
			s.wait(30 * time.Minute)
			s.State = restored(s, s.State)
			claim = s.poll(1)[0].Permit.Token
			s.wantLateness(StageFirstClaim)
			s.release(claim)
			s.wantLateness(StageDone, time.Hour+7*time.Second)
			s.release(claim)
			s.wantLateness(StageDone)
		})
	}
}

func TestEachOccurrenceHasItsOwnLateness(t *testing.T) {
	for name, c := range map[string]struct{ every, nextRunIn time.Duration }{"recurring": {every: time.Hour}, "named": {nextRunIn: time.Hour}} {
		t.Run(name, func(t *testing.T) {
			s := tell(t, PoolPolicy{})
			s.plan(JobSpec{Tenant: "a", Key: "job", Relative: true, Every: c.every})
			s.release(s.poll(1)[0].Permit.Token, func(r *Release) { r.NextRunIn = c.nextRunIn })
			s.wait(time.Hour + time.Second)
			claim := s.poll(1)[0].Permit.Token
			s.wantLateness(StageFirstClaim, time.Second)
			s.wait(time.Second)
			s.release(claim)
			s.wantLateness(StageDone, 2*time.Second)
		})
	}
}

// oldestDue returns the first lane's ages above 0, over all pages, at a time after the last log entry.
func (s *story) oldestDue(after time.Duration) (text string, pages int) {
	ages := map[string]time.Duration{}
	add := func(why string, age time.Duration) {
		if age > 0 {
			ages[why] = max(ages[why], age)
		}
	}
	for from := uint32(0); pages == 0 || from != 0; pages++ {
		var lanes []OldestDue
		lanes, from = s.OldestDue(s.t.Add(after), s.w.Add(after), "p", from)
		add("retrying", lanes[0].Retrying)
		for why, age := range lanes[0].Held {
			add(Reason(why).String(), age)
		}
	}
	return fmt.Sprint(ages), pages
}

func TestOldestDueJobAndItsLimitByWhatHoldsIt(t *testing.T) {
	hourly := func(name string, scope Scope, capacity int64) BucketPolicy {
		return BucketPolicy{Name: name, Scope: scope, Capacity: capacity, Refill: 1, Period: time.Hour}
	}
	perUser := hourly("per_user", ScopeKey, 1)
	perUser.Key = "user"
	retryLater := RetryPolicy{Base: 10 * time.Hour, Max: 10 * time.Hour}
	claimOne := func(s *story) { s.poll(1) }
	failOne := func(s *story) { s.release(s.poll(1)[0].Permit.Token, with(OutcomeFailed)) }
	for name, c := range map[string]struct {
		pool        PoolPolicy
		job         JobSpec
		hold        func(*story)
		ages, limit string
	}{
		"no worker": {hold: claimOne, ages: "WORKER_WAIT:16m0s"},
		"ordered behind a retry": {
			pool: PoolPolicy{Retry: retryLater}, job: JobSpec{LockKey: "endpoint", Ordered: true}, hold: failOne,
			ages: "LOCK_BUSY:16m0s retrying:16m0s", limit: "lock_key",
		},
		"retrying": {pool: PoolPolicy{Retry: retryLater}, hold: func(s *story) { failOne(s); failOne(s) }, ages: "retrying:16m0s"},
		"lock":     {job: JobSpec{LockKey: "endpoint"}, hold: claimOne, ages: "LOCK_BUSY:16m0s", limit: "lock_key"},
		"paused tenant": {
			hold: func(s *story) { s.do(Pause{Pool: "p", Kind: TargetTenant, Name: "a"}) }, ages: "PAUSED:16m0s", limit: "paused",
		},
		"paused group": {
			job: JobSpec{Group: "g"}, hold: func(s *story) { s.do(Pause{Pool: "p", Kind: TargetGroup, Tenant: "a", Name: "g"}) }, ages: "PAUSED:16m0s", limit: "paused_group",
		},
		"pool slots": {pool: PoolPolicy{MaxActive: 1}, hold: claimOne, ages: "POOL_CAP:16m0s", limit: "max_active"},
		"pool bucket": {
			pool: PoolPolicy{Buckets: []BucketPolicy{hourly("roomy", ScopePool, 9), hourly("provider", ScopePool, 1)}}, hold: claimOne,
			ages: "POOL_RATE:16m0s", limit: "provider",
		},
		"tenant bucket": {
			pool: PoolPolicy{Buckets: []BucketPolicy{hourly("roomy", ScopeTenant, 9), hourly("plan", ScopeTenant, 1)}}, hold: claimOne,
			ages: "TENANT_RATE:16m0s", limit: "plan",
		},
		"key bucket": {
			pool: PoolPolicy{Buckets: []BucketPolicy{perUser}}, job: JobSpec{Keys: NewKeys(map[string]string{"user": "u"})}, hold: claimOne,
			ages: "KEY_RATE:16m0s", limit: "per_user",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.pool.PermitTTL = time.Hour
			s := tell(t, c.pool)
			for _, key := range []string{"first", "second"} {
				c.job.Tenant, c.job.Key, c.job.Relative = "a", key, true
				s.plan(c.job)
			}
			c.hold(s)
			s.wait(16 * time.Minute)
			ages, _ := s.oldestDue(0)
			want(t, "ages", ages, "map["+c.ages+"]")

			var limit string
			for _, row := range s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", Tenant: "a"}).Held {
				limit = row.Limit
			}
			want(t, "limit", limit, c.limit)
		})
	}
}

func TestAJobAgesWithoutLogEntries(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.plan(in(time.Minute, "a", "job"))
	ages, _ := s.oldestDue(time.Second)
	want(t, "before it is due", ages, "map[]")
	ages, _ = s.oldestDue(17 * time.Minute)
	want(t, "afterwards", ages, "map[WORKER_WAIT:16m0s]")
}

func TestOldestDueReadsTenantsInPages(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.quick = true
	s.plan(JobSpec{Tenant: "a", Key: "job", Group: "g", Relative: true})
	s.do(Pause{Pool: "p", Kind: TargetGroup, Tenant: "a", Name: "g"})
	s.wait(time.Minute)
	for i := range 2 * oldestDuePage {
		s.plan(in(0, fmt.Sprint("tenant-", i), "job"))
		s.wait(10 * time.Millisecond)
	}
	ages, pages := s.oldestDue(0)
	want(t, "ages", ages, "map[PAUSED:1m10s WORKER_WAIT:10s]")
	want(t, "pages", pages, 3)
}
