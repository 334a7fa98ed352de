package reference

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// The bounds of a poll lease.
const (
	naiveShortLease = 2 * time.Second
	naiveLongLease  = time.Minute
)

// naivePollLease is what the calls for a lane, or for one tenant, leave when they cannot take all entries.
// While it lasts, those entries have their cost set aside.
type naivePollLease struct {
	renewed, until admission.Instant
	// blocked says that a limit held the entries. lacked are the POOL buckets among the limits, and slots is
	// the call's room if it lacked a slot.
	blocked bool
	lacked  []string
	slots   int64
	// spare says that the last call had room left.
	spare bool
	// polled is when the last call came, even if it left no lease.
	polled admission.Instant
}

// leaseOf merges the leases that cover the entries of a demand.
func (p *naivePool) leaseOf(d *naiveDemand, at admission.Instant) naivePollLease {
	lane := p.lane(d.lane).lease
	if lane.until <= at {
		lane = naivePollLease{}
	}
	return naivePollLease{
		until: max(lane.until, d.lease.until), lacked: slices.Concat(lane.lacked, d.lease.lacked), slots: max(lane.slots, d.lease.slots),
		spare: lane.spare || d.lease.spare,
	}
}

// leased reports whether any entries may keep tokens or slots beyond an instant.
func (n *naive) leased(at admission.Instant) bool {
	return slices.ContainsFunc(n.pools, func(p *naivePool) bool {
		return slices.ContainsFunc(p.demands(), func(d *naiveDemand) bool {
			return p.leaseOf(d, at).until > at || p.hasCaps(d.tenant.id) && n.hasWorker(p, d, at)
		})
	})
}

// hasWorker reports whether a call for a demand's entries came in the last minute, or its worker may still be busy.
func (n *naive) hasWorker(p *naivePool, d *naiveDemand, at admission.Instant) bool {
	comes := func(l naivePollLease, runs func(*naivePermit) bool) bool {
		return l.polled != 0 && (at < l.polled.Add(naiveLongLease) || slices.ContainsFunc(n.permits, func(permit *naivePermit) bool {
			return permit.pool == p && permit.lane == d.lane && !permit.uncounted && runs(permit)
		}))
	}
	return comes(p.lane(d.lane).lease, func(permit *naivePermit) bool { return permit.entry != nil || permit.batch }) ||
		comes(d.lease, func(permit *naivePermit) bool { return permit.tenant == d.tenant.id && permit.track == d.track })
}

// requests says whether a call is for a lane, whether or not it has room left.
func (c *naiveCall) requests(lane string) bool {
	limit, limited := c.op.LaneLimits[lane]
	return (len(c.op.Lanes) == 0 || slices.Contains(c.op.Lanes, lane)) && c.admits(lane) && (!limited || limit > 0)
}

// polledFor reports whether all due entries of a lane hold its floor back: a call for all tenants requests
// it, or has left a lease for lack of the pool's tokens or slots.
func (n *naive) polledFor(l *naiveLane) bool {
	return l.lease.waitsForPool(n.t) ||
		slices.ContainsFunc(n.polls, func(c *naiveCall) bool { return c.op.Tenant == "" && c.requests(l.name) })
}

func (l naivePollLease) waitsForPool(at admission.Instant) bool {
	return l.until > at && (len(l.lacked) > 0 || l.slots > 0)
}

// holdsFloor reports whether a source holds the floor of its order back. polled is as from polledFor.
func (turn naiveTurn) holdsFloor(polled bool) bool {
	return turn.source != dueSource || turn.d.lease.until != 0 || polled
}

// limitSavedTurns lets leased entries lag behind a served turn by no more turns than can be set aside for them:
// up to eight that have their tenant's lease, and then all under the lane's.
func (n *naive) limitSavedTurns(p *naivePool, served naiveTurn) {
	tag := served.d.tags[served.class]
	entries := func() []naiveTurn {
		return deleteIf(p.beside(served), func(turn naiveTurn) bool { return turn.source != dueSource })
	}
	for range 8 {
		own := deleteIf(entries(), func(turn naiveTurn) bool { return turn.d.lease.until == 0 })
		if len(own) == 0 {
			break
		}
		place, least := &own[0].d.places[dueSource], tag
		for _, other := range p.beside(served) {
			if other.source != dueSource { // they never move past a waiter
				least = min(least, other.d.tagOf(other.source))
			}
		}
		for _, f := range n.passed { // nor past one of another track that waits for their tokens
			if f.source != dueSource && sameClass(f.naiveTurn, served) && f.starves(p, itemIn(served.d.track)) {
				least = min(least, f.tag-p.order(served.d, served.class).offset)
			}
		}
		place.tag = max(place.tag, least-n.savedTurns(p, own[0], own[0].d.lease))
	}
	lease := p.lane(served.d.lane).lease
	if all := entries(); lease.waitsForPool(n.t) && len(all) > 0 && all[0].d.tagOf(dueSource) < tag {
		p.raiseFloor(served, tag-n.savedTurns(p, all[0], lease), false)
	}
}

// savedTurns is how far a tag would advance with all the entries that a lease can set aside.
func (n *naive) savedTurns(p *naivePool, turn naiveTurn, lease naivePollLease) int64 {
	turns, want := lease.slots, p.nextItem(turn.d)
	for _, b := range p.draws(turn.d, want, n.t, admission.ScopePool) {
		if slices.Contains(lease.lacked, b.policy.Name) {
			turns = max(turns, b.terms.capacity/b.asked)
		}
	}
	return scale(turns, p.service(turn, want), p.terms(turn.d.tenant.id).Weight)
}

// renewLeases leaves the leases of a call that was served.
func (n *naive) renewLeases(c *naiveCall) {
	p := c.pool
	firsts := n.survey(p, c, false)
	for _, l := range p.lanes {
		if !c.requests(l.name) {
			continue
		}
		room := int64(c.op.MaxItems - len(c.res.Claims))
		if limit, ok := c.op.LaneLimits[l.name]; ok {
			room = min(room, limit-c.inLane[l.name])
		}
		found := n.blockage(c, l, firsts, room)
		if c.op.Tenant == "" {
			l.lease = n.throughBurst(c, l.lease, l.lease.next(found, room > 0, len(c.res.Claims) > 0, n.t))
		}
		for _, d := range p.demands() {
			if d.tenant.id == c.op.Tenant && d.lane == l.name && p.hasEntries(d, n.w) {
				d.lease = n.throughBurst(c, d.lease, d.lease.next(found, room > 0, len(c.res.Claims) > 0, n.t))
			}
		}
	}
}

// throughBurst keeps the sliding buckets that a lease lacked and the call has taken from. The lease then gains
// the time that those tokens are worth at the bucket's rate, and ends an eighth of a period after that at most.
func (n *naive) throughBurst(c *naiveCall, was, next naivePollLease) naivePollLease {
	var kept []string
	var worth, period time.Duration
	for _, claim := range c.res.Claims {
		want, most := naiveWant{cost: max(claim.Cost, 1), costs: claim.Costs, category: claim.Category}, time.Duration(0)
		for _, b := range c.pool.policy.Buckets {
			if was.until > n.t && b.Sliding && want.takes(b) && slices.Contains(was.lacked, b.Name) && !slices.Contains(next.lacked, b.Name) {
				kept, period = append(kept, b.Name), max(period, b.Period)
				most = max(most, time.Duration(scale(want.tokens(b), int64(b.Period), b.Capacity)))
			}
		}
		worth += min(most, naiveShortLease)
	}
	if kept != nil {
		next.lacked = slices.Concat(next.lacked, kept)
		next.until = min(was.until.Add(worth), n.t.Add(worth+period/8), n.t.Add(naiveShortLease))
	}
	return next
}

// blockage is what holds the entries of a lane that a call is for.
func (n *naive) blockage(c *naiveCall, l *naiveLane, firsts []naiveFirst, room int64) (found naivePollLease) {
	p := c.pool
	for _, f := range firsts {
		if f.polled && f.d.lane == l.name {
			found.blocked, found.lacked = found.blocked || !f.ready(), slices.Concat(found.lacked, f.stuck, f.lacks)
			if f.noSlot {
				found.slots = max(room, 1)
			}
		}
	}
	for _, d := range p.demands() {
		if d.lane != l.name || l.yielding || !c.asks(d) || !p.hasEntries(d, n.w) {
			continue
		}
		own, _, _ := n.stands(p, d, n.t, n.w)
		found.blocked = found.blocked || slices.Contains([]admission.Reason{admission.PoolRate, admission.TenantRate, admission.TenantCap, admission.LaneCap}, first(own))
		for i, b := range p.policy.Buckets {
			if first(own) == admission.PoolRate && b.Scope == admission.ScopePool && p.bucketTerms(i, "").fixed() { // it is parked
				found.lacked = append(found.lacked, b.Name)
			}
		}
	}
	return found
}

// next is the lease after a call that found a blockage. It lasts three times the interval between calls, but
// only the least if the call had no room left or was no longer blocked. Only a claim shortens it. A long one
// keeps one slot.
func (l naivePollLease) next(found naivePollLease, room, claimed bool, now admission.Instant) naivePollLease {
	length, live := naiveShortLease, l.until > now
	if gap := now.Sub(l.renewed); l.renewed != 0 && gap <= naiveLongLease {
		length = min(max(3*gap, naiveShortLease), naiveLongLease)
	}
	found.polled, found.spare = max(now, 1), room
	if found.renewed, found.until = found.polled, l.until; claimed {
		found.until = min(l.until, now.Add(length))
	}
	switch {
	case found.blocked && room:
		found.until = max(found.until, now.Add(length))
	case found.blocked || live && l.blocked:
		found.until = max(found.until, now.Add(naiveShortLease))
	case !live:
		return naivePollLease{polled: found.polled}
	}
	if found.until > now.Add(3*time.Second) {
		found.slots = min(found.slots, 1)
	}
	return found
}

// endLeases ends the tenants' leases whose time is over.
func (n *naive) endLeases(p *naivePool) {
	for _, d := range p.demands() {
		if d.lease.until != 0 && d.lease.until <= n.t {
			d.lease, d.tenant.changed = naivePollLease{renewed: d.lease.renewed, polled: d.lease.polled}, true
		}
	}
}

// forgetLacked is for a new policy, which may have other buckets.
func (p *naivePool) forgetLacked() {
	for _, l := range p.lanes {
		l.lease.lacked = nil
	}
	for _, d := range p.demands() {
		d.lease.lacked, d.tokensDue = nil, [sources]admission.Instant{}
	}
}
