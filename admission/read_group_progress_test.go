package admission

import (
	"fmt"
	"testing"
	"time"
)

// wantProgress checks tenant a's group june, before and after a restore.
func (s *story) wantProgress(what string, queued, running, dead int64, paused bool) {
	s.Helper()
	twin := *s
	twin.restoreFromSnapshot()
	for _, state := range []*State{s.State, twin.State} {
		got, err := state.GetGroup("p", "a", "june")
		want(s, "the error", err, nil)
		want(s, what, got, GroupProgress{"june", queued, running, dead, paused})
	}
}

func inJune(_ int, e *JobSpec) { e.Group = "june" }

func TestGroupProgressFollowsItsJobs(t *testing.T) {
	s := tell(t, calling())
	s.wantProgress("an unknown tenant", 0, 0, 0, false)
	s.backlog(5, inJune)
	s.plan(JobSpec{Tenant: "b", Key: "other", Group: "june"})
	s.wantProgress("scheduled", 5, 0, 0, false)
	var own []Token
	for _, c := range s.claimCalls(20) {
		if c.Key != "other" {
			own = append(own, c.Permit.Token)
		}
	}
	s.wantProgress("in shared calls", 0, 5, 0, false)
	s.release(own[0], with(OutcomeDone))
	s.release(own[1], with(OutcomeFailed))
	s.release(own[2], with(OutcomeDead))
	s.wantProgress("one done, one retrying and one dead", 1, 2, 1, false)
	s.do(Pause{Pool: "p", Kind: TargetGroup, Tenant: "a", Name: "june"})
	s.redrive(Redrive{Limit: 10})
	s.wantProgress("redriven while paused", 2, 2, 0, true)
	s.do(&CancelEntries{Pool: "p", Tenant: "a", Group: "june"})
	s.wantProgress("cancelled", 0, 0, 0, true)
	other, _ := s.GetGroup("p", "b", "june")
	want(t, "another tenant's group", other, GroupProgress{Name: "june", Running: 1})
}

func TestGroupProgressOfOrderedJobs(t *testing.T) {
	s := tell(t, PoolPolicy{StopAtDeadLetter: true})
	ordered := func(_ int, e *JobSpec) { e.Group, e.LockKey, e.Ordered = "june", "order", true }
	s.backlog(4, ordered)
	first := s.poll(10)
	s.wantProgress("the first runs", 3, 1, 0, false)
	s.release(first[0].Permit.Token, with(OutcomeDead))
	s.wantProgress("behind a dead letter", 3, 0, 1, false)
	s.backlog(1, func(_ int, e *JobSpec) { e.Group, e.LockKey, e.Ordered = "july", "order", true })
	s.wantProgress("the dead letter is replaced in another group", 3, 0, 0, false)
	s.release(s.poll(10)[0].Permit.Token, with(OutcomeDone))
	s.release(s.poll(10)[0].Permit.Token, with(OutcomeDead))
	s.wantProgress("behind the next dead letter", 2, 0, 1, false)
	s.do(&DeleteTenant{Pool: "p", Tenant: "a"})
	s.tickUntilIdle()
	s.wantProgress("the tenant is deleted", 0, 0, 0, false)
}

func TestListGroupsHasOneTenantsGroupsByName(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.backlog(4, func(i int, e *JobSpec) { e.Group = []string{"z", "", "m", "z"}[i] })
	s.plan(JobSpec{Tenant: "b", Key: "k", Group: "b"})
	list := func(tenant, after string, limit int) string {
		groups, _ := s.ListGroups("p", tenant, after, limit)
		return fmt.Sprint(groups)
	}
	want(t, "all", list("a", "", 10), "[{m 1 0 0 false} {z 2 0 0 false}]")
	want(t, "the first", list("a", "", 1), "[{m 1 0 0 false}]")
	want(t, "the rest", list("a", "m", 10), "[{z 2 0 0 false}]")
	want(t, "an unknown tenant", list("c", "", 10), "[]")
}

// BenchmarkGroupProgress reads a group in which a tenth of the jobs is running and a tenth is dead.
func BenchmarkGroupProgress(b *testing.B) {
	for _, n := range []int{1000, 200_000} {
		s := &story{T: &testing.T{}, State: NewAt(LatestLevel()), quick: true}
		s.put(PoolPolicy{MaxActive: 100_000, PermitTTL: time.Minute, Limits: LimitsPolicy{Entries: 2_000_000, EntriesPerTenant: 2_000_000}})
		s.backlog(n, inJune)
		for range n / 500 {
			for _, c := range s.poll(100)[:50] {
				s.release(c.Permit.Token, with(OutcomeDead))
			}
		}
		b.Run(fmt.Sprint("jobs=", n), func(b *testing.B) {
			for b.Loop() {
				if g, _ := s.GetGroup("p", "a", "june"); g.Running != int64(n/10) {
					b.Fatalf("got %+v", g)
				}
			}
		})
	}
}
