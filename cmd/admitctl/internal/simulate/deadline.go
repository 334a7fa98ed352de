package simulate

import "github.com/admitd/admit/admission"

// watchDeadline sets timers that give up a newly scheduled job if it has not been claimed
// by its deadline. A job that is running then is given up when it is requeued.
func (r *run) watchDeadline(j *job) {
	var deadline admission.Instant
	switch s := j.source.stream; {
	case s.DeadlineIn != 0:
		deadline = r.now.Add(s.DeadlineIn)
	case s.DeadlineAt != 0:
		deadline = max(admission.Instant(s.DeadlineAt.Sub(r.w.Start)), r.now)
	default:
		return
	}
	j.late = deadline + 1
	withdraw := func() {
		if j.queued != nil {
			j.dequeue()
			j.source.want.tenant.settle()
			j.source.lane.ledger.idle.graceUntil = j.late.Add(tickInterval)
			j.source.lane.ledger.measure()
		}
	}
	r.events.Add(max(deadline-1, r.now), withdraw) // no log entry at the deadline itself can claim it
	r.events.Add(j.late, func() {
		if !j.ended && j.hold == nil {
			withdraw()
			j.giveUp()
		}
	})
}
