package reference

import (
	"math"
	"slices"

	"github.com/admitd/admit/admission"
)

// naiveSpot is where some work stands: its turn, the first works before that, and when it arrived among its
// tenant's work.
type naiveSpot struct {
	naiveTurn
	ahead   []naiveFirst
	arrived uint64
}

// lastSpot is that of a Take or a token share. They use no turn, so they are behind all of their class.
func (n *naive) lastSpot(p *naivePool, d *naiveDemand) naiveSpot {
	turn := n.newTurn(p, d, math.MaxUint64, rateSource)
	turn.tag = 1 << 55
	return n.spotAt(p, turn, math.MaxUint64)
}

// spotOf is that of queued work: its source's, or just behind it. Work that is in no order stands as if new.
func (n *naive) spotOf(p *naivePool, d *naiveDemand, source int, arrived uint64) naiveSpot {
	for _, turn := range p.seated() {
		if turn.d == d && turn.source == source {
			if arrived != n.arrival(d, source) {
				turn.seq++
			}
			return n.spotAt(p, turn, arrived)
		}
	}
	return n.spotAt(p, n.newTurn(p, d, math.MaxUint64, source), arrived)
}

func (n *naive) spotAt(p *naivePool, turn naiveTurn, arrived uint64) naiveSpot {
	ahead := deleteIf(n.survey(p, nil, false), func(f naiveFirst) bool { return byTurn(f.naiveTurn, turn) >= 0 })
	return naiveSpot{turn, ahead, arrived}
}

// limitsAt are all that blocks work at a spot, with what is set aside for the work ahead.
func (n *naive) limitsAt(p *naivePool, s naiveSpot, want naiveWant) []naiveLimit {
	all := deleteIf(n.limits(p, s.d.tenant.id, s.d.lane, want, n.t), func(l naiveLimit) bool {
		return l.bucket || l.reason == admission.TenantCap || l.reason == admission.LaneCap
	})
	if !want.rateOnly {
		all = append(all, n.ownSlots(p, s.d, s.arrived)...)
	}
	for _, b := range p.draws(s.d, want, n.t, allScopes...) {
		all = append(all, n.bucketLimit(p, s.d, b, n.aside(p, s, want, b))...)
	}
	kept := n.slotsAside(p, s.naiveTurn, s.ahead, 0)
	if !want.rateOnly && kept > 0 && n.slotFor(p, n.newTurn(p, s.d, 0, slotSource), nil) && !n.slotFor(p, s.naiveTurn, s.ahead) {
		held := n.active(p, func(string, int) bool { return true })
		all = append(all, naiveLimit{reason: admission.PoolCap, Limit: admission.Limit{
			Name: "max_active", Scope: admission.ScopePool, Capacity: p.policy.MaxActive, Used: held, Holders: held, Asked: 1,
			Reserve: kept, RetryAfter: admission.Absent,
		}, frees: func(permit *naivePermit) bool { return permit.pool == p && !permit.uncounted }})
	}
	return all
}

// aside is what work at a spot must leave in a bucket.
func (n *naive) aside(p *naivePool, s naiveSpot, want naiveWant, b naiveDraw) int64 {
	if b.shared() {
		return n.poolAside(p, s.naiveTurn, s.ahead, b, want.noWait)
	}
	return n.ownAside(p, s.d, s.arrived, want.keys, b.policy)
}

// poolAside is what work must leave in a POOL bucket: its own reserves, or if that is more the costs of
// the work ahead on top of theirs. Leased entries that lacked the bucket also keep it for their backlog,
// as far as it fits or the bucket slides. With protect, a call that does not wait passes the tenants of its class that used more.
func (n *naive) poolAside(p *naivePool, turn naiveTurn, ahead []naiveFirst, b naiveDraw, noWait bool) int64 {
	var costs, backlog int64
	own := n.stays(p, turn.d, b)
	for _, f := range ahead {
		passes := noWait && sameClass(f.naiveTurn, turn) && p.protects(b.policy) && n.dip(p, b.index, turn.d) > n.dip(p, b.index, f.d)
		if passes || !slices.Contains(f.keeps, b.policy.Name) {
			continue
		}
		if !noWait && p.protects(b.policy) && p.hidesEntries(f, turn) {
			own = max(own, b.leave+n.reserveAbove(p, b.index, turn.d, b.asked, 0))
		}
		theirs := p.draw(b.index, f.d, "", f.want.tokens(b.policy), n.t)
		costs = max(costs, n.stays(p, f.d, theirs)) + theirs.asked
		if slices.Contains(f.lease.lacked, b.policy.Name) {
			backlog += theirs.asked * (n.backlogBefore(p, f, turn) - 1)
		}
	}
	if b.terms.sliding {
		return max(own, costs, min(costs+backlog, b.terms.capacity))
	}
	return max(own, costs, min(costs+backlog, b.terms.capacity-b.asked))
}

func sameClass(a, b naiveTurn) bool { return a.rank == b.rank && a.class == b.class }

// backlogBefore estimates how many entries, from a first one on, are served before a turn.
func (n *naive) backlogBefore(p *naivePool, f naiveFirst, turn naiveTurn) int64 {
	var backlog int64
	for _, d := range p.demands() {
		inTrack := d.lane == f.d.lane && d.track == f.d.track && d.places[dueSource].class != noClass
		if d == f.d || inTrack && f.d.lease.until == 0 { // a tenant's lease covers only its own
			backlog += n.size(p, d, dueSource)
		}
	}
	if sameClass(f.naiveTurn, turn) {
		backlog = min(backlog, 1+scale(max(turn.tag-f.tag, 0), p.terms(f.d.tenant.id).Weight, p.service(f.naiveTurn, f.want)))
	}
	return max(backlog, 1)
}

// trackDepth counts the work that stands in a track's orders, and its reported demand.
func (n *naive) trackDepth(p *naivePool, lane, track string) (depth int64) {
	for _, d := range p.demands() {
		if d.lane != lane || d.track != track {
			continue
		}
		depth += n.reported(p, d, n.t)
		for source, place := range d.places {
			if place.class != noClass {
				depth += n.size(p, d, source)
			}
		}
	}
	return depth
}

// size is how much work a source has.
func (n *naive) size(p *naivePool, d *naiveDemand, source int) int64 {
	if source == dueSource {
		return int64(len(p.ripeOf(d)))
	}
	return int64(len(n.queue(d, source)))
}

// slotsAside counts the slots that the work ahead, in the lanes from a rank down, keeps from a turn.
func (n *naive) slotsAside(p *naivePool, turn naiveTurn, ahead []naiveFirst, top int) (slots int64) {
	for _, f := range ahead {
		if f.slots > 0 && f.rank >= top {
			slots += min(f.slots, n.backlogBefore(p, f, turn))
		}
	}
	return slots
}

// slotFor reports whether there is a slot for a turn, if those that are set aside count as taken.
func (n *naive) slotFor(p *naivePool, turn naiveTurn, ahead []naiveFirst) bool {
	most := p.policy.MaxActive
	taken := func(top int) int64 {
		return n.active(p, func(_ string, rank int) bool { return rank >= top }) + n.slotsAside(p, turn, ahead, top)
	}
	for rank, l := range p.policy.Lanes[:turn.rank+1] {
		if most > 0 && l.LeaveSlots > 0 && taken(rank)+l.LeaveSlots >= most {
			return false
		}
	}
	return most == 0 || taken(0)+n.kept(p, turn.d.lane, turn.class, n.t) < most
}
