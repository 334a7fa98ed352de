package admission

import (
	"slices"
	"testing"
	"time"
)

func TestAListingLongerThanOneScanHasEachJobOnce(t *testing.T) {
	const jobs, size = 2*leastListed + 500, 1000
	s := newBench(backlogPolicy())
	s.load(jobs, plainJob)
	listing, _ := s.Snapshot().NewJobListing(ListFilter{Pool: "p"}, beginning, 0)
	late := plainJob(leastListed - 1) // it moves from the first scan to the last
	late.DueIn = time.Hour
	s.apply(0, &Schedule{Pool: "p", Jobs: []JobSpec{late}})
	var got []string
	for more := true; more; {
		page, _ := listing.Next(s.Snapshot(), size)
		for _, row := range page[:min(size, len(page))] {
			got = append(got, row.Key)
		}
		more = len(page) > size
	}
	var want []string
	for i := range jobs {
		if i != leastListed-1 {
			want = append(want, scatteredID(i))
		}
	}
	if want = append(want, late.Key); !slices.Equal(got, want) {
		t.Errorf("listed %d jobs, want %d in order", len(got), len(want))
	}
}

func TestAnUpgradeChargesABacklogAsPacked(t *testing.T) {
	const jobs, budget = 3000, 360 << 20
	s := &bench{State: NewAt(Level10)}
	s.w = birth
	policy := backlogPolicy()
	policy.Name, policy.Limits = "p", LimitsPolicy{}
	s.apply(0, ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{policy}}, ExpectedRevision: AnyRevision}, SetMemoryBudget{budget})
	s.load(jobs, campaignJob)
	charge := func() int64 { return s.memory.totals(firstHistoryTable)[jobTable] / jobs }
	if got := charge(); got != 688 {
		t.Errorf("a job is charged %d bytes before", got)
	}
	s.apply(0, Upgrade{Level: Level11})
	for _, when := range []string{"after the upgrade", "after a restore"} {
		limits := s.pools.list[0].limits
		if got := charge(); got != 81 || limits.EntriesPerTenant*got < budget || limits.DedupeKeys*47 < budget {
			t.Errorf("%s, a job is charged %d bytes, and the limits are %+v", when, got, limits)
		}
		s.State = restored(t, s.State)
	}
}
