package reference

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// naiveSchedule is a Schedule with a request ID, and the statuses of its accepted entries.
type naiveSchedule struct {
	op       *admission.Schedule
	owner    string
	accepted map[int]admission.ScheduleStatus
	at       admission.Instant
}

func (n *naive) scheduleOnce(p *naivePool, op *admission.Schedule) *admission.ScheduleResult {
	sameID := func(r naiveSchedule) bool { return r.op.RequestID == op.RequestID }
	accepted := map[int]admission.ScheduleStatus{}
	if i := slices.IndexFunc(p.schedules, sameID); i >= 0 {
		if !slices.EqualFunc(p.schedules[i].op.Jobs, op.Jobs, sameSpec) {
			return &admission.ScheduleResult{Err: mismatch()}
		}
		accepted = p.schedules[i].accepted
	}
	res, before := &admission.ScheduleResult{}, len(accepted)
	for i, spec := range op.Jobs {
		var row admission.ScheduledJob
		if row.Status, row.Replayed = accepted[i]; !row.Replayed {
			if row = n.scheduleOne(p, spec); n.doomed {
				res.Jobs = append(res.Jobs, row)
				continue
			}
		}
		if row.Err == nil && row.Reason == admission.ReasonNone {
			accepted[i] = row.Status
		}
		res.Jobs = append(res.Jobs, row)
	}
	if len(accepted) > before {
		p.trimSchedules(p.policy.Limits.RequestIDs - 1)
		owner := deleteIf(op.Jobs, func(j admission.JobSpec) bool { return p.beingDeleted(j.Tenant) != nil })[0].Tenant
		p.schedules = append(deleteIf(p.schedules, sameID), naiveSchedule{op, owner, accepted, n.t})
	}
	return res
}

func (p *naivePool) trimSchedules(most int64) {
	for int64(len(p.schedules)) > most {
		i := evictable(ownersOf(p.schedules, func(r naiveSchedule) string { return r.owner }), func(int) bool { return true })
		p.schedules = slices.Delete(slices.Clone(p.schedules), i, i+1)
	}
}

func (n *naive) forgetSchedules(p *naivePool) {
	p.schedules = deleteIf(p.schedules, func(r naiveSchedule) bool { return outlived(r.op.RequestID, n.t.Sub(r.at)) })
	p.trimSchedules(p.policy.Limits.RequestIDs)
	p.finished = deleteIf(p.finished, func(d naiveDone) bool { return n.t.Sub(d.at) >= p.policy.DoneRetention })
}

// noteFinished remembers that an entry with dedupe is done.
func (n *naive) noteFinished(p *naivePool, e *naiveEntry) {
	if e.spec.Dedupe {
		p.finished = deleteIf(p.finished, func(d naiveDone) bool { return d.tenant == e.tenant && d.key == e.spec.Key })
		p.finished = append(p.finished, naiveDone{p, e.tenant, e.spec.Key, n.t})
	}
}

// finishCancelled remembers an entry that was done although it was cancelled, and drops its copy that has come since.
func (n *naive) finishCancelled(p *naivePool, e *naiveEntry) {
	if !e.spec.Dedupe || p.beingDeleted(e.tenant) != nil {
		return
	}
	n.noteFinished(p, e)
	if again := p.entry(e.tenant, e.spec.Key); again != nil && again.spec.Dedupe && again.queued() {
		n.drop(p, again)
	}
}

func (p *naivePool) hasFinished(spec admission.JobSpec) bool {
	return slices.ContainsFunc(p.finished, func(d naiveDone) bool { return d.tenant == spec.Tenant && d.key == spec.Key })
}

// entryDedupeKeys has the tenant of each dedupe entry, finished or not.
func (p *naivePool) entryDedupeKeys() []string {
	unfinished := deleteIf(p.entries, func(e *naiveEntry) bool { return !e.spec.Dedupe })
	return append(
		ownersOf(p.finished, func(d naiveDone) string { return d.tenant }),
		ownersOf(unfinished, func(e *naiveEntry) string { return e.tenant })...)
}

// startRerun turns an entry whose claim ended into its rerun, and reports whether it had one.
func (n *naive) startRerun(p *naivePool, e *naiveEntry) bool {
	next := e.rerun
	if next == nil || e.sameTiming(next.spec) {
		return false
	}
	next.lane = e.lane
	if lane, err := p.laneOf(e.tenant, next.spec.Category); err == nil {
		next.lane = lane
	}
	p.followPolicy(next)
	if e.due > max(n.w, next.due) {
		if next.due = e.due; next.spec.DeadlineIn > 0 { // its deadline counts from first
			next.waits = true
		} else {
			next.first = e.due
		}
	}
	n.seq++
	next.seq = n.seq
	*e = *next
	return true
}
