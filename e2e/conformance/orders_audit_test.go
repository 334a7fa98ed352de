package conformance

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// jobRun is what the books say about one run of a job. Its two lines can come in either order.
type jobRun struct{ done, signalled bool }

// successes counts the runs that finished their job. A command that admitctl has signalled is unfinished.
func successes(runs []jobRun) (n int) {
	for _, run := range runs {
		if run.done && !run.signalled {
			n++
		}
	}
	return n
}

// auditBooks returns the number of each kind of event, and the overlaps, repeats and losses in a pool's books.
func auditBooks(jobs map[string]*orderedJob, books []bookEntry) (counts map[string]int, violations []string) {
	counts = map[string]int{}
	holders, runs := map[string]string{}, map[string][]jobRun{}
	for _, e := range books {
		job := jobs[e.key]
		if job == nil {
			continue
		}
		counts[e.event]++
		lock, own := cmp.Or(job.spec.LockKey, e.key), runs[e.key]
		switch e.event {
		case "start":
			if holders[lock] != "" {
				violations = append(violations, fmt.Sprintf("%s started while %s ran", e.key, holders[lock]))
			} else if successes(own) >= job.versions {
				violations = append(violations, e.key+" ran again after it had succeeded")
			}
			holders[lock], runs[e.key] = e.key, append(own, jobRun{})
		case "signalled":
			own[len(own)-1].signalled = true
		case "done":
			own[len(own)-1].done = true
			delete(holders, lock)
		case "stop":
			delete(holders, lock)
		}
	}
	for key, job := range jobs {
		counts["replaced"] += job.versions - 1
		if job.cancelled {
			counts["cancelled"]++
		} else if successes(runs[key]) == 0 {
			violations = append(violations, key+" never succeeded")
		}
	}
	return counts, violations
}

func TestAuditAcceptsOnlyRepeatsOfSignalledRuns(t *testing.T) {
	const repeated = "a ran again after it had succeeded"
	for events, want := range map[string]string{
		"start done":                                 "",
		"start stop start done":                      "",
		"start done signalled start done":            "",
		"start signalled done start done":            "",
		"start done start done":                      repeated,
		"start signalled stop start done start done": repeated,
		"start done signalled start done start done": repeated,
		"start done signalled":                       "a never succeeded",
		"start signalled start done":                 "a started while a ran",
	} {
		var books []bookEntry
		for event := range strings.FieldsSeq(events) {
			books = append(books, bookEntry{event, "a"})
		}
		_, violations := auditBooks(map[string]*orderedJob{"a": {spec: &admitv1.EntrySpec{}, versions: 1}}, books)
		if got := strings.Join(violations, "; "); got != want {
			t.Errorf("%s: got %q, want %q", events, got, want)
		}
	}
}
