package admission

import (
	"cmp"
	"math"

	"github.com/admitd/admit/admission/internal/collection"
)

// A route is a tenant's sub-queue in a lane: those that have something due take
// turns in their demand's ring. Its entries stand in a queue for each group, so
// that a group can be paused by itself; among the queues that may be served the
// one whose head has the earliest place goes first, as if there were but one.
type route struct {
	flow *flow
	name string
	// queues counts those that it has; ungrouped is that of entries without a group.
	queues    int
	ungrouped *queue
	// ready is a heap of those that may be served, by their heads.
	ready collection.Heap[*queue]
	// turns is the ready queue whose row keeps the route's turn, nil while the
	// route is in no ring.
	turns *queue
	// next and prev link the ring.
	next, prev *route
	// head is the place of its first head while it is in the ring, and top its index
	// in demand.heads.
	head place
	top  int
}

// place is a place in line: earlier first due times first, then arrival.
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

// routeKey finds a route by name.
type routeKey struct {
	flow *flow
	name string
}

// routeOf returns the demand's route of that name, made on first use and dropped
// with its last queue.
func (x *dueIndex) routeOf(f *flow, name string) *route {
	key := routeKey{f, name}
	r := x.routes.Get(key)
	if r == nil {
		r = &route{flow: f, name: name}
		x.routes.Set(key, r)
	}
	return r
}

// offer lets a ready queue be served; one of a paused group only shows that it
// could be.
func (x *dueIndex) offer(q *queue) {
	r := q.route
	if q.paused {
		r.flow.pausedQueues.Push(q)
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

// retract takes back an offer. The last one takes the route out of the ring.
func (x *dueIndex) retract(q *queue) {
	r := q.route
	if q.paused {
		r.flow.pausedQueues.Remove(q.at)
		return
	}
	r.ready.Remove(q.at)
	if r.turns == q {
		x.passTurn(r)
	}
	x.setHead(r)
}

// passTurn has another queue keep the route's turn, or takes the route out of the
// ring if there is none.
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

// rotate sends the ring's head to its end.
func (x *dueIndex) rotate(r *route) {
	x.seq++
	x.writeQueue(r.turns).turn = x.seq
	r.flow.ring.remove(r)
	r.flow.ring.pushBack(r)
}

// movedHead keeps an offer true after the queue's head became another.
func (x *dueIndex) movedHead(q *queue, to place) {
	if q.head == to {
		return
	}
	q.head = to
	if f := q.route.flow; f.lane.pool.weighsEntries() { // its seat depends on its first entry
		x.fair.markDirty(f)
	}
	if f := q.route.flow; q.paused {
		f.pausedQueues.Fix(q.at)
		x.fair.updateTotals(f)
		return
	}
	q.route.ready.Fix(q.at)
	x.setHead(q.route)
}

// setHead keeps the route's place among the heads of its demand true.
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
		if r.head = r.ready[0].head; r.head == was {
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

// ring is a demand's ready routes, which take turns: a circular list through the
// routes themselves.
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
