package convert

import (
	"strconv"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func WriteSchedule(a raftstore.Answer, r *admission.ScheduleResult) *admitv1.ScheduleResponse {
	out := &admitv1.ScheduleResponse{Shedding: ShowShedding(a.Shedding)}
	if len(a.Parts) == 0 {
		out.Decided = append(out.Decided, WritePlace(a.Place))
	}
	for _, p := range a.Parts {
		out.Decided = append(out.Decided, WritePlace(p))
	}
	out.Results = writeList(r.Jobs, func(row *admitv1.ScheduleResult, e *admission.ScheduledJob) *admitv1.ScheduleResult {
		*row = admitv1.ScheduleResult{Status: scheduleStatuses[e.Status], Reason: Reasons[e.Reason], Replayed: e.Replayed, Dead: e.Dead(), StopsOrder: e.StopsOrder()}
		return row
	})
	for i, e := range r.Jobs {
		if e.Err != nil {
			out.Results[i].Error = ItemError(e.Err, "entries", i)
		}
	}
	return out
}

var scheduleStatuses = map[admission.ScheduleStatus]admitv1.ScheduleResult_Status{
	admission.Scheduled:         admitv1.ScheduleResult_STATUS_SCHEDULED,
	admission.ScheduleUnchanged: admitv1.ScheduleResult_STATUS_UNCHANGED,
	admission.ScheduleReplaced:  admitv1.ScheduleResult_STATUS_REPLACED,
	admission.ScheduleShed:      admitv1.ScheduleResult_STATUS_SHED,
	admission.ScheduleError:     admitv1.ScheduleResult_STATUS_ERROR,
	admission.ScheduleDuplicate: admitv1.ScheduleResult_STATUS_DUPLICATE,
	admission.ScheduleRerun:     admitv1.ScheduleResult_STATUS_RERUN,
}

// ItemError converts the error of the i-th item of a repeated field.
func ItemError(err *admission.Error, field string, i int) *admitv1.ItemError {
	out := &admitv1.ItemError{Reason: string(err.Reason), Message: err.Text()}
	if err.Field != "" {
		out.Field = field + "[" + strconv.Itoa(i) + "]." + err.Field
	}
	return out
}

// WriteEntries builds a page of up to l.Size jobs. The caller fetches one extra row, whose presence means that
// another page follows.
func WriteEntries(index uint64, l Listing, rows []admission.ListedJob) *admitv1.ListEntriesResponse {
	out := &admitv1.ListEntriesResponse{LogIndex: index}
	if len(rows) > l.Size {
		rows = rows[:l.Size]
		last := rows[l.Size-1]
		out.NextPageToken = entryToken(l.Filter, entryKey{Due: last.DueAt, Seq: last.Seq, Began: l.After.Began})
	}
	for _, e := range rows {
		out.Entries = append(out.Entries, WriteEntry(e))
	}
	return out
}

func WriteEntry(e admission.ListedJob) *admitv1.Entry {
	out := &admitv1.Entry{
		Tenant:       e.Tenant,
		Key:          e.Key,
		Category:     e.Category,
		Lane:         e.Lane,
		Route:        e.Route,
		Group:        e.Group,
		GroupPaused:  e.GroupPaused,
		State:        admitv1.EntryState_ENTRY_STATE_QUEUED,
		DueAt:        writeWall(e.DueAt),
		FirstDueAt:   writeWall(e.FirstDueAt),
		Attempts:     e.Attempts,
		MaxAttempts:  e.MaxAttempts,
		Throttles:    e.Throttles,
		Snoozed:      e.Snoozed,
		Dedupe:       e.Dedupe,
		RerunPending: e.RerunPending,
		Cost:         e.Cost,
		Costs:        e.Costs.Map(),
		LockKey:      e.LockKey,
		Keys:         e.Keys.Map(),
		Ordered:      e.Ordered,
		StopsOrder:   e.StopsOrder,
		Successors:   e.Successors,
		StoppedBy:    e.StoppedBy,
		Fence:        e.Fence,
		ClaimedAt:    optionalWall(e.ClaimedAt),
		WorkerId:     e.WorkerID,
	}
	if e.MaxHold > 0 {
		out.MaxHold = durationpb.New(e.MaxHold)
	}
	if e.CatchUpLatest {
		out.CatchUp = admitv1.CatchUp_CATCH_UP_LATEST
	}
	if e.Deadline != 0 {
		out.DeadlineAt = writeWall(e.Deadline)
	}
	switch {
	case e.Claimed:
		out.State = admitv1.EntryState_ENTRY_STATE_CLAIMED
	case e.Dead:
		out.State, out.DiedAt = admitv1.EntryState_ENTRY_STATE_DEAD, writeWall(e.DiedAt)
	}
	for _, a := range e.History {
		out.History = append(out.History, &admitv1.Attempt{
			Number: a.Number, Outcome: failures[a.Outcome], EndedAt: writeWall(a.EndedAt), WorkerId: a.WorkerID, FailureCode: a.FailureCode,
		})
	}
	switch {
	case e.Every > 0:
		out.Recurrence = &admitv1.Entry_Every{Every: durationpb.New(e.Every)}
	case e.Cadence != "":
		out.Recurrence = &admitv1.Entry_Cadence{Cadence: e.Cadence}
	}
	return out
}

// failures maps the outcomes of failed attempts to the API's.
var failures = map[admission.Outcome]admitv1.Outcome{
	admission.OutcomeFailed:  admitv1.Outcome_OUTCOME_FAILED,
	admission.OutcomeDead:    admitv1.Outcome_OUTCOME_DEAD,
	admission.OutcomeExpired: admitv1.Outcome_OUTCOME_EXPIRED,

	admission.OutcomeDeadlineExceeded: admitv1.Outcome_OUTCOME_DEADLINE_EXCEEDED,
	admission.OutcomeNeverGrantable:   admitv1.Outcome_OUTCOME_NEVER_GRANTABLE,
}

// WriteDead makes a page as WriteEntries does.
func WriteDead(index uint64, l DeadListing, rows []admission.ListedJob) *admitv1.ListDeadResponse {
	out := &admitv1.ListDeadResponse{LogIndex: index}
	if len(rows) > l.Size {
		rows = rows[:l.Size]
		out.NextPageToken = deadToken(l.Pool, l.Filter, rows[l.Size-1].Place)
	}
	for _, e := range rows {
		out.Entries = append(out.Entries, WriteEntry(e))
	}
	return out
}
