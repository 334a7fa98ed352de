package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// Seats follow from the state: a source of demand is in an order exactly when its
// class says so. Whatever changes a demand marks it; the marked are seated
// together before anything is dispatched, so that their places among equals
// depend on what waits and not on the order in which the entry's operations were
// named.

// unsettle marks the demand to be seated anew.
func (s *scheduler) unsettle(d *demand) {
	if !d.unsettled {
		d.unsettled = true
		s.unsettled = append(s.unsettled, d)
	}
}

// unsettleTenant marks every demand of the tenant that has or wants a seat.
func (s *scheduler) unsettleTenant(t *tenant) {
	for _, d := range t.demands {
		if d.stands() {
			s.unsettle(d)
		}
	}
}

// stands says whether the demand has or wants a seat.
func (d *demand) stands() bool {
	for src := range sourceCount {
		if d.row.seats[src].seat != unseated || d.has(src) {
			return true
		}
	}
	return d.row.standing.wants || d.lingers()
}

// entrant is a source that enters an order.
type entrant struct {
	at     place
	source source
	demand *demand
}

// settleSeats seats the marked demands: those that enter an order by their
// head's due or asked time, then by its place in line.
func (s *scheduler) settleSeats() {
	if len(s.unsettled) == 0 {
		return
	}
	for _, d := range s.unsettled {
		if !d.unsettled { // forgotten since
			continue
		}
		d.unsettled, d.aside = false, false
		s.leaveSeats(d)
	}
	s.enter()
	clear(s.unsettled)
	s.unsettled = s.unsettled[:0]
}

// reseat seats the demand at once; within a dispatch the order of grants decides
// who comes first among equals.
func (s *scheduler) reseat(d *demand) {
	s.leaveSeats(d)
	s.enter()
}

// leaveSeats seats what of the demand is in no order, and lines up what enters one.
func (s *scheduler) leaveSeats(d *demand) {
	s.relinger(d)
	for src := range sourceCount {
		if src == fromEntries && d.aside {
			continue
		}
		to, wakeAt := s.classify(d, src)
		if to.ordered() && d.row.seats[src].seat != to && src < orderedSources {
			s.noteUncapped(d, src)
			s.leaveSeat(d, src)
			s.entering = append(s.entering, entrant{d.headPlace(src), src, d})
			continue
		}
		s.seatAt(d, src, to, wakeAt)
	}
	s.stand(d)
}

// enter seats those that enter an order.
func (s *scheduler) enter() {
	slices.SortFunc(s.entering, func(a, b entrant) int { return a.at.compare(b.at) })
	for _, e := range s.entering {
		to, wakeAt := s.classify(e.demand, e.source)
		s.seatAt(e.demand, e.source, to, wakeAt)
		s.stand(e.demand)
	}
	clear(s.entering)
	s.entering = s.entering[:0]
}

// seatAt moves a source to a seat. One that enters an order gets a place behind
// its equals; one that stays keeps its place.
func (s *scheduler) seatAt(d *demand, src source, to seat, wakeAt Instant) {
	if to != d.row.seats[src].seat {
		s.leaveSeat(d, src)
		s.takeSeat(d, src, to)
	}
	s.setWake(d, src, wakeAt)
}

// leaveSeat takes a source out of wherever it sits.
func (s *scheduler) leaveSeat(d *demand, src source) {
	from := d.row.seats[src].seat
	if from == unseated {
		return
	}
	if from.ordered() && src < orderedSources {
		c := d.class(from.class())
		s.raiseTag(d, from.class())
		c.Remove(d.position(src))
		s.stir(c)
	}
	s.writeDemand(d).seats[src].seat = unseated
}

// leaveOrders takes every source of the demand out of its order: its tag is about
// to change.
func (s *scheduler) leaveOrders(d *demand) {
	if d.row == nil {
		return
	}
	d.granting = d.queuedIn(d.kind())
	for src := range orderedSources {
		if d.row.seats[src].seat.ordered() {
			s.leaveSeat(d, src)
		}
	}
}

// takeSeat seats a source that has no seat.
func (s *scheduler) takeSeat(d *demand, src source, to seat) {
	if to == unseated {
		return
	}
	if !to.ordered() || src >= orderedSources {
		s.writeDemand(d).seats[src].seat = to
		return
	}
	s.seq++
	s.raiseTag(d, to.class())
	own := &s.writeDemand(d).seats[src]
	own.seat, own.key, own.seq = to, d.class(to.class()).Key(src, d.row.tags[to.class()]), s.seq
	s.enterOrder(d, src)
}

// enterOrder puts an ordered source at the position that its row says.
func (s *scheduler) enterOrder(d *demand, src source) {
	k := d.row.seats[src].seat.class()
	d.class(k).Insert(d.position(src))
	s.overtaken = s.overtaken || d.lane.turn(k) < s.turn
}

// position returns the key of an ordered source.
func (d *demand) position(src source) position {
	own := &d.row.seats[src]
	return position{Tag: own.key, Seq: own.seq, Flow: d, Source: src}
}

// wakeup is the place in a pool's wakeups of a source that waits for tokens.
type wakeup struct {
	at     Instant
	demand *demand
	source source
}

func wakeupLess(a, b wakeup) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	if a.demand != b.demand {
		return demandLess(a.demand, b.demand)
	}
	return a.source < b.source
}

// wakeups are those of the source: what waits for nobody's poll is kept apart,
// since time must move on for it.
func (p *pool) wakeups(src source) collection.Tree[wakeup] {
	if src == fromWaiters || src == fromRateWaiters {
		return p.waiterRates
	}
	return p.rates
}

// setWake keeps the wakeups true; never takes the source out.
func (s *scheduler) setWake(d *demand, src source, at Instant) {
	if at == logtime.Never {
		at = 0
	}
	if at == d.row.seats[src].wakeAt {
		return
	}
	own := &s.writeDemand(d).seats[src]
	tree := d.tenant.pool.wakeups(src)
	if own.wakeAt != 0 {
		tree.Delete(wakeup{own.wakeAt, d, src})
	}
	if own.wakeAt = at; at != 0 {
		tree.Set(wakeup{at, d, src})
	}
}

// wakeLimit bounds the sources woken in one entry; the next goes on.
const wakeLimit = 2000

// wake marks the demands whose tokens have come.
func (s *scheduler) wake(p *pool) {
	for _, tree := range []collection.Tree[wakeup]{p.waiterRates, p.rates} {
		for range wakeLimit {
			next, ok := tree.Min()
			if !ok || next.at > s.t {
				break
			}
			s.setWake(next.demand, next.source, logtime.Never)
			s.unsettle(next.demand)
		}
	}
}

// unsettlePool is unsettleTenant for every tenant that has demand.
func (s *scheduler) unsettlePool(p *pool) {
	collection.Scan(p.wanting, func(w wish) bool {
		s.unsettleTenant(w.tenant)
		return true
	})
}

// scheduler keeps every flow where it belongs: in a fair queue, or held with a reason and a wakeup.
// It grants nothing itself; dispatch does.
type scheduler struct {
	*counters
	demands collection.Tree[demandItem]
	// line is the dueIndex's. It is read here for the cost of a flow's first entry.
	line spots
	// unsettled are the flows to be requeued, and entering their sources that enter a fair queue.
	unsettled []*demand
	entering  []entrant
	// stirred are the fair queues that are in a round.
	stirred []*class
	// polled means that the current dispatch serves polls.
	polled bool
	// turn is the lane and class that the current dispatch serves. overtaken means that a flow
	// has entered an earlier one.
	turn      int
	overtaken bool
}

func newScheduler(c *counters, line spots) scheduler {
	return scheduler{counters: c, demands: collection.NewTree(demandItemLess), line: line}
}
