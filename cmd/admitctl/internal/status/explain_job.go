package status

import (
	"fmt"
	"io"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func standingText(w io.Writer, s *admitv1.EntryStanding) {
	e := s.GetEntry()
	fmt.Fprintf(w, "job: %s, attempt %d of %d", cli.APIName(e.GetState(), "ENTRY_STATE_"), e.GetAttempts(), e.GetMaxAttempts())
	switch {
	case e.GetDiedAt() != nil:
		fmt.Fprint(w, ", died at ", cli.Moment(e.GetDiedAt()))
	case s.GetDueIn() != nil:
		fmt.Fprint(w, ", due in ", cli.Rough(s.GetDueIn()))
	case s.GetWaitsFor() != "":
		fmt.Fprint(w, ", due since ", cli.Moment(e.GetDueAt()))
	case e.GetState() == admitv1.EntryState_ENTRY_STATE_QUEUED:
		fmt.Fprintf(w, ", due since %s, behind %d of its route and %d routes", cli.Moment(e.GetDueAt()), s.GetAhead(), s.GetRoutesAhead())
	}
	if e.GetCost() > 0 {
		fmt.Fprint(w, ", cost ", e.GetCost())
	}
	if len(e.GetCosts()) > 0 {
		fmt.Fprint(w, ", costs ", cli.AmountsText(e.GetCosts()))
	}
	if e.GetDeadlineAt() != nil {
		fmt.Fprint(w, ", deadline ", cli.Moment(e.GetDeadlineAt()))
	}
	for _, note := range cli.EntryNotes(e) {
		fmt.Fprint(w, ", ", note)
	}
	fmt.Fprintln(w)
	if history := e.GetHistory(); len(history) > 0 {
		attemptText(w, history[len(history)-1])
	}
	if n := s.GetThrottles(); n > 0 {
		fmt.Fprintf(w, "throttled: the provider answered 429, %d in a row, which use no attempt; first due at %s\n", n, cli.Moment(e.GetFirstDueAt()))
	}
}

func attemptText(w io.Writer, last *admitv1.Attempt) {
	fmt.Fprint(w, "last failure: ", cli.APIName(last.GetOutcome(), "OUTCOME_"))
	if last.GetFailureCode() != "" {
		fmt.Fprint(w, ", code ", last.GetFailureCode())
	}
	if last.GetWorkerId() != "" {
		fmt.Fprint(w, ", worker ", cli.Escape(last.GetWorkerId()))
	}
	fmt.Fprintln(w)
}

// waitsForText prints what blocks a job: a dead letter or earlier ordered job, another run of its key,
// its lock, or KEY buckets.
func waitsForText(w io.Writer, s *admitv1.EntryStanding, shed *admitv1.Shed) {
	e := s.GetEntry()
	if e.GetStoppedBy() != "" {
		fmt.Fprintf(w, "waits for: dead letter %s, until it is redriven or purged\n", e.GetStoppedBy())
	} else if s.GetWaitsFor() != "" {
		fmt.Fprintf(w, "waits for: ordered job %s, the first of %d before it\n", s.GetWaitsFor(), s.GetAhead())
	}
	for _, l := range shed.GetBlocking() {
		switch {
		case l.GetName() == "same_key":
			fmt.Fprintln(w, "waits for: another run of this key, which has not ended")
		case l.GetName() == "lock_key":
			fmt.Fprintf(w, "waits for: lock %s\n", e.GetLockKey())
		case cli.IsKeyBucket(l):
			fmt.Fprintf(w, "waits for: KEY bucket %s, with keys %s\n", l.GetName(), cli.Escape(cli.AmountsText(e.GetKeys())))
		}
	}
}
