package admission

import "math"

// The first in the order that lacks nothing but the pool's tokens reserves them:
// whatever comes after it would take them too, and waits until it is served, ends
// or goes. So a big request is not passed by small ones for ever. Only waiters
// keep a reservation from one log entry to the next; it is not stored, since it
// follows from who waits.

// reservation returns who reserves the pool's tokens at that moment, if anybody
// does.
func (s *State) reservation(p *pool, now Instant) (holder position, ok bool) {
	first, waits := p.firstWaiter(now)
	if !waits || s.outdated(first) {
		return first, false
	}
	return first, first.shortage(now) != 0
}

// outdated says whether a waiter has just ended, or belongs elsewhere since an operation
// of this entry: who comes first is known again once all are seated anew.
func (s *State) outdated(p position) bool {
	if p.demand.headWaiter(p.source) == nil {
		return true
	}
	if !p.demand.unsettled {
		return false
	}
	to, _ := s.classify(p.demand, p.source)
	return to != p.demand.row.seats[p.source].seat
}

// firstWaiter returns the first waiter of the pool that lacks at most its tokens.
func (p *pool) firstWaiter(now Instant) (first position, ok bool) {
	if p.waiting == 0 {
		return first, false
	}
	if p.hasTracks() {
		return p.firstHead(now, func(*head) bool { return true })
	}
	for _, l := range p.lanes {
		for k := range classCount {
			if first, ok := l.firstWaiter(k, now); ok {
				return first, true
			}
		}
	}
	return first, false
}

// firstWaiter returns the first waiter of the class that lacks at most tokens of
// the pool.
func (l *lane) firstWaiter(k classKind, now Instant) (first position, ok bool) {
	if l.yielding {
		return first, false
	}
	if l.pool.hasTracks() {
		return l.pool.firstHead(now, func(h *head) bool { return h.demand.lane == l && h.class == k })
	}
	c := &l.classes[k]
	first, ok = c.front(fromRateWaiters)
	if p, any := c.front(fromWaiters); any && l.slotFor(k) && (!ok || positionLess(p, first)) {
		return p, true
	}
	return first, ok
}

// usage returns that of the waiter at a position.
func (p position) usage() *usage {
	if w := p.demand.headWaiter(p.source); w != nil {
		return &w.usage
	}
	return p.demand.track.oneItem() // it has just ended
}

// shortage returns the POOL buckets that the waiter at a position lacks.
func (p position) shortage(now Instant) bucketSet {
	return p.demand.lane.shortage(p.demand, p.usage(), now)
}

// tokensAt returns when that waiter will have the pool's tokens.
func (p position) tokensAt(now Instant) Instant {
	return p.demand.lane.tokensAt(p.demand, p.usage(), now)
}

// passed says whether something new of the demand's would come after a position.
func (d *demand) passed(p position) bool {
	return positionAfter(position{tag: d.laneTag(d.kind()), seq: math.MaxUint64, demand: d}, p)
}

// goesAfter says whether what the demand needs comes after who stands at a
// position, which may be a waiter of its own.
func (d *demand) goesAfter(n need, p position) bool {
	if d != p.demand {
		return d.passed(p)
	}
	first := d.headWaiter(p.source) // nil where it has just ended
	return first != nil && (n.seq > first.seq || d.seatedAfter(n, p.source))
}

// seatedAfter reports whether a waiter's queue entered the order after the demand's other
// queue. That puts it behind newer waiters, such as rate-only ones while it was at a cap.
func (d *demand) seatedAfter(n need, other source) bool {
	if d.lane.pool.featureLevel < Level2 || !n.single {
		return false
	}
	own := &d.row.seats[fromWaiters]
	if n.slotless {
		own = &d.row.seats[fromRateWaiters]
	}
	return own.seat.ordered() && own.seq > d.row.seats[other].seq
}

// positionAfter says whether a position comes after another of its pool.
func positionAfter(p, o position) bool {
	if p.demand.lane != o.demand.lane {
		return p.demand.lane.rank > o.demand.lane.rank
	}
	if k, of := p.demand.kind(), o.demand.kind(); k != of {
		return k > of
	}
	return positionLess(o, p)
}

// lacks says whether the position's cost is more than the bucket gives to its
// lane at that moment.
func (s *State) lacks(p position, bucket int, now Instant) Reason {
	b := &p.demand.tenant.pool.buckets[bucket]
	if !b.applies(p.usage()) {
		return ReasonNone
	}
	state, n := b.settled(b.bucketSpec, now), b.tokens(p.usage())
	return state.refusal(b.bucketSpec, n, p.demand.lane.leave(p.demand, bucket, n), PoolRate, now)
}
