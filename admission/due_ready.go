package admission

import "github.com/admitd/admit/admission/internal/collection"

// queuesDue is queues by when they next have something due.
type queuesDue = collection.Tree[queueDue]

// queueDue is a queue's key in lane.dormant or lane.ripening.
type queueDue struct {
	at    place
	queue *queue
}

func queueDueLess(a, b queueDue) bool { return a.at.compare(b.at) < 0 }

// refresh keeps all that depends on the queue's entries true after they changed.
func (x *dueIndex) refresh(q *queue) {
	inLine, ok := x.firstQueued(q)
	if q.row != nil && (!ok || inLine.at.first > x.w) {
		x.unready(q)
		return
	}
	x.placeBy(q, inLine, ok)
}

// place keeps the queue's head and its key among the dormant or ripening true.
func (x *dueIndex) place(q *queue) {
	inLine, ok := x.firstQueued(q)
	x.placeBy(q, inLine, ok)
}

func (x *dueIndex) placeBy(q *queue, inLine queueKey, ok bool) {
	if q.row == nil {
		x.setTimer(q, x.headDue(q, inLine, ok))
		return
	}
	x.movedHead(q, inLine.at)
	x.setTimer(q, x.nextUncounted(q))
}

// headDue returns when the dormant queue's first entry comes due.
func (x *dueIndex) headDue(q *queue, inLine queueKey, anyInLine bool) queueDue {
	if d, ok := x.firstRetry(q); ok && (!anyInLine || d.at.compare(inLine.at) < 0) {
		return queueDue{d.at, q}
	}
	if anyInLine {
		return queueDue{inLine.at, q}
	}
	return queueDue{}
}

// nextUncounted returns when the ready queue's next uncounted entry comes due.
func (x *dueIndex) nextUncounted(q *queue) queueDue {
	if q.counted == q.queued-q.retries {
		return x.headDue(q, queueKey{}, false)
	}
	after := q.row.countedTo
	after.seq++
	inLine, ok := q.firstAfter(x.queued, after)
	return x.headDue(q, inLine, ok)
}

// setTimer keeps the queue's key among the dormant or ripening true.
func (x *dueIndex) setTimer(q *queue, at queueDue) {
	if q.timer == at {
		return
	}
	l := q.route.flow.lane
	tree := l.dormant
	if q.row != nil {
		tree = l.counting
	}
	if q.timer.queue != nil {
		tree.Delete(q.timer)
	}
	if q.timer = at; at.queue != nil {
		tree.Set(at)
	}
}

// unready takes the queue out of service; it goes dormant if it has entries.
func (x *dueIndex) unready(q *queue) {
	x.setTimer(q, queueDue{})
	x.countDue(q, -q.counted)
	x.retract(q)
	x.dueQueues.Delete(q.row.item())
	q.row = nil
	x.fair.markDirty(q.route.flow)
	x.place(q)
}

// writeQueue returns the ready queue's row for writing.
func (x *dueIndex) writeQueue(q *queue) *queueRow {
	if q.row.version != x.version {
		row := *q.row
		row.version = x.version
		q.row = &row
		x.dueQueues.Set(row.item())
	}
	return q.row
}

// promoteBudget bounds the work of one log entry on what comes due; the next goes
// on. An entry that is only counted costs 1. A queue that becomes ready, or of
// which more is counted, and a retry that returns to its place cost moveCost.
const (
	promoteBudget = 25_000
	moveCost      = 100
)

// promoteAll promotes what has come due. Where that is more than one log entry may
// do, every pool is the first one in turn.
func (s *State) promoteAll() {
	budget := promoteBudget
	n := len(s.pools.list)
	for i := range n {
		for _, l := range s.pools.list[(int(s.index%uint64(n))+i)%n].lanes {
			budget = s.due.promote(l, budget)
		}
	}
}

// promote makes the lane's queues ready whose head is due, oldest first, and goes
// on counting the due entries of those that are. It returns the budget that is
// left.
func (x *dueIndex) promote(l *lane, budget int) int {
	for ; budget > 0; budget -= moveCost {
		next, ok := l.dormant.Min()
		if !ok || next.at.first > x.w {
			break
		}
		x.ready(next.queue)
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

// ready puts a dormant queue whose head is due into service.
func (x *dueIndex) ready(q *queue) {
	x.setTimer(q, queueDue{})
	first, ok := x.firstQueued(q)
	if !ok || first.at.first > x.w {
		retry, _ := x.firstRetry(q)
		x.rejoin(retry.entry)
		first, _ = x.firstQueued(q)
	}
	q.row = &queueRow{version: x.version, queue: q, countedTo: place{first: beginning}}
	q.head = first.at
	x.dueQueues.Set(q.row.item())
	x.offer(q)
	x.countUp(q, moveCost) // a short queue is done with at one go
	x.setTimer(q, x.nextUncounted(q))
	x.fair.markDirty(q.route.flow)
}

// countMore counts a ready queue's entries that have come due, as far as the budget
// goes, and returns what is left of it. Those that waited for a retry return to
// their place in line first.
func (x *dueIndex) countMore(q *queue, budget int) int {
	for ; budget > 0; budget -= moveCost {
		back, ok := x.firstRetry(q)
		if !ok || back.at.first > x.w {
			break
		}
		x.rejoin(back.entry)
	}
	budget -= moveCost + x.countUp(q, budget)
	x.refresh(q)
	return budget
}

// countUp counts up to most further entries of a ready queue as due, and returns
// how many it did.
func (x *dueIndex) countUp(q *queue, most int) int {
	counted, at := 0, q.row.countedTo
	collection.Ascend(x.queued, queueKey{queue: q.num, at: place{at.first, at.seq + 1}}, func(next queueKey) bool {
		if counted >= most || next.queue != q.num || next.at.first > x.w {
			return false
		}
		counted++
		at = next.at
		return true
	})
	if counted > 0 {
		x.writeQueue(q).countedTo = at
		x.countDue(q, int64(counted))
	}
	return counted
}

// rejoin moves an entry whose retry has come due from delayed into line.
func (x *dueIndex) rejoin(e *dueEntry) {
	x.unlink(e)
	e = x.writeEntry(e)
	e.delayed = false
	x.link(e)
}

// In a lane whose batches linger, a tenant's entries are no demand until there are
// enough of them for a whole batch, or the oldest has been due for that long. They
// have no seat until then, and a place in pool.lingering instead.

// lingerEnd is a demand's place in pool.lingering.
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

// lingers says whether the demand's entries wait for more of them.
func (f *flow) lingers() bool { return f.row.lingers != 0 }

// relinger decides anew until when the demand's entries wait for more of them.
func (s *scheduler) relinger(f *flow) {
	until := Wall(0)
	if rules := f.lane.batch; rules.Linger > 0 && f.due < rules.Size && !f.ring.empty() {
		oldest, _ := f.oldestDue()
		if at := oldest.Add(rules.Linger); at > s.w {
			until = at
		}
	}
	s.setLinger(f, until)
}

// setLinger keeps pool.lingering true; 0 takes the demand out.
func (s *scheduler) setLinger(f *flow, until Wall) {
	if until == f.row.lingers {
		return
	}
	row := s.writeFlow(f)
	lingering := f.tenant.pool.lingering
	if row.lingers != 0 {
		lingering.Delete(lingerEnd{row.lingers, f})
	}
	if row.lingers = until; until != 0 {
		lingering.Set(lingerEnd{until, f})
	}
}

// endLingering marks the demands that have waited long enough for more.
func (s *scheduler) endLingering(p *pool) {
	for range wakeLimit {
		next, ok := p.lingering.Min()
		if !ok || next.at > s.w {
			return
		}
		s.relinger(next.flow)
		s.markDirty(next.flow)
	}
}
