package admission

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// yieldingPool has a lane "high" for the category "urgent", and a lane "low" that yields.
func yieldingPool(marks YieldPolicy) PoolPolicy {
	return PoolPolicy{
		PermitTTL:  time.Hour,
		Lanes:      []LanePolicy{{Name: "high"}, {Name: "low", Yield: &marks}},
		Categories: map[string]string{"urgent": "high"},
	}
}

// urgentEntries schedules n due entries of the tenant in the high lane.
func urgentEntries(tenant string, n int) *Schedule {
	op := &Schedule{Pool: "p"}
	for i := range n {
		spec := in(0, tenant, fmt.Sprint(i))
		spec.Category = "urgent"
		op.Entries = append(op.Entries, spec)
	}
	return op
}

// While a tenant gets all that its own limits allow, its backlog does not stop the lane
// below, however deep or old it is [I15].
func TestCappedBacklogStopsNoLane(t *testing.T) {
	const backlog = 40
	rapid.Check(t, func(r *rapid.T) {
		policy := yieldingPool(YieldPolicy{Above: 10, Resume: 5, AboveAge: 3 * time.Second})
		limit := number(r, "limit", 1, 3)
		var ops []Op
		switch one(r, "limited by", "max_active", "lane_max_active", "bucket") {
		case "max_active":
			policy.Defaults.MaxActive = limit
		case "lane_max_active":
			policy.Defaults.LaneMaxActive = map[string]int64{"high": limit}
		case "bucket":
			policy.Buckets = perSecond(ScopeTenant, limit)
			policy.Buckets[0].PerPermit = odds(r, "per permit", 2)
		}
		switch one(r, "backlog of", "entries", "waiters", "reports") {
		case "entries":
			ops = append(ops, urgentEntries("capped", backlog))
		case "waiters":
			for range backlog {
				ops = append(ops, &Acquire{Pool: "p", Tenant: "capped", Category: "urgent", Cost: 1, MaxWait: time.Minute})
			}
		case "reports":
			ops = append(ops, &ReportDemand{Pool: "p", Tenant: "capped", Category: "urgent", Backlog: backlog, TTL: time.Minute})
		}
		s := tell(t, policy)
		for second := range 8 {
			ops = append(ops, &NextDue{Pool: "p", MaxItems: backlog}, &Acquire{Pool: "p", Tenant: "bulk", Cost: 1})
			results := s.entry(Entry{Index: s.index + 1, T: s.t.Add(time.Second), W: s.w.Add(time.Second), Ops: ops})
			if shed := results[len(ops)-1].(*AcquireResult).Decision.Shed; shed != nil {
				r.Fatalf("second %d: the low lane was shed with %s", second, shed.Reason)
			}
			ops = nil
			for row := range s.Snapshot().Rows() {
				if permit, ok := row.(PermitRow); ok {
					ops = append(ops, &Release{Token: permit.Token, Outcome: OutcomeDone, ActualCost: Absent, RetryAfter: Absent})
				}
			}
		}
	})
}

func TestLaneYieldsOnceTokensCoverTheBacklog(t *testing.T) {
	policy := yieldingPool(YieldPolicy{Above: 10, Resume: 5})
	policy.Buckets = perSecond(ScopeTenant, 100)
	s := tell(t, policy)
	s.acquire(&Acquire{Pool: "p", Tenant: "a", Cost: 100})
	s.do(urgentEntries("a", 50))
	s.wait(10 * time.Second)
	s.granted("bulk")
	s.wait(time.Second)
	s.shed("bulk", LaneYield)
}

func TestBacklogAgesFromWhenItsCapLifts(t *testing.T) {
	policy := yieldingPool(YieldPolicy{Above: Absent, Resume: Absent, AboveAge: 3 * time.Second})
	policy.Overrides = []TenantPolicy{{ID: "a", MaxActive: 1}}
	s := tell(t, policy)
	s.do(urgentEntries("a", 50))
	claim := s.poll(1)[0]
	s.wait(time.Minute)
	s.release(claim.Permit.Token)
	s.State = restored(t, s.State)
	s.wait(3 * time.Second)
	s.granted("bulk")
	s.wait(time.Millisecond)
	s.shed("bulk", LaneYield)
}

func TestBacklogBeyondTheScanLimitCountsInFull(t *testing.T) {
	policy := yieldingPool(YieldPolicy{Above: yieldScanLimit + 10})
	policy.Defaults.MaxActive, policy.Limits.NewTenantsPerSecond = 1, 2*yieldScanLimit
	s := tell(t, policy)
	report := func(i int) Op {
		return &ReportDemand{Pool: "p", Tenant: fmt.Sprint(i), Category: "urgent", Backlog: 50}
	}
	var ops []Op
	for i := range yieldScanLimit {
		ops = append(ops, report(i))
	}
	s.do(ops...)
	s.granted("bulk")
	s.do(report(yieldScanLimit))
	s.shed("more bulk", LaneYield)
}
