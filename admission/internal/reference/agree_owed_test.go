package reference

import (
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// owedLow has a lane "low" that is owed the only slot, which is free, and in which tenant a reports demand.
func owedLow(t *testing.T) *scripted {
	s := script(t, admission.PoolPolicy{
		MaxActive:  1,
		Lanes:      []admission.LanePolicy{{Name: "high"}, {Name: "low", MinShare: 30}},
		Categories: map[string]string{"urgent": "high"},
		Defaults:   admission.TenantPolicy{PreferredActive: new(int64(1))},
	})
	holder := s.acquire(urgent("b"))
	s.do(0, &admission.ReportDemand{Pool: "p", Tenant: "a", Backlog: 1})
	s.do(time.Second, done(holder))
	return s
}

func urgent(tenant string) *admission.Acquire {
	return &admission.Acquire{Pool: "p", Tenant: tenant, Category: "urgent", Cost: 1}
}

func TestAReportInAnOwedLaneKeepsASlotFromHigherLanes(t *testing.T) {
	s := owedLow(t)
	want(t, "reason", refusal(t, s.do(0, urgent("b"))[0]).Reason, admission.ReclaimWait)

	jobs := plan("b", "k")
	jobs.Jobs[0].Category = "urgent"
	poll := s.do(0, jobs, &admission.NextDue{Pool: "p", MaxItems: 1})[1].(*admission.NextDueResult)
	want(t, "claims", len(poll.Claims), 0)
}

func TestAWaiterWaitsForAReportInAnOwedLane(t *testing.T) {
	s, op := owedLow(t), urgent("b")
	op.MaxWait = time.Minute
	s.do(0, op)
	want(t, "waiters while the report lasts", len(s.n.waiters), 1)
	s.do(4 * time.Second)
	want(t, "permits after it", len(s.n.permits), 1)
}

func TestAnOwedLaneTakesASlotThatIsKeptInAHigherLane(t *testing.T) {
	s := owedLow(t)
	s.do(0, &admission.ReportDemand{Pool: "p", Tenant: "b", Category: "urgent", Backlog: 1})
	want(t, "granted", granted(s.do(0, ask("a", 1))[0]), true)
}
