package admission

import (
	"fmt"
	"testing"
	"time"
)

// failUntilRefused fills acme's allowance with dead letters, and returns their number.
func (s *story) failUntilRefused(label func(spec *JobSpec, n int)) int {
	n := 0
	return s.untilRefused(func(id string) bool {
		spec := JobSpec{Tenant: "acme", Key: id, MaxAttempts: 1}
		n++
		label(&spec, n)
		if s.plan(spec)[0].Status != Scheduled {
			return false
		}
		s.release(s.claimOne().Permit.Token, with(OutcomeDead))
		return true
	})
}

// redriveAll follows the pages of a redrive until it ends or is refused.
func (s *story) redriveAll() (n int, err *Error) {
	var op Redrive
	for {
		r := s.redrive(op)
		n, op.From = n+r.Count, r.Next
		if r.Next == (DeadCursor{}) {
			return n, r.Err
		}
	}
}

func TestARedriveStopsAtItsTenantsMemory(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.quick = true
	s.do(SetMemoryBudget{testBudget / 4})
	dead := s.failUntilRefused(func(spec *JobSpec, n int) { spec.LockKey = fmt.Sprint(n) })
	rounds := 0
	for left := dead; left > 0; rounds++ {
		n, err := s.redriveAll()
		left -= n
		if n == 0 || (err == nil) != (left == 0) {
			t.Fatalf("with %d of %d dead letters left, a redrive queued %d and returned %v", left, dead, n, err)
		}
		if s.memory.used > s.memory.Budget*6/10 {
			t.Fatalf("after a redrive of %d: %+v", n, s.Memory())
		}
		for range n {
			s.release(s.poll(1)[0].Permit.Token)
		}
	}
	if rounds < 2 {
		t.Errorf("all %d dead letters fitted at once", dead)
	}
}

func TestAFullTenantRedrivesJobsThatShareTheirQueues(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.quick = true
	s.do(SetMemoryBudget{testBudget / 2})
	dead := s.failUntilRefused(func(spec *JobSpec, n int) { spec.LockKey = fmt.Sprint(n % 10) })
	for _, other := range []string{"globex", "initech"} { // they lower its allowance
		s.untilRefused(func(id string) bool {
			return s.plan(JobSpec{Tenant: other, Key: id, DueAt: s.w * 2})[0].Status == Scheduled
		})
	}
	n, err := s.redriveAll()
	want(t, "error", err, nil)
	want(t, "redriven", n, dead)
}

func TestAKeyBucketNeedsRoomForItsQueues(t *testing.T) {
	limit := func(key string, categories ...string) BucketPolicy {
		return BucketPolicy{Name: key, Scope: ScopeKey, Key: key, Capacity: 3, Refill: 3, Period: time.Hour, Categories: NewNames(categories)}
	}
	for name, c := range map[string]struct {
		was, is []BucketPolicy
		want    ErrorReason
	}{
		"a value for each job":    {nil, []BucketPolicy{limit("user")}, LimitReached},
		"one more category":       {[]BucketPolicy{limit("user", "code")}, []BucketPolicy{limit("user", "code", "mail")}, LimitReached},
		"few values":              {nil, []BucketPolicy{limit("domain")}, ""},
		"another category":        {nil, []BucketPolicy{limit("user", "code")}, ""},
		"jobs with a queue today": {[]BucketPolicy{limit("user")}, []BucketPolicy{limit("user"), limit("domain")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			pool := PoolPolicy{Name: "p", Buckets: c.was, Lanes: []LanePolicy{{Name: "all"}}, Categories: map[string]string{"code": "all", "mail": "all"}}
			s := tell(t, pool)
			s.quick = true
			s.do(SetMemoryBudget{testBudget / 4})
			n := 0
			s.untilRefused(func(id string) bool {
				n++
				keys := NewKeys(map[string]string{"user": fmt.Sprint(n), "domain": fmt.Sprint(n % 10)})
				return s.plan(JobSpec{Tenant: "acme", Key: id, Category: "mail", Keys: keys})[0].Status == Scheduled
			})
			pool.Buckets = c.is
			want(t, "error", s.policyError(AnyRevision, pool), c.want)
			for s.pool().sweep.Running {
				s.wait(time.Millisecond)
			}
			want(t, "another tenant's job is accepted", s.schedules("shop", "code")("k"), true)
		})
	}
}
