package raftstore

import (
	"strconv"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

func TestSplitScheduleIsAppliedOnce(t *testing.T) {
	t.Parallel()
	request := func(entries int) *admission.Schedule {
		op := &admission.Schedule{Pool: "mail", RequestID: "load"}
		for i := range entries {
			op.Entries = append(op.Entries, admission.EntrySpec{Tenant: "a", Key: strconv.Itoa(i)})
		}
		return op
	}
	n := startNode(t, Config{Dir: t.TempDir()}, clock.NewManual(noon))
	n.applyPolicy(testPolicy())
	for _, replayed := range []bool{false, true} {
		res := n.do(request(3 * partEntries)).Result.(*admission.ScheduleResult)
		if res.Err != nil {
			t.Fatal(res.Err)
		}
		for i, e := range res.Entries {
			if e.Status != admission.Scheduled || e.Replayed != replayed {
				t.Fatalf("entry %d: %+v, want it scheduled with Replayed %t", i, e, replayed)
			}
		}
		n.restart()
	}
	// These requests start with the same parts as the original.
	for _, entries := range []int{1, partEntries, 4 * partEntries} {
		res := n.do(request(entries)).Result.(*admission.ScheduleResult)
		if res.Err == nil || res.Err.Reason != admission.RequestMismatch {
			t.Errorf("%d entries: error %v, want REQUEST_MISMATCH", entries, res.Err)
		}
	}
}
