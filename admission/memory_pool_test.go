package admission

import (
	"fmt"
	"testing"
	"time"
)

// tellWithNoisyPool returns a story under a budget, with the quiet pool "p" and the pool "noisy".
func tellWithNoisyPool(t *testing.T, quiet, noisy PoolPolicy) *story {
	t.Helper()
	s := tellWithBudget(t)
	quiet.Name, noisy.Name = "p", "noisy"
	noisy.Limits.NewTenantsPerSecond = 1 << 20
	if r := s.do(ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{quiet, noisy}}, ExpectedRevision: AnyRevision})[0].(*PolicyResult); r.Err != nil {
		t.Fatal(r.Err)
	}
	return s
}

func TestNewNamesInOnePoolLeaveOthersOpen(t *testing.T) {
	for name, noisy := range map[string]PoolPolicy{
		"a quota":  {Buckets: []BucketPolicy{{Name: "quota", Scope: ScopeTenant, Capacity: 1000, OneShot: true}}},
		"a ledger": {Usage: UsagePolicy{Enabled: true}},
	} {
		t.Run(name, func(t *testing.T) {
			s := tellWithNoisyPool(t, PoolPolicy{}, noisy)
			s.schedules("old", "")("first")
			flood := s.untilRefused(func(id string) bool {
				s.wait(time.Second)
				return s.acquire(&Acquire{Pool: "noisy", Tenant: id, Cost: 1, RateOnly: true}).Shed == nil
			})
			jobs := s.untilRefused(s.schedules("old", ""))
			names := s.untilRefused(func(id string) bool { return s.schedules(id, "")("k") })
			if flood < 1500 || jobs < 400 || names < 40 {
				t.Errorf("after %d names in one pool, another accepted %d jobs and %d names: %+v", flood, jobs, names, s.Memory())
			}
		})
	}
}

func TestOnePoolsRowsDoNotCrowdAnothers(t *testing.T) {
	policy := PoolPolicy{Events: EventsPolicy{Enabled: true}, Usage: UsagePolicy{Enabled: true, RowsPerDay: 100_000, By: NewNames([]string{"user"})}}
	s := tellWithNoisyPool(t, policy, policy)
	expire := func(pool string, n int) (eventBytes, usageRows int64) {
		for i := range n {
			id := fmt.Sprintf("%0200d", i)
			s.acquire(&Acquire{Pool: pool, Tenant: pool, Cost: 1, TTL: time.Millisecond, WorkerID: id, Keys: NewKeys(map[string]string{"user": id})})
			s.wait(time.Millisecond)
		}
		held := s.memory.heldBy(pool, firstHistoryTable)
		return held[eventTable], s.pools.byName(pool).usage.RowsOf(pool)
	}
	expire("noisy", 10_000)
	events, usage := expire("p", 20)
	if events < 20*400 || usage != 20 {
		t.Errorf("20 expired permits left only %d bytes of events and %d rows of usage: %+v", events, usage, s.Memory())
	}
}

func TestATenantsBacklogCountsInAllPools(t *testing.T) {
	accepted := func(pools ...string) int {
		s := tellWithNoisyPool(t, PoolPolicy{}, PoolPolicy{})
		s.do(SetMemoryBudget{testBudget / 4})
		return len(pools) * s.untilRefused(func(id string) bool {
			for _, pool := range pools {
				if s.do(&Schedule{Pool: pool, Jobs: []JobSpec{{Tenant: "acme", Key: id}}})[0].(*ScheduleResult).Jobs[0].Status != Scheduled {
					return false
				}
			}
			return true
		})
	}
	inOne := accepted("p")
	want(t, "jobs in the other pool alone", accepted("noisy"), inOne)
	if inBoth := accepted("p", "noisy"); inBoth > inOne || inBoth < inOne*9/10 {
		t.Errorf("two pools accepted %d of the tenant's jobs, want about the %d that one accepts", inBoth, inOne)
	}
}
