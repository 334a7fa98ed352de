package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Schedule adds or updates up to 1000 jobs and retries transient failures. It generates a request
// ID if req has none, so a retry does not repeat a finished job. If any job is refused, it returns
// a [*ScheduleError] together with the response; the other jobs are scheduled.
func (c *Client) Schedule(ctx context.Context, req *admitv1.ScheduleRequest) (resp *admitv1.ScheduleResponse, err error) {
	detection := min(keepaliveTime+keepaliveTimeout, c.retryFor)
	withID := req
	if req.GetRequestId() == "" {
		withID = &admitv1.ScheduleRequest{RequestId: c.NewRetryID(detection)}
		proto.Merge(withID, req)
	}
	// No per-try timeout: a busy cluster serves large batches last. A health check or keepalive detects a frozen node
	// instead. The time that takes (detection) is added to the retry period, so that time is left to retry.
	plan := retryPlan{waitsUntil: time.Now().Add(detection), untimed: true}
	err = c.retryAs(ctx, plan, func(ctx context.Context) (err error) {
		resp, err = c.dueWork.Schedule(ctx, withID)
		return err
	})
	if err == nil && slices.ContainsFunc(resp.GetResults(), isRefused) {
		err = &ScheduleError{Entries: req.GetEntries(), Results: resp.GetResults()}
	}
	return resp, err
}

// ScheduleError reports that some jobs of a [Client.Schedule] call were refused, and the others were scheduled.
//
// If a [Worker]'s handler returns it, its job is retried. But if the call accepted a job without Dedupe, which a retry
// would run again, and each refused job is invalid or costs too much, the handler's job is dead.
type ScheduleError struct {
	// Entries are all jobs of the call.
	Entries []*admitv1.EntrySpec
	// Results has the result of each. A refused job has STATUS_SHED or STATUS_ERROR.
	Results []*admitv1.ScheduleResult
}

// Error returns how many jobs were refused, and the key and reason of the first.
func (e *ScheduleError) Error() string {
	refused, first := 0, ""
	for i, r := range e.Results {
		if !isRefused(r) {
			continue
		}
		refused++
		if first == "" && i < len(e.Entries) {
			why := cmp.Or(r.GetError().GetMessage(), strings.TrimPrefix(r.GetReason().String(), "REASON_"))
			first = fmt.Sprintf("; the first is %q: %s", e.Entries[i].GetKey(), why)
		}
	}
	return fmt.Sprintf("%d of %d jobs were refused%s", refused, len(e.Results), first)
}

// permanent reports whether a retry would repeat an accepted job, and get none of the refused ones accepted.
func (e *ScheduleError) permanent() bool {
	repeats := false
	for i, job := range e.Entries {
		repeats = repeats || (i < len(e.Results) && !isRefused(e.Results[i]) && !job.GetDedupe())
	}
	return repeats && slices.ContainsFunc(e.Results, isRefused) && !slices.ContainsFunc(e.Results, mayBeAcceptedLater)
}

// mayBeAcceptedLater reports whether a job was refused for anything but its own fields. That includes reasons which a
// newer server adds.
func mayBeAcceptedLater(r *admitv1.ScheduleResult) bool {
	invalid := slices.Contains([]string{"INVALID_FIELD", "UNKNOWN_CATEGORY", "UNKNOWN_TENANT"}, r.GetError().GetReason())
	return isRefused(r) && !invalid && r.GetReason() != admitv1.Reason_REASON_NEVER_GRANTABLE
}

func isRefused(r *admitv1.ScheduleResult) bool {
	return r.GetStatus() == admitv1.ScheduleResult_STATUS_SHED || r.GetStatus() == admitv1.ScheduleResult_STATUS_ERROR
}
