package reference

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission"
)

// One unit of service.
const naiveUnit = 1 << 20

// The classes; what is in no order has noClass.
const (
	entitled = iota
	borrowing
	noClass
)

// The sources of a demand that stand in an order.
const (
	dueSource  = iota
	slotSource // waiters that need a slot
	rateSource // waiters for tokens alone
	sources
)

// naivePlace is where a source stands: in the order of a class, behind those of
// the same tag with a lower seq.
type naivePlace struct {
	class int
	seq   uint64
	// tag is that of entries: it moves on with the floor while nobody polls.
	tag int64
}

// naiveHead is what a source wants next.
type naiveHead struct {
	naivePoint
	want naiveWant
}

// next is what a source of a demand wants next, or nil if there is nothing.
func (n *naive) headOf(p *naivePool, d *naiveDemand, source int) *naiveHead {
	if source == dueSource {
		if e := p.front(d); e != nil && !p.lingers(d, n.w) {
			return &naiveHead{pointOf(e), wantOfEntry(e.spec)}
		}
		return nil
	}
	if queue := n.queue(d, source); len(queue) > 0 {
		w := queue[0]
		return &naiveHead{naivePoint{w.askedAt, w.seq}, wantOf(w.op)}
	}
	return nil
}

// classOf is the order in which a source waits. One that the tenant's own limits
// hold is in none, so that it stands in nobody's way.
func (n *naive) classOf(p *naivePool, d *naiveDemand, source int) int {
	if n.headOf(p, d, source) == nil || source == dueSource && d.skipped || len(n.sourceHolds(p, d, source, n.t)) > 0 {
		return noClass
	}
	return n.share(p, d)
}

// share is the class of what a demand would be granted next.
func (n *naive) share(p *naivePool, d *naiveDemand) int {
	if n.entitlement(p, d) >= 1 {
		return entitled
	}
	return borrowing
}

// entitlement is how much a demand may still have before it borrows.
func (n *naive) entitlement(p *naivePool, d *naiveDemand) int64 {
	held := n.active(p, func(tenant string, rank int) bool { return tenant == d.tenant.id && rank <= p.rank(d.lane) })
	return *p.terms(d.tenant.id).PreferredActive - held
}

// seat looks at the tenants to which something has happened, and reseats.
func (n *naive) seat(p *naivePool) {
	for _, d := range p.demands() {
		d.tenant.changed = d.tenant.changed || d.lingered && !p.lingers(d, n.w)
		d.lingered = p.lingers(d, n.w)
	}
	n.reseat(p, deleteIf(p.tenants, func(t *naiveTenant) bool { return !t.changed })...)
	for _, t := range p.tenants {
		t.changed = false
	}
}

// reseat looks at some tenants, and moves every source to the order of its class. Those that enter
// together do so by the age of their heads. Entries enter again behind a waiter that they give way to.
func (n *naive) reseat(p *naivePool, changed ...*naiveTenant) {
	for _, t := range changed {
		n.look(p, t)
	}
	type entrant struct {
		d       *naiveDemand
		source  int
		at      naivePoint
		resumes bool
	}
	var entering []entrant
	for _, d := range p.demands() {
		d.heldByCap = n.heldByCap(p, d)
		for source := range d.places {
			class, resumes := n.classOf(p, d, source), d.capped[source]
			if n.noteCapped(p, d, source, class); class == d.places[source].class {
				continue
			}
			if p.unseat(d, source); class == noClass {
				continue
			}
			entering = append(entering, entrant{d, source, n.entersAt(p, d, source), resumes})
			if source != dueSource && d.givesWay(n.queue(d, source)[0]) && d.places[dueSource].class != noClass {
				p.unseat(d, dueSource)
				entering = append(entering, entrant{d, dueSource, n.entersAt(p, d, dueSource), false})
			}
		}
	}
	slices.SortFunc(entering, func(a, b entrant) int { return cmp.Or(a.at.compare(b.at), b.source-a.source) })
	for _, e := range entering {
		class := n.share(p, e.d)
		if seq := e.d.places[e.source].seq; e.resumes && seq != 0 && p.arrives(e.d, class) && slices.ContainsFunc(p.policy.Buckets, p.protects) {
			e.d.tags[class] = p.order(e.d, class).floor
			e.d.places[e.source] = naivePlace{class, seq, e.d.tags[class]}
			continue
		}
		n.seq++
		e.d.tags[class] = p.tag(e.d, class)
		e.d.places[e.source] = naivePlace{class, n.seq, e.d.tags[class]}
	}
}

// unseat takes a source out of its order, if it is in one.
func (p *naivePool) unseat(d *naiveDemand, source int) {
	if class := d.places[source].class; class != noClass {
		p.order(d, class).touched = true
		d.tags[class], d.places[source].class = p.tag(d, class), noClass
	}
}

// entersAt is the age by which a source enters an order.
func (n *naive) entersAt(p *naivePool, d *naiveDemand, source int) naivePoint {
	at := n.headOf(p, d, source).naivePoint
	for _, waiters := range []int{slotSource, rateSource} {
		head := n.headOf(p, d, waiters)
		if source == dueSource && head != nil && d.givesWay(n.queue(d, waiters)[0]) && head.compare(at) > 0 {
			at = head.naivePoint
		}
	}
	return at
}

// tag is with what tag a demand stands in an order, or would. What its entries were
// moved on by is its own only while nothing else of it waits there.
func (p *naivePool) tag(d *naiveDemand, class int) int64 {
	if order := p.order(d, class); p.arrives(d, class) {
		turn := (orElse(order.lastMean, naiveUnit)-1)/p.terms(d.tenant.id).Weight + 1
		return max(order.floor, min(order.lastTop, order.lastFloor+turn))
	}
	tag := max(d.tags[class], p.order(d, class).floor)
	lined := d.places[slotSource].class == class || d.places[rateSource].class == class
	if place := d.places[dueSource]; place.class == class && !lined {
		tag = max(tag, place.tag)
	}
	return tag
}

// arrives reports whether a demand has no place in an order: it never had one, or its
// turn passed in an earlier log entry.
func (p *naivePool) arrives(d *naiveDemand, class int) bool {
	return !d.waitsIn(class) && d.tags[class] < max(p.order(d, class).lastFloor, 1)
}

// waitsIn says whether a source of a demand stands in the order of a class.
func (d *naiveDemand) waitsIn(class int) bool {
	return slices.ContainsFunc(d.places[:], func(place naivePlace) bool { return place.class == class })
}

// endSkips lets the entries that were skipped wait again.
func (p *naivePool) endSkips() {
	for _, d := range p.demands() {
		d.skipped = false
	}
}

// charge moves a demand's tag on by some service over its weight, and the floor up to
// the lowest tag that is served or waits.
func (n *naive) charge(p *naivePool, turn naiveTurn, service int64) {
	d, class := turn.d, turn.class
	if p.arrives(d, class) { // nobody saves up while it is away
		d.credit = 0
	}
	order := p.order(d, class)
	d.tags[class] = p.tag(d, class)
	p.raiseFloor(turn, d.tags[class], n.polledFor(p.lane(d.lane)))
	n.limitSavedTurns(p, turn)
	if p.policy.Fairness.Unit != admission.UnitGrant {
		order.mean = p.typical(order.mean, service)
	}
	if l := p.lane(d.lane); len(l.tracks) > 1 {
		clock := order.floor + order.offset
		for _, f := range n.passed { // leased entries that only await their call keep their turns
			if sameClass(f.naiveTurn, turn) && f.ready() && f.lease.waitsForPool(n.t) {
				clock = min(clock, max(f.tag, order.floor+order.offset-n.savedTurns(p, f.naiveTurn, f.lease)))
			}
		}
		l.clocks[class] = max(l.clocks[class], clock)
	}
	p.advance(d, class, service)
	n.keepUp(p, turn)
	for source := range d.places { // all of it enters anew
		d.places[source].class = noClass
	}
	n.keepOrder(p, d, class)
}

// beside are the other demands' sources in the order of a turn, first to last.
func (p *naivePool) beside(turn naiveTurn) []naiveTurn {
	return deleteIf(p.seated(), func(o naiveTurn) bool { return o.d == turn.d || p.order(o.d, o.class) != p.order(turn.d, turn.class) })
}

// raiseFloor lifts the floor of a served turn's order to a tag, but past no source that holds it back.
func (p *naivePool) raiseFloor(turn naiveTurn, tag int64, polled bool) {
	var unpolled []*naivePlace
	for _, other := range p.beside(turn) {
		if other.holdsFloor(polled) {
			tag = min(tag, other.d.tagOf(other.source))
		} else {
			unpolled = append(unpolled, &other.d.places[dueSource])
		}
	}
	order := p.order(turn.d, turn.class)
	order.floor = max(order.floor, tag)
	order.moveOn(unpolled)
}

// moveOn moves entries that nobody polls for on with the floor, all together.
func (o *naiveOrder) moveOn(places []*naivePlace) {
	behind := int64(0)
	for i, place := range places {
		if short := o.floor - place.tag; i == 0 || short > behind {
			behind = short
		}
	}
	for _, place := range places {
		if behind > 0 {
			place.tag += behind
			o.top = max(o.top, place.tag)
		}
	}
}

// endBusyPeriods lifts the floor of each order that was served or left and in
// which nobody waits any more.
func (n *naive) endBusyPeriods(p *naivePool) {
	seated := p.seated()
	for _, l := range p.lanes {
		for _, track := range l.tracks {
			for class := range track.orders {
				order := &track.orders[class]
				waits := slices.ContainsFunc(seated, func(turn naiveTurn) bool { return p.order(turn.d, turn.class) == order })
				if order.touched && !waits {
					order.floor = max(order.floor, order.top)
				}
				order.touched, order.lastFloor, order.lastTop, order.lastMean = false, order.floor, order.top, order.mean
			}
		}
	}
}
