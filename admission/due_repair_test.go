package admission

import (
	"strconv"
	"testing"
	"time"
)

const (
	rightTime = Wall(1_900_000_000 * time.Second)
	yearAhead = rightTime + Wall(365*24*time.Hour)
)

// scheduledAhead returns a state whose entries were scheduled during a jump, and a function that applies a log
// entry a millisecond later, on the corrected clock.
func scheduledAhead(t *testing.T, specs ...JobSpec) (*State, func(*State)) {
	t.Helper()
	s := NewAt(LatestLevel())
	s.Apply(Entry{Index: 1, T: 1, W: rightTime, Ops: []Op{ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{{Name: "p"}}}, ExpectedRevision: AnyRevision}}})
	s.Apply(Entry{Index: 2, T: 1, W: yearAhead, Ops: []Op{&Schedule{Pool: "p", Jobs: specs}}})
	if s.JobCount() != len(specs) {
		t.Fatalf("%d of %d entries were scheduled", s.JobCount(), len(specs))
	}
	return s, func(s *State) {
		at := s.t.Add(time.Millisecond)
		s.Apply(Entry{Index: s.index + 1, T: at, W: rightTime + Wall(at)})
	}
}

func dueTimes(s *State) map[Wall]int {
	counts := map[Wall]int{}
	for _, e := range s.due.jobs.list() {
		counts[e.due]++
	}
	return counts
}

func TestRepairIsBoundedAndKeepsTheOrder(t *testing.T) {
	specs := make([]JobSpec, 6000)
	for i := range specs {
		specs[i] = JobSpec{Tenant: "t" + strconv.Itoa(i%3), Key: strconv.Itoa(i), Relative: true}
	}
	s, tick := scheduledAhead(t, specs...)
	for left := len(specs); left > 0; {
		tick(s)
		moved := left - dueTimes(s)[yearAhead]
		if left -= moved; moved == 0 || moved > sweepBudget/sweepMoveCost {
			t.Fatalf("one log entry moved %d entries", moved)
		}
		image := s.Snapshot()
		var err error
		s, err = Restore(image.Header(), func(yield func(Row, error) bool) {
			image.Rows()(func(row Row) bool { return yield(row, nil) })
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, ticks := s.Deadline(); ticks != (left > 0) {
			t.Fatalf("with %d entries left, a deadline is %v", left, ticks)
		}
	}
	if times := dueTimes(s); len(times) != 1 {
		t.Errorf("the entries have %d due times, so their order has changed", len(times))
	}
}

func TestRepairMovesRelativeTimes(t *testing.T) {
	s, tick := scheduledAhead(t,
		JobSpec{Tenant: "a", Key: "relative", Relative: true},
		JobSpec{Tenant: "a", Key: "absolute", DueAt: yearAhead},
		JobSpec{Tenant: "a", Key: "starts next year", DueAt: yearAhead, Every: time.Minute},
	)
	tick(s)
	if dueTimes(s)[yearAhead] != 2 || s.jumps == (ClockRow{}) {
		t.Errorf("the state has due times %v and stores %+v, want 2 next year", dueTimes(s), s.jumps)
	}
	if depth := s.Health(s.t, s.w, "p")[0].Lanes[0].Depth; depth != 1 {
		t.Errorf("%d entries count as due, want 1", depth)
	}
}
