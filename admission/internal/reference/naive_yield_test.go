package reference

import (
	"math"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// depth is what a lane could serve but for the pool's own limits, and how long
// the oldest of it has been there.
func (n *naive) depth(
	p *naivePool, lane string, asks []*naiveAsk, at admission.Instant, w admission.Wall,
) (depth int64, oldest time.Duration) {
	for _, t := range p.tenants {
		for _, d := range t.demands {
			if d.lane != lane {
				continue
			}
			more, age := n.servable(p, d, at, w)
			depth, oldest = depth+more, max(oldest, age)
		}
	}
	for _, ask := range asks {
		if ask.d.lane == lane && n.willWait(p, ask) {
			depth++
		}
	}
	return depth, oldest
}

// servable is depth of one demand.
func (n *naive) servable(p *naivePool, d *naiveDemand, at admission.Instant, w admission.Wall) (depth int64, oldest time.Duration) {
	if !p.lingers(d, w) && len(n.sourceHolds(p, d, dueSource, at)) == 0 {
		ripe := p.ripeOf(d)
		depth += int64(len(ripe))
		oldest = max(oldest, age(ripe, w))
	}
	for _, source := range []int{slotSource, rateSource} {
		queue := n.queue(d, source)
		if len(queue) > 0 && len(n.sourceHolds(p, d, source, at)) == 0 {
			depth += int64(len(queue))
			oldest = max(oldest, w.Sub(queue[0].askedAt))
		}
	}
	return depth + n.reported(p, d, at), oldest
}

// willWait says whether an Acquire of this entry is demand: one that waits if it
// has to, and that nothing of its tenant's own holds.
func (n *naive) willWait(p *naivePool, ask *naiveAsk) bool {
	op := ask.op
	limits := append(n.ownLimits(p, op.Tenant, ask.d.lane, wantOf(op), n.t), n.lockLimits(p, op, n.seq+1)...)
	limits = append(limits, n.duplicates(p, op, n.t)...)
	limits = append(limits, n.bucketLimits(p, ask.d, admission.ScopeKey, wantOf(op), n.t)...)
	return !ask.over && op.MaxWait > 0 && !ownLimit(limits) && !answered(limits)
}

// yield lets each lane yield, or no longer, by what those above it have.
func (n *naive) yield(p *naivePool, asks []*naiveAsk) {
	for rank, yielding := range n.yields(p, asks, n.t, n.w) {
		p.lanes[rank].yielding = yielding
	}
}

// yields says whether any lane may yield.
func (p *naivePool) yields() bool {
	return slices.ContainsFunc(p.policy.Lanes, func(l admission.LanePolicy) bool { return l.Yield != nil })
}

// yieldsStale says whether an entry of that moment that brings no demand would let
// another lane yield, or one no longer.
func (n *naive) yieldsStale(p *naivePool, at admission.Instant, w admission.Wall) bool {
	for rank, yielding := range n.yields(p, nil, at, w) {
		if p.lanes[rank].yielding != yielding {
			return true
		}
	}
	return false
}

// yields says which lanes yield at that moment.
func (n *naive) yields(p *naivePool, asks []*naiveAsk, at admission.Instant, w admission.Wall) []bool {
	all := make([]bool, len(p.lanes))
	for rank, l := range p.lanes {
		terms := p.policy.Lanes[rank].Yield
		if terms == nil {
			continue
		}
		var depth int64
		var oldest time.Duration
		for _, above := range p.lanes[:rank] {
			more, old := n.pressure(p, above.name, asks, at, w)
			depth, oldest = depth+more, max(oldest, old)
		}
		byDepth, byAge := terms.Above != admission.Absent, terms.AboveAge > 0
		above := byDepth && depth > terms.Above || byAge && oldest > terms.AboveAge
		resume := terms.Resume
		if resume == admission.Absent {
			resume = terms.Above / 2
		}
		low := (!byDepth || depth <= resume) && (!byAge || oldest <= orElse(terms.ResumeAge, terms.AboveAge/2))
		all[rank] = above || l.yielding && !low
	}
	return all
}

// pressure is depth without the backlog and the time that a yield does not help with.
func (n *naive) pressure(
	p *naivePool, lane string, asks []*naiveAsk, at admission.Instant, w admission.Wall,
) (depth int64, oldest time.Duration) {
	queued, flows := map[string]int64{}, false // by track
	for _, d := range deleteIf(p.demands(), func(d *naiveDemand) bool { return d.lane != lane }) {
		own := n.admissible(p, d, at, w)
		room, flowing := n.poolRoom(p, d, d.oneItem(), max(p.batch(lane).Size, 1), at)
		depth += min(own, room-queued[d.track])
		queued[d.track] = min(queued[d.track]+own, room)
		flows = flows || flowing && n.trackDepth(p, lane, d.track) > 0
		for _, ask := range asks {
			if ask.d == d && n.willWait(p, ask) && own < n.headroom(p, d, wantOf(ask.op), 1, at) {
				own, depth = own+1, depth+1
			}
		}
		_, age := n.servable(p, d, at, w)
		if d.uncappedAt != 0 {
			age = min(age, w.Sub(d.uncappedAt))
		}
		if n.flowing(p, d, at) {
			oldest = max(oldest, age)
		}
	}
	if !flows {
		return depth, 0
	}
	return depth, oldest
}

// poolRoom is how many items fit the POOL buckets that a yield does not help with: those that some work
// bypasses, and those that do not refill. flowing is false if none fits, or the track's backlog waits for such a refill.
func (n *naive) poolRoom(p *naivePool, d *naiveDemand, want naiveWant, batch int64, at admission.Instant) (room int64, flowing bool) {
	room, flowing = math.MaxInt64, true
	for _, b := range p.draws(d, want, at, admission.ScopePool) {
		soon := b.readyAt(b.leave) <= at.Add(time.Minute)
		if b.terms.refills() && !narrow(b.policy) || b.accumulates() && !p.bypassed(b.policy) && soon {
			continue
		}
		if !b.gives(b.leave) {
			return 0, false
		}
		fit := (b.level() - b.leave) / b.asked
		if b.policy.PerPermit {
			fit *= batch
		}
		room = min(room, fit)
		halfFull := 2*(b.level()-b.leave) > b.terms.capacity-b.leave
		flowing = flowing && (!b.terms.refills() || halfFull || fit >= n.trackDepth(p, d.lane, d.track))
	}
	return room, flowing
}

// bypassed reports whether a bucket has categories, or a known tenant has used a track that takes nothing of it.
func (p *naivePool) bypassed(b admission.BucketPolicy) bool {
	return b.Categories != "" || slices.ContainsFunc(p.demands(), func(d *naiveDemand) bool { return d.used && !d.oneItem().takes(b) })
}

// flowing reports whether poolRoom lets the first work of any source through that stands in an order.
func (n *naive) flowing(p *naivePool, d *naiveDemand, at admission.Instant) bool {
	for source, place := range d.places {
		batch := int64(1)
		if source == dueSource {
			batch = max(p.batch(d.lane).Size, 1)
		}
		if _, ok := n.poolRoom(p, d, n.firstWant(p, d, source), batch, at); ok && place.class != noClass {
			return true
		}
	}
	return false
}

// admissible is how much of a demand fits its tenant's own limits and poolRoom.
func (n *naive) admissible(p *naivePool, d *naiveDemand, at admission.Instant, w admission.Wall) int64 {
	var sum, most int64
	add := func(size int64, want naiveWant, batch int64) {
		if size > 0 {
			room := n.headroom(p, d, want, batch, at)
			sum, most = sum+min(size, room), max(most, room)
		}
	}
	if !p.lingers(d, w) && len(n.sourceHolds(p, d, dueSource, at)) == 0 {
		add(int64(len(p.ripeOf(d))), p.nextItem(d), max(p.batch(d.lane).Size, 1))
	}
	for _, source := range []int{slotSource, rateSource} {
		if queue := n.queue(d, source); len(queue) > 0 && len(n.sourceHolds(p, d, source, at)) == 0 {
			add(int64(len(queue)), wantOf(queue[0].op), 1)
		}
	}
	add(n.reported(p, d, at), d.oneItem(), 1)
	return min(sum, most)
}

// headroom is how many items fit a tenant's own limits and poolRoom, with batch items to a permit.
func (n *naive) headroom(p *naivePool, d *naiveDemand, want naiveWant, batch int64, at admission.Instant) int64 {
	room, _ := n.poolRoom(p, d, want, batch, at)
	room, id := min(room, admission.MaxSlots), d.tenant.id
	limit := func(most int64, top int) {
		if most > 0 && !want.rateOnly {
			held := n.active(p, func(tenant string, rank int) bool { return tenant == id && rank >= top })
			room = min(room, (most-held)*batch)
		}
	}
	limit(p.terms(id).MaxActive, 0)
	for rank, l := range p.policy.Lanes[:p.rank(d.lane)+1] {
		limit(p.terms(id).LaneMaxActive[l.Name], rank)
	}
	for i, policy := range p.policy.Buckets {
		if policy.Scope != admission.ScopeTenant || !want.needs(policy) {
			continue
		}
		terms := p.bucketTerms(i, id)
		if tokens := terms.capacity - d.tenant.buckets[i].used(terms, at); policy.PerPermit {
			room = min(room, tokens*batch)
		} else if want.tokens(policy) > 0 {
			room = min(room, tokens/want.tokens(policy))
		}
	}
	return room
}

// noteCapped tracks when a limit of the tenant stops holding a source, now of that class.
func (n *naive) noteCapped(p *naivePool, d *naiveDemand, source, class int) {
	if d.capped[source] && class != noClass && p.yields() {
		d.uncappedAt = n.w
	}
	excused := d.tenant.paused || p.lane(d.lane).paused || source == dueSource && d.skipped
	d.capped[source] = class == noClass && !excused && (n.headOf(p, d, source) != nil || source == dueSource && len(p.parkedOf(d)) > 0)
}
