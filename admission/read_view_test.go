package admission

import (
	"fmt"
	"testing"
	"time"
)

// wantRetryTimes checks the retry times of a tenant's rows, in a View and in Shedding.
func (s *story) wantRetryTimes(tenant string, wanted ...time.Duration) {
	s.Helper()
	var inView, inShedding []time.Duration
	view, _ := s.View(s.t, s.w, "p")
	for row := range view.All(HeldFilter{Tenant: tenant}) {
		inView = append(inView, row.RetryAfter)
	}
	for _, row := range s.Shedding(s.t, s.w, SheddingQuery{Pool: "p", Tenant: tenant, Unclaimed: true}).Held {
		inShedding = append(inShedding, row.RetryAfter)
	}
	want(s, "retry times in a View", fmt.Sprint(inView), fmt.Sprint(wanted))
	want(s, "retry times in Shedding", fmt.Sprint(inShedding), fmt.Sprint(wanted))
}

// The next token is not a job's if it is set aside for another category of the lane.
func TestViewHasNoRetryAfterBehindAnotherCategory(t *testing.T) {
	p := twoKinds()
	p.Buckets = []BucketPolicy{{Name: "rate", Scope: ScopePool, Capacity: 1, Refill: 1, Period: time.Second}}
	s := tell(t, p)
	s.granted("z")
	s.scheduleKind("first", "export", 1)
	s.scheduleKind("acme", "email", 1)
	s.claimKind(1, "email")
	s.wantRetryTimes("acme", time.Second)
	s.claimKind(1, "export")
	s.wantRetryTimes("acme", Absent)
	s.wantRetryTimes("first", time.Second)
}

// A tenant's next token is not a job's if it is set aside for the tenant's job of another category.
func TestViewHasNoRetryAfterBehindOwnTokens(t *testing.T) {
	p := twoKinds()
	p.Buckets = []BucketPolicy{{Name: "own", Scope: ScopeTenant, Capacity: 1, Refill: 1, Period: time.Second}}
	s := tell(t, p)
	s.granted("acme")
	s.scheduleKind("acme", "export", 1)
	s.claimKind(1, "export")
	s.wantRetryTimes("acme", time.Second)
	s.scheduleKind("acme", "email", 1)
	s.wantRetryTimes("acme", Absent, time.Second) // email, export
}

// Tokens do not help a job while its tenant's only slot is kept for a higher lane, whose worker may be busy.
func TestViewHasNoRetryAfterBehindAKeptSlot(t *testing.T) {
	s := tell(t, PoolPolicy{
		Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, Categories: map[string]string{"urgent": "high", "bulk": "low"},
		Defaults: TenantPolicy{MaxActive: 1},
		Buckets:  []BucketPolicy{{Name: "rate", Scope: ScopePool, Capacity: 1, Refill: 1, Period: time.Minute}},
	})
	s.scheduleKind("acme", "urgent", 1)
	s.scheduleKind("acme", "bulk", 2)
	s.release(s.poll(1, "low")[0].Permit.Token)
	s.poll(1, "high")
	s.wait(20 * time.Second) // the poll lease ends
	s.wantRetryTimes("acme", 40*time.Second, Absent)
}
