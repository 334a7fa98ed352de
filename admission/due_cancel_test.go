package admission

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// cancelAll runs a CancelEntries to its end, and calls between after each log entry.
func cancelAll(s *State, op CancelEntries, between func()) (cancelled int64, calls int) {
	for {
		res := s.Apply(Entry{Index: s.index + 1, T: s.t, W: s.w, Ops: []Op{&op}})[0].(*CancelResult)
		cancelled, calls = cancelled+res.Cancelled, calls+1
		if between(); res.Next == (CancelCursor{}) {
			return cancelled, calls
		}
		op.From = res.Next
	}
}

func TestCancelEntriesRemovesExactlyWhatMatches(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		s := restored(t, h.State)
		for range 2 { // whatever time alone removes
			s.Apply(Entry{Index: s.index + 1, T: s.t, W: s.w})
		}
		pick := func(label string, of ...string) string { return rapid.SampledFrom(of).Draw(t, label) }
		op := CancelEntries{Pool: "p", Tenant: pick("tenant", "", "a", "e", "unknown"), Category: pick("category", "", "", "x"), Group: pick("group", "", "", "g"), KeyPrefix: pick("prefix", "", "k", "k1", "l")}
		if !s.HasPool("p") {
			return
		}
		names := func(keep func(*dueJob) bool) (all []string) {
			for _, e := range s.due.jobs.list() {
				if t := e.flow().tenant; keep(e) {
					all = append(all, fmt.Sprint(t.pool.name, t.id, e.key, e.occurrence))
				}
			}
			return all
		}
		// selected counts how many of a job's runs match: the job itself, and its pending rerun.
		selected := func(e *dueJob) (matching, runs int) {
			t := e.flow().tenant
			specs := []JobSpec{{Category: e.category, Group: e.queue.group}}
			if r := e.pendingRerun(); r != nil {
				specs = append(specs, r.spec)
			}
			if t.pool.name != "p" || !strings.HasPrefix(e.key, op.KeyPrefix) || op.Tenant != "" && op.Tenant != t.id {
				return 0, len(specs)
			}
			for _, spec := range specs {
				if (op.Category == "" || op.Category == spec.Category) && (op.Group == "" || op.Group == spec.Group) {
					matching++
				}
			}
			return matching, len(specs)
		}
		matches := int64(len(names(func(e *dueJob) bool { matching, _ := selected(e); return matching > 0 })))
		kept := names(func(e *dueJob) bool { matching, runs := selected(e); return matching < runs })
		dry, _ := s.CheckCancel(&op)
		cancelled, _ := cancelAll(s, op, func() { check(t, s) })
		want(t, "cancelled, and in the dry run", [2]int64{cancelled, dry.Cancelled}, [2]int64{matches, matches})
		if left := names(func(*dueJob) bool { return true }); !slices.Equal(left, kept) {
			t.Errorf("left %v, want %v", left, kept)
		}
	})
}

func TestCancellingAnOrderStartsNoneOfItsJobs(t *testing.T) {
	s := tell(t, PoolPolicy{})
	for i := range 3 * MaxCancel {
		s.quick = true
		s.plan(ordered(fmt.Sprintf("step-%04d", i)))
	}
	s.claims("step-0000")
	s.quick = false
	s.put(PoolPolicy{LockMaxActive: 2})
	cancelled, calls := cancelAll(s.State, CancelEntries{Pool: "p", Tenant: "a"}, func() { s.claims("") })
	want(t, "cancelled and calls", [2]int{int(cancelled), calls}, [2]int{3 * MaxCancel, 4})
}

func TestCancelEntriesExaminesABoundedNumber(t *testing.T) {
	s := tell(t, PoolPolicy{})
	s.quick = true
	for i := range cancelScanLimit + 500 {
		s.plan(in(time.Hour, "a", fmt.Sprintf("k%05d", i)))
	}
	s.plan(of("g", in(time.Hour, "a", "last")))
	cancelled, calls := cancelAll(s.State, CancelEntries{Pool: "p", Group: "g"}, func() {})
	want(t, "by group: cancelled and calls", [2]int{int(cancelled), calls}, [2]int{1, 2})
	cancelled, calls = cancelAll(s.State, CancelEntries{Pool: "p", KeyPrefix: "k1049"}, func() {})
	want(t, "by prefix: cancelled and calls", [2]int{int(cancelled), calls}, [2]int{10, 1})
}
