package admission

import (
	"cmp"
	"math"

	"github.com/admitd/admit/admission/internal/collection"
)

// A route is a sub-queue of a flow. Routes with due jobs are served round-robin from the flow's ring. A route has
// separate queues by group, size and keys (see queueName), so that each can be paused or parked alone. It serves
// the earliest job among its ready queues, as if they were merged.
type route struct {
	flow *flow
	name string
	// queues includes those that are not ready. plain is the queue for jobs without a group, a size or keys.
	queues int
	plain  *queue
	// ready holds the queues with a due job that are neither paused nor parked, ordered by their first job.
	ready collection.Heap[*queue]
	// turns is the ready queue whose row stores the route's position in the ring (queueRow.turn), or nil if
	// the route is not in the ring.
	turns *queue
	// next and prev link the ring.
	next, prev *route
	// head is the position of its earliest job and top is its index in flow.heads, while it is in the ring.
	head place
	top  int
}

// place is a queue position, ordered by first due time and then by arrival.
type place struct {
	first Wall
	seq   uint64
}

func (p place) compare(q place) int {
	if c := cmp.Compare(p.first, q.first); c != 0 {
		return c
	}
	return cmp.Compare(p.seq, q.seq)
}

// beginning is before every wall time.
const beginning = Wall(math.MinInt64)

// routeKey is a route's key in dueIndex.routes.
type routeKey struct {
	flow *flow
	name string
}

// routeOf returns the flow's named route, creating it on first use. A route is dropped with its last queue.
func (x *dueIndex) routeOf(f *flow, name string) *route {
	key := routeKey{f, name}
	r := x.routes.Get(key)
	if r == nil {
		r = &route{flow: f, name: name}
		x.routes.Set(key, r)
		r.charge(1)
	}
	return r
}

// offer makes a ready queue available for dispatch. One that is paused or parked is indexed, but not served.
func (x *dueIndex) offer(q *queue) {
	r := q.route
	q.indexKeys(true)
	q.work().indexTurn(1)
	if q.paused() {
		r.flow.pausedQueues.Push(q)
		return
	}
	if q.parked() {
		r.flow.parkedQueues.Push(q)
		q.row.parking.index(r.flow, q, nil, true)
		return
	}
	r.ready.Push(q)
	if r.turns == nil {
		r.turns = q
		if q.row.turn == 0 {
			x.seq++
			x.writeQueue(q).turn = x.seq
		}
		r.flow.ring.pushBack(r)
	}
	x.setHead(r)
}

// retract reverses offer. A route leaves its flow's round-robin ring when its last ready queue is retracted.
func (x *dueIndex) retract(q *queue) {
	r := q.route
	q.indexKeys(false)
	q.work().indexTurn(-1)
	if q.row.ticket.Key != "" {
		x.writeQueue(q).ticket = q.row.ticket.ended()
	}
	if q.paused() {
		r.flow.pausedQueues.Remove(q.at)
		return
	}
	if q.parked() {
		r.flow.parkedQueues.Remove(q.at)
		q.row.parking.index(r.flow, q, nil, false)
		return
	}
	r.ready.Remove(q.at)
	if r.turns == q {
		x.passTurn(r)
	}
	x.setHead(r)
}

// passTurn moves the route's stored ring position to another of its ready queues, or removes the route from
// the ring if it has none.
func (x *dueIndex) passTurn(r *route) {
	was := x.writeQueue(r.turns)
	if len(r.ready) == 0 {
		r.turns = nil
		r.flow.ring.remove(r)
	} else {
		r.turns = r.ready[0]
		x.writeQueue(r.turns).turn = was.turn
	}
	was.turn = 0
}

// rotate moves a route to the back of the ring.
func (x *dueIndex) rotate(r *route) {
	x.seq++
	x.writeQueue(r.turns).turn = x.seq
	r.flow.ring.remove(r)
	r.flow.ring.pushBack(r)
}

// movedHead updates the heaps and totals after a ready queue's first job may have changed.
func (x *dueIndex) movedHead(q *queue, to treeItem) {
	if q.head == to.at {
		return
	}
	q.head = to.at
	q.setFirst(x.jobs.job(to.ref))
	if q.owner != nil {
		q.owner.ready(q.row.paused).Fix(q.sibling)
	}
	if q.row.parking.onKey() || q.row.parking.onValue() { // its new first job may need less
		q.signalKeys()
	}
	x.noteHeadDue(q)
	if f := q.route.flow; f.lane.pool.weighsJobs() { // its queue state depends on its first job
		x.fair.markDirty(f)
	}
	if f := q.route.flow; q.paused() {
		f.pausedQueues.Fix(q.at)
		x.fair.updateTotals(f)
		return
	}
	if f := q.route.flow; q.parked() {
		f.parkedQueues.Fix(q.at)
		x.fair.updateTotals(f)
		return
	}
	q.route.ready.Fix(q.at)
	x.setHead(q.route)
}

// setHead updates the route's position in flow.heads.
func (x *dueIndex) setHead(r *route) {
	f, was := r.flow, r.head
	in := r.top < len(f.heads) && f.heads[r.top] == r
	switch {
	case len(r.ready) == 0 && !in:
		return
	case len(r.ready) == 0:
		f.heads.Remove(r.top)
		r.head, r.top = place{}, 0
	case !in:
		r.head = r.ready[0].head
		f.heads.Push(r)
	default:
		r.head = r.ready[0].head
		if r.head == was {
			return
		}
		f.heads.Fix(r.top)
	}
	x.fair.updateTotals(f)
}

func (q *queue) Before(o *queue) bool { return q.head.compare(o.head) < 0 }
func (q *queue) SetIndex(index int)   { q.at = index }
func (r *route) Before(o *route) bool { return r.head.compare(o.head) < 0 }
func (r *route) SetIndex(index int)   { r.top = index }

// ring is a flow's ready routes in round-robin order, as an intrusive circular list.
type ring struct{ front *route }

func (g *ring) empty() bool { return g.front == nil }

func (g *ring) pushBack(r *route) {
	if g.front == nil {
		g.front, r.next, r.prev = r, r, r
		return
	}
	last := g.front.prev
	last.next, r.prev = r, last
	r.next, g.front.prev = g.front, r
}

func (g *ring) remove(r *route) {
	if r.next == r {
		g.front = nil
	} else {
		r.prev.next, r.next.prev = r.next, r.prev
		if g.front == r {
			g.front = r.next
		}
	}
	r.next, r.prev = nil, nil
}
