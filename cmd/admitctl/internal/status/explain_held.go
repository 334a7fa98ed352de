package status

import (
	"fmt"
	"io"
	"slices"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// heldText prints whether the explained work is held back, and what will unblock it.
func heldText(w io.Writer, e *admitv1.Explanation, noWorker bool) {
	shed, job := e.GetShed(), e.GetEntry()
	switch {
	case noWorker && job.GetEntry().GetState() == admitv1.EntryState_ENTRY_STATE_QUEUED && job.GetDueIn() == nil:
		fmt.Fprintf(w, "held: by the lack of a worker in lane %s\n", e.GetLane())
		if shed != nil {
			fmt.Fprintln(w, "with one, it would wait for", cli.APIName(shed.GetReason(), "REASON_"))
		}
	case shed != nil:
		fmt.Fprintf(w, "held: %s in lane %s\n", cli.APIName(shed.GetReason(), "REASON_"), e.GetLane())
		fmt.Fprintln(w, "freed by:", freedBy(shed, e.GetLimits())+freedBySuffix(e))
	case backsOff(job):
		fmt.Fprintf(w, "held: by its own retry delay in lane %s\n", e.GetLane())
		fmt.Fprintln(w, "freed by: time, in", cli.Rough(job.GetDueIn()))
	case e.GetLine() != nil:
		fmt.Fprintf(w, "not held in lane %s\n", e.GetLane())
	}
}

// backsOff reports whether a job has been tried, and its retry is not due yet.
func backsOff(job *admitv1.EntryStanding) bool {
	e := job.GetEntry()
	tried := e.GetAttempts() > 0 || job.GetThrottles() > 0
	return tried && job.GetDueIn() != nil && e.GetState() == admitv1.EntryState_ENTRY_STATE_QUEUED
}

// freedBySuffix returns the end of the "freed by:" line, after the text from freedBy. For a request, it says when
// to retry if freedBy gave no time. For a queued job, it says that the job is not due yet or that other work goes
// first, so that the time when the limit clears is not mistaken for the job's start time.
func freedBySuffix(e *admitv1.Explanation) string {
	shed, job := e.GetShed(), e.GetEntry()
	switch {
	case shed.MaxGrantable != nil:
		return ""
	case job == nil && shed.GetRetryAfter() == nil && shed.GetPollAfter() != nil:
		return ", retry in " + cli.Rough(shed.GetPollAfter())
	case job == nil || job.GetWaitsFor() != "":
		return ""
	case job.GetDueIn() != nil:
		return "; the job itself is not due for " + cli.Rough(job.GetDueIn())
	case job.GetAhead() > 0:
		return fmt.Sprintf("; %d of the tenant's jobs go first, so its start is unknown", job.GetAhead())
	case job.GetRoutesAhead()+e.GetLine().GetDue()+e.GetLine().GetWaiting() > 0:
		return "; other work goes first, so its start is unknown"
	}
	return ""
}

// freedBy describes what will unblock a shed request, and when.
func freedBy(s *admitv1.Shed, limits []*admitv1.ConsultedLimit) string {
	text := "another policy, or nothing"
	switch {
	case s.MaxGrantable != nil:
		return fmt.Sprintf("nothing: the most that can be granted is %d", s.GetMaxGrantable())
	case awaitsRefunds(s) && s.GetRetryAfter() != nil:
		return "refunds from running work, or else the end of the window"
	case awaitsRefunds(s):
		return "refunds from running work"
	case s.GetRetryAfter() != nil:
		return "time, in " + cli.Rough(s.GetRetryAfter())
	case s.GetReason() == admitv1.Reason_REASON_PAUSED:
		text = "an operator"
	case cli.KeysFull(s):
		return "time or another policy: " + cli.KeysFullText(cli.FullBuckets(limits))
	case slices.ContainsFunc(s.GetBlocking(), func(l *admitv1.Limit) bool { return l.GetName() == "ordered" }):
		return "the end of the ordered jobs before it"
	case slices.ContainsFunc(s.GetBlocking(), func(l *admitv1.Limit) bool { return l.GetName() == "same_key" }):
		text = "the end of that run"
	case s.GetEarliestExpiry() != nil, s.GetReason() == admitv1.Reason_REASON_KEY_CAP: // a shared value hides the expiry
		text = "a release"
	case s.GetReason() == admitv1.Reason_REASON_PROVIDER_PAUSED && s.GetPollAfter() != nil:
		text = "the end of the pause"
	case s.GetReason() == admitv1.Reason_REASON_EXHAUSTED:
		text = "a refund or another policy"
	case s.GetPollAfter() != nil:
		text = "serving the work ahead"
	}
	if s.GetEarliestExpiry() != nil {
		text += ", the earliest expiry is in " + cli.Rough(s.GetEarliestExpiry())
	}
	return text
}
