package simulate

import "github.com/admitd/admit/admission"

// watchDeadline gives up an entry that was just scheduled if it is still queued after its
// deadline. One that is running then is given up when it is requeued.
func (r *run) watchDeadline(j *job) {
	switch s := j.source.stream; {
	case s.DeadlineIn != 0:
		j.late = r.now.Add(s.DeadlineIn + 1)
	case s.DeadlineAt != 0:
		j.late = max(admission.Instant(s.DeadlineAt.Sub(r.w.Start)), r.now) + 1
	default:
		return
	}
	r.events.enter(j.late, func() {
		if j.ended || j.hold != nil {
			return
		}
		if w := j.source.want; j.due {
			w.due--
			w.tenant.settle()
		}
		j.giveUp()
		j.source.lane.ledger.measure()
	})
}
