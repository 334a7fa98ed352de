package reference

import (
	"cmp"
	"math"
	"slices"

	"github.com/admitd/admit/admission"
)

// naivePoint is a place in line.
type naivePoint struct {
	first admission.Wall
	seq   uint64
}

func (p naivePoint) compare(q naivePoint) int {
	return cmp.Or(cmp.Compare(p.first, q.first), cmp.Compare(p.seq, q.seq))
}

func pointOf(e *naiveEntry) naivePoint { return naivePoint{e.first, e.seq} }

// byAge orders entries as they are served within a route.
func byAge(a, b *naiveEntry) int { return pointOf(a).compare(pointOf(b)) }

// naiveQueue is the entries of one group and size in a route.
type naiveQueue struct {
	route, group string
	size         naiveSize
}

// naiveSize says that an entry takes at least so much of a meter, or of its cost. Parking finds that out.
type naiveSize struct {
	meter string
	least int64
}

func queueOf(e *naiveEntry) naiveQueue { return naiveQueue{e.spec.Route, e.spec.Group, e.size} }

// naiveReady is a queue whose head was due when something last happened to it. Its
// entries are known as due up to a place in line. A wall clock that steps back
// changes neither.
type naiveReady struct {
	naiveQueue
	known  naivePoint
	parked naiveParking
}

// readyAt finds a queue among those that are ready, or returns -1.
func (d *naiveDemand) readyAt(q naiveQueue) int {
	return slices.IndexFunc(d.ready, func(r naiveReady) bool { return r.naiveQueue == q })
}

// knows says whether an entry in line is known as due.
func (d *naiveDemand) knows(e *naiveEntry) bool {
	i := d.readyAt(queueOf(e))
	return i >= 0 && pointOf(e).compare(d.ready[i].known) <= 0
}

// ripeOf are the entries of a demand that are known as due and may be served, oldest first.
func (p *naivePool) ripeOf(d *naiveDemand) []*naiveEntry {
	return deleteIf(p.allRipe(d), func(e *naiveEntry) bool { return !d.serves(p, queueOf(e)) })
}

// parkedOf are those that are parked.
func (p *naivePool) parkedOf(d *naiveDemand) []*naiveEntry {
	return deleteIf(p.allRipe(d), func(e *naiveEntry) bool { return d.parkingOf(queueOf(e)).bucket == "" })
}

func (d *naiveDemand) parkingOf(ready naiveQueue) naiveParking {
	return d.ready[d.readyAt(ready)].parked
}

// serves says whether a ready queue is neither paused nor parked.
func (d *naiveDemand) serves(p *naivePool, ready naiveQueue) bool {
	return !p.groupPaused(d.tenant.id, ready.group) && d.parkingOf(ready).bucket == ""
}

// allRipe are the same, those that are paused or parked among them.
func (p *naivePool) allRipe(d *naiveDemand) []*naiveEntry {
	return deleteIf(p.inLine(d), func(e *naiveEntry) bool { return !d.knows(e) })
}

// inLine are the queued entries of a demand that wait for no retry, oldest first.
func (p *naivePool) inLine(d *naiveDemand) []*naiveEntry {
	line := deleteIf(p.entries, func(e *naiveEntry) bool {
		return !e.of(d) || !e.queued() || e.waits
	})
	slices.SortFunc(line, byAge)
	return line
}

// front is the entry of a demand that goes next: the oldest of the route whose turn
// it is. It is nil if there is none.
func (p *naivePool) front(d *naiveDemand) *naiveEntry {
	for _, route := range d.ring {
		for _, e := range p.ripeOf(d) {
			if e.spec.Route == route {
				return e
			}
		}
	}
	return nil
}

// head is the same of those that are still due.
func (n *naive) head(p *naivePool, d *naiveDemand) *naiveEntry {
	for {
		e := p.front(d)
		if e == nil || e.first <= n.w {
			return e
		}
		d.unready(p, queueOf(e))
	}
}

// promote lets routes take turns that have something due: the longest due first.
func (n *naive) promote() {
	for _, p := range n.pools {
		for _, e := range p.dueAt(n.w) {
			d := p.tenant(e.tenant).demandOn(e.lane, e.track)
			n.makeReady(p, d, queueOf(e))
			d.tenant.changed, e.waits = d.tenant.changed || e.waits, false
		}
		for _, d := range p.demands() {
			d.learn(p, n.w)
		}
	}
}

// makeReady puts a queue into service, unless it is.
func (n *naive) makeReady(p *naivePool, d *naiveDemand, q naiveQueue) {
	if d.readyAt(q) >= 0 {
		return
	}
	if len(d.ring) == 0 {
		n.arrive(d)
	}
	d.ready = append(d.ready, naiveReady{naiveQueue: q, known: naivePoint{first: math.MinInt64}})
	d.offer(p, q)
}

// learn gets to know what is due in the queues that are ready.
func (d *naiveDemand) learn(p *naivePool, w admission.Wall) {
	for _, e := range p.inLine(d) {
		if i := d.readyAt(queueOf(e)); i >= 0 && e.first <= w && !d.knows(e) {
			d.ready[i].known, d.tenant.changed = pointOf(e), true
		}
	}
}

// offer gives the route of a ready queue a turn, behind the others.
func (d *naiveDemand) offer(p *naivePool, q naiveQueue) {
	if d.serves(p, q) && !slices.Contains(d.ring, q.route) {
		d.ring = append(d.ring, q.route)
	}
}

// dueAt are the queued entries that are due, by when they came due.
func (p *naivePool) dueAt(w admission.Wall) []*naiveEntry {
	due := deleteIf(p.entries, func(e *naiveEntry) bool {
		return !e.queued() || e.comes() > w
	})
	slices.SortFunc(due, func(a, b *naiveEntry) int {
		return naivePoint{a.comes(), a.seq}.compare(naivePoint{b.comes(), b.seq})
	})
	return due
}

// comes is when a queued entry comes due. For one that came back due that is its
// place in line.
func (e *naiveEntry) comes() admission.Wall {
	if e.waits {
		return e.due
	}
	return e.first
}

// refresh looks again at the queue of an entry that came into it or left it.
func (n *naive) refresh(p *naivePool, e *naiveEntry) {
	d := p.tenant(e.tenant).demandOn(e.lane, e.track)
	d.tenant.changed = d.tenant.changed || !e.waits && d.knows(e)
	if !slices.ContainsFunc(p.inLine(d), func(other *naiveEntry) bool {
		return queueOf(other) == queueOf(e) && other.first <= n.w
	}) {
		d.unready(p, queueOf(e))
	}
}

// requeued does so for an entry that was claimed or dead, if it is queued again.
func (n *naive) requeued(p *naivePool, e *naiveEntry) {
	if e.queued() {
		e.join(p.home(e))
		n.refresh(p, e)
	}
}

// unready takes a queue out of service.
func (d *naiveDemand) unready(p *naivePool, q naiveQueue) {
	d.tenant.changed = d.tenant.changed || d.readyAt(q) >= 0
	d.ready = deleteIf(d.ready, func(r naiveReady) bool { return r.naiveQueue == q })
	d.prune(p)
}

// prune takes the routes out of the ring of which no queue may be served.
func (d *naiveDemand) prune(p *naivePool) {
	d.ring = deleteIf(d.ring, func(route string) bool {
		return !slices.ContainsFunc(d.ready, func(r naiveReady) bool {
			return r.route == route && d.serves(p, r.naiveQueue)
		})
	})
}
