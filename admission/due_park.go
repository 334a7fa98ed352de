package admission

import (
	"math/bits"

	"github.com/admitd/admit/admission/internal/limit"
)

// Jobs are parked (see fair_park.go) a whole queue at a time, so that a window can run out and reset in one step
// whatever the backlog. When a bucket that does not refill has tokens left, but too few for a job, the job moves to
// another queue of its route, for jobs of at least some size. A route merges its queues by position, so the job
// keeps its position.

// jobSize is a lower bound on the size of a queue's jobs: each takes at least `least` tokens of the meter,
// or has at least that cost if meter is empty. The zero value means no bound.
type jobSize struct {
	meter string
	least int64
}

// leastIn returns the fewest tokens that a job of this size takes from the bucket, assuming that it takes any.
func (s jobSize) leastIn(b *limit.Bucket) int64 {
	if b.PerPermit() || s.meter != b.Meter() {
		return 1
	}
	return max(s.least, 1)
}

// parkFirst parks c.queue, which holds the flow's first job, if one of its keys refuses it. Otherwise, if a bucket
// that does not refill has tokens left but too few for that job, it moves the job to a queue for its size and parks
// that queue.
func (x *dueIndex) parkFirst(c queueCheck) {
	q, f := c.queue, c.queue.route.flow
	if q.head.first > x.w { // the wall clock stepped back
		x.unready(q)
		return
	}
	if q.awaitsSweep() {
		x.readyNow(x.followPolicy(q.first))
		return
	}
	if x.joinLine(q, c.to) {
		return
	}
	u := q.first.usage()
	for b := range f.buckets(x.t).Buckets(limit.AllScopes, &u) {
		leave := f.lane.leave(&b)
		if b.Charge() == 0 || !parksOn(&b, leave, true) {
			continue
		}
		if left := b.Available() - leave; q.size.meter != b.Meter() || q.size.least <= left {
			to := q.name()
			// Rounding down to a power of two keeps the queues few, and a job seldom has to move again.
			to.size = jobSize{b.Meter(), max(left+1, 1<<(bits.Len64(uint64(b.Charge()))-1))}
			q = x.move(q.first, to)
		}
		x.readyNow(q)
		x.countMore(q, moveCost)
		switch {
		case q.parked():
		case b.Scope() == ScopeKey:
			x.parkOnKey(q)
		default:
			x.seq++
			x.park(q, f.lane.pool.parkingOn(&b, q.size.least, leave, x.seq))
		}
		return
	}
}

// readyNow makes a queue ready, unless it already is. Call it after moving a job that is due into the queue.
func (x *dueIndex) readyNow(q *queue) {
	if q.row == nil {
		x.ready(q)
	}
}

func (q *queue) parked() bool { return q.row != nil && (q.row.parking.parked() || q.keys.follows) }

// park parks a ready queue, or puts it back into service if to is zero.
func (x *dueIndex) park(q *queue, to parking) {
	was := q.row.parking
	missed := to.parked() && q.route.flow.lane.pool.misses(was, to, q.row.ticket.Key != "", false)
	if stays := was.onKey() && to.onKey() && q.keyLineItem(was) == q.keyLineItem(to); to.parked() && !stays {
		defer q.signalKeys() // the queues behind it may not share its new reason to wait
	}
	q.work().returnTicket(to)
	n := q.counted
	x.countDue(q, -n)
	x.retract(q)
	x.writeQueue(q).parking = to
	q.row.ticket.Missed = q.row.ticket.Missed || missed
	if (was.onKey() || was.onValue()) && q.route.flow.lane.pool.agesByKey() {
		q.row.freedAt = x.t
	}
	x.offer(q)
	x.countDue(q, n)
	x.fair.markDirty(q.route.flow)
}

// move puts a queued job into another queue, at the same position, and returns that queue.
func (x *dueIndex) move(e *dueJob, to queueName) *queue {
	x.fair.markDirty(e.flow())
	x.dequeue(e)
	e = x.writeJob(e)
	x.setQueue(e, to)
	x.link(e)
	x.refresh(e.queue)
	return e.queue
}

// setQueue assigns a job that is in no queue to the named one. The row must be writable.
func (x *dueIndex) setQueue(e *dueJob, to queueName) {
	e.flow().lane.jobs--
	e.queue = x.queueOf(to)
	to.flow.lane.jobs++
}

// parkedJobsReason returns why the flow's oldest parked job is parked, or ReasonNone.
func (f *flow) parkedJobsReason() Reason {
	if len(f.parkedQueues) == 0 {
		return ReasonNone
	}
	if f.parkedQueues[0].keys.follows {
		return LockBusy
	}
	return f.parkedQueues[0].row.parking.reason()
}
