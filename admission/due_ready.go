package admission

import (
	"cmp"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file promotes due work as time passes: a dormant queue becomes ready when its first job is due, and its due
// jobs are then counted. See queue.

// queuesDue orders queues by their next due time.
type queuesDue = collection.Tree[queueDue]

// queueDue is a queue's key in lane.dormant or lane.counting.
type queueDue struct {
	at    place
	queue *queue
}

func queueDueLess(a, b queueDue) bool { return a.at.compare(b.at) < 0 }

func newDormantQueues() collection.Lines[uint64, queueDue] {
	return collection.NewLines(queueDueLess, func(at queueDue) uint64 { return at.queue.route.flow.tenant.num }, cmp.Less[uint64])
}

// refresh updates the queue's head and timer after its jobs changed. A ready queue whose first job is gone or not
// due becomes dormant.
func (x *dueIndex) refresh(q *queue) {
	first, ok := x.firstQueued(q)
	if q.row != nil && (!ok || first.at.first > x.w) {
		x.unready(q)
		return
	}
	x.placeBy(q, first, ok)
}

// place updates the queue's cached first job (queue.first and queue.head) and its key in the lane's timers
// (queue.timer).
func (x *dueIndex) place(q *queue) {
	first, ok := x.firstQueued(q)
	x.placeBy(q, first, ok)
}

func (x *dueIndex) placeBy(q *queue, first treeItem, ok bool) {
	if q.row == nil {
		x.setTimer(q, x.headDue(q, first, ok))
		return
	}
	x.movedHead(q, first)
	x.setTimer(q, x.nextUncounted(q))
}

// headDue returns when the dormant queue's first job comes due.
func (x *dueIndex) headDue(q *queue, first treeItem, anyQueued bool) queueDue {
	if d, ok := x.firstRetry(q); ok && (!anyQueued || d.at.compare(first.at) < 0) {
		return queueDue{d.at, q}
	}
	if anyQueued {
		return queueDue{first.at, q}
	}
	return queueDue{}
}

// nextUncounted returns when the ready queue's next uncounted job comes due.
func (x *dueIndex) nextUncounted(q *queue) queueDue {
	if q.counted == q.queued-q.retries {
		return x.headDue(q, treeItem{}, false)
	}
	after := q.row.countedTo
	after.seq++
	q.uncounted = x.queued.seek(q.uncounted, q.key(after))
	first, ok := x.queued.itemAt(q.uncounted, q.handle)
	return x.headDue(q, first, ok)
}

// setTimer moves the queue's key in lane.dormant or lane.counting. A zero key removes it.
func (x *dueIndex) setTimer(q *queue, at queueDue) {
	if q.timer == at {
		return
	}
	q.indexTimer(false)
	q.timer = at
	q.indexTimer(true)
}

func (q *queue) indexTimer(add bool) {
	switch l := q.route.flow.lane; {
	case q.timer.queue == nil:
	case q.row != nil:
		setOrDelete(l.counting, q.timer, add)
	case add:
		l.dormant.Add(q.timer)
	default:
		l.dormant.Delete(q.timer)
	}
}

// unready takes the queue out of service. It becomes dormant if it has jobs.
func (x *dueIndex) unready(q *queue) {
	x.setTimer(q, queueDue{})
	x.countDue(q, -q.counted)
	x.retract(q)
	q.signalKeys()
	x.listInGroup(q, false)
	x.dueQueues.Delete(q.row.item())
	q.row = nil
	q.setFirst(nil)
	x.fair.markDirty(q.route.flow)
	x.place(q)
}

// writeQueue returns the ready queue's row for writing, copied first if a snapshot may hold it.
func (x *dueIndex) writeQueue(q *queue) *queueRow {
	if q.row.version != x.version {
		row := *q.row
		row.version = x.version
		q.row = &row
		x.dueQueues.Set(row.item())
	}
	return q.row
}

// promoteBudget bounds the promotion work of one log entry, plus moveCost for each new keyed queue; the rest carries
// over. Counting a job costs 1. Making a queue ready, resuming its count or moving a retry back to its position
// costs moveCost.
const (
	promoteBudget = 25_000
	moveCost      = 100
)

// promoteAll promotes due work in all pools. The first pool rotates with the log index, so none starves
// when the budget runs out.
func (s *State) promoteAll() {
	budget := promoteBudget + moveCost*s.due.newKeyed // so a Schedule of many keys delays no other tenant
	n := len(s.pools.list)
	for i := range n {
		for _, l := range s.pools.list[(int(s.index%uint64(n))+i)%n].lanes {
			budget = s.due.promote(l, budget)
		}
	}
}

// promote makes the lane's dormant queues ready if their head is due, in rounds, and then continues
// counting in the ready ones. It returns the remaining budget.
func (x *dueIndex) promote(l *lane, budget int) int {
	var room [8]*queue
	for round := x.appendRound(room[:0], l, budget); len(round) > 0; round = x.appendRound(round[:0], l, budget) {
		for _, q := range round {
			x.ready(q)
			budget -= moveCost
		}
	}
	for budget > 0 {
		next, ok := l.counting.Min()
		if !ok || next.at.first > x.w {
			break
		}
		budget = x.countMore(next.queue, budget)
	}
	return budget
}

// appendRound appends each tenant's first dormant queue that is due, oldest first, until the budget is used up.
// Taking one queue per tenant in each round keeps a tenant with many queues from delaying the others. Without the
// readyInTurns rule, a round is just the oldest queue.
func (x *dueIndex) appendRound(round []*queue, l *lane, budget int) []*queue {
	collection.Scan(l.dormant.Firsts, func(next queueDue) bool {
		if budget <= 0 || next.at.first > x.w {
			return false
		}
		round, budget = append(round, next.queue), budget-moveCost
		return x.featureLevel.has(readyInTurns)
	})
	return round
}

// ready puts a dormant queue into service, because its first job or first retry is due.
func (x *dueIndex) ready(q *queue) {
	x.setTimer(q, queueDue{})
	first, ok := x.firstQueued(q)
	if !ok || first.at.first > x.w {
		retry, _ := x.firstRetry(q)
		x.rejoin(x.jobs.job(retry.ref))
		first, _ = x.firstQueued(q)
	}
	q.row = &queueRow{version: x.version, queue: q, paused: q.inPausedGroup(), countedTo: place{first: beginning}, since: x.stamp()}
	q.head = first.at
	q.setFirst(x.jobs.job(first.ref))
	if q.keyed() {
		x.seq++
		q.row.arrival = x.seq
	}
	if q.route.flow.lane.pool.agesByKey() && q.first.terms().ordered { // it may have waited for a predecessor until now
		q.row.freedAt = x.t
	}
	if f := q.route.flow; f.ring.empty() {
		x.fair.noteArrival(f)
	}
	x.dueQueues.Set(q.row.item())
	x.listInGroup(q, true)
	x.offer(q)
	x.countUp(q, moveCost) // count a short queue in one step
	x.setTimer(q, x.nextUncounted(q))
	x.fair.markDirty(q.route.flow)
}

// countMore moves a ready queue's due retries back to their positions, and then counts its due jobs within
// the budget. It returns the remaining budget.
func (x *dueIndex) countMore(q *queue, budget int) int {
	for ; budget > 0; budget -= moveCost {
		back, ok := x.firstRetry(q)
		if !ok || back.at.first > x.w {
			break
		}
		x.rejoin(x.jobs.job(back.ref))
	}
	budget -= moveCost + x.countUp(q, budget)
	x.refresh(q)
	return budget
}

// countUp counts more jobs of a ready queue as due, no more than most, and returns how many.
func (x *dueIndex) countUp(q *queue, most int) int {
	counted, at := 0, q.row.countedTo
	for next := range x.queued.from(q.uncounted, q.key(place{at.first, at.seq + 1})) {
		if counted >= most || next.at.first > x.w {
			break
		}
		counted++
		at = next.at
	}
	if counted > 0 {
		x.writeQueue(q).countedTo = at
		x.countDue(q, int64(counted))
	}
	return counted
}

// rejoin moves a job whose retry is due from dueIndex.delayed to dueIndex.queued.
func (x *dueIndex) rejoin(e *dueJob) {
	x.unlink(e)
	e = x.writeJob(e)
	e.delayed = false
	x.link(e)
}

// In a lane with batch.linger, a flow's jobs are held back until they fill a batch or the oldest has been due
// for the linger time. Until then the flow "lingers": it is in pool.lingering instead of the fair queue.

// lingerEnd is a flow's key in pool.lingering.
type lingerEnd struct {
	at   Wall
	flow *flow
}

func lingerEndLess(a, b lingerEnd) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return flowLess(a.flow, b.flow)
}

// lingers reports whether the flow's jobs are waiting for a batch to fill.
func (f *flow) lingers() bool { return f.row.lingersUntil != 0 }

// updateLinger recomputes when the flow stops lingering. It does not linger if its next job has keys, because such
// a job joins no batch.
func (s *scheduler) updateLinger(f *flow) {
	until := Wall(0)
	if rules := f.lane.batch; rules.Linger > 0 && !rules.Shared && f.due < rules.Size && !f.ring.empty() && !f.firstJob().terms().keyed() {
		oldest, _ := f.oldestDue()
		if at := oldest.Add(rules.Linger); at > s.w {
			until = at
		}
	}
	s.setLinger(f, until)
}

// setLinger updates the flow's key in pool.lingering. An until of 0 removes it.
func (s *scheduler) setLinger(f *flow, until Wall) {
	if until == f.row.lingersUntil {
		return
	}
	row := s.writeFlow(f)
	lingering := f.tenant.pool.lingering
	if row.lingersUntil != 0 {
		lingering.Delete(lingerEnd{row.lingersUntil, f})
	}
	row.lingersUntil = until
	if until != 0 {
		lingering.Set(lingerEnd{until, f})
	}
}

// endLingering marks for requeueing the flows that have waited batch.linger for a batch to fill.
func (s *scheduler) endLingering(p *pool) {
	for range wakeLimit {
		next, ok := p.lingering.Min()
		if !ok || next.at > s.w {
			return
		}
		s.updateLinger(next.flow)
		s.markDirty(next.flow)
	}
}
