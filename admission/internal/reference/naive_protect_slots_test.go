package reference

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// One slot, in the units of averages.
const naiveSlot = 1 << 16

// averageMark is the mark that holds how many slots a tenant has had in a lane lately.
const averageMark = "max_active"

func (p *naivePool) protectsSlots() bool { return p.policy.Fairness.Protect && p.policy.MaxActive >= 4 }

// slotsOf is what a tenant holds in a lane, in all and in one class.
func (n *naive) slotsOf(p *naivePool, tenant string, rank, class int) (all, inClass int64) {
	all = n.active(p, func(id string, r int) bool { return id == tenant && r == rank })
	above := n.active(p, func(id string, r int) bool { return id == tenant && r < rank })
	within := min(all, max(0, *p.terms(tenant).PreferredActive-above))
	if class == entitled {
		return all, within
	}
	return all, all - within
}

// naiveHolders sums over the tenants that hold slots in a lane and class.
type naiveHolders struct{ tenants, slots, weight, squares int64 }

func (n *naive) holdersOf(p *naivePool, rank, class int, except string) (h naiveHolders) {
	for _, t := range p.tenants {
		if _, held := n.slotsOf(p, t.id, rank, class); held > 0 && t.id != except {
			weight := p.terms(t.id).Weight
			h = naiveHolders{h.tenants + 1, h.slots + held, h.weight + weight, h.squares + held*held<<24/weight}
		}
	}
	return h
}

// level is what a heavy tenant of some weight holds.
func (h naiveHolders) level(weight int64) int64 { return scale(h.squares, weight, h.slots<<8) }

// leaves is how many of the free slots a holder leaves: a sixteenth of the room at its share of those in
// use, and in proportion, plus extra.
func (h naiveHolders) leaves(held, weight, extra, free int64) int64 {
	room := h.slots + free
	if room < 4 {
		return 0
	}
	share := min(scale(held, h.weight, h.slots*weight), 16*naiveSlot)
	return max(0, min(room/2, (share*max(room/8, 2)/2+extra)/naiveSlot))
}

// fairSlots blocks a call that does not wait from the free slots that the lanes and classes before its
// own keep, and from those that its tenant leaves to its peers.
func (n *naive) fairSlots(p *naivePool, d *naiveDemand, at admission.Instant) []naiveLimit {
	if !p.protectsSlots() {
		return nil
	}
	most, rank, class := p.policy.MaxActive, p.rank(d.lane), n.share(p, d)
	free := most - n.active(p, func(string, int) bool { return true })
	usable, ahead := free-n.kept(p, d.lane, class, at), int64(0)
	for r := range rank + 1 {
		if leave := p.policy.Lanes[r].LeaveSlots; leave > 0 {
			usable = min(usable, most-leave-n.active(p, func(_ string, own int) bool { return own >= r }))
		}
		for _, c := range []int{entitled, borrowing} {
			if h := n.holdersOf(p, r, c, ""); h.slots > 0 && (r < rank || c == entitled && class == borrowing) {
				ahead += h.leaves(h.level(h.weight), h.weight, min(h.tenants-1, 1)*3*naiveSlot, free)
			}
		}
	}
	if usable <= 0 {
		return nil
	}
	l := admission.Limit{Name: "max_active", Scope: admission.ScopePool, Capacity: most, Reserve: min(ahead, free)}
	if all, held := n.slotsOf(p, d.tenant.id, rank, class); held > 0 && ahead < free {
		held *= naiveSlot
		if average, ok := d.tenant.demand(d.lane).marks[averageMark]; ok {
			held += max(-naiveSlot, min(naiveSlot, (average-all*naiveSlot)*3/4))
		}
		usable = min(usable, free-ahead)
		weight, extra := p.terms(d.tenant.id).Weight, int64(0)
		if others := n.holdersOf(p, rank, class, d.tenant.id); others.tenants > 0 {
			extra = max(-3*naiveSlot, min(3*naiveSlot, naiveSlot+4*(held-others.level(weight))))
		}
		if own := n.holdersOf(p, rank, class, "").leaves(held, weight, extra, usable); own > 0 {
			l.Reserve = free - usable + own
		}
	}
	anyone := func(permit *naivePermit) bool { return permit.pool == p && !permit.uncounted }
	return n.slotLimit(p, naiveLimit{Limit: l, reason: admission.FairShare, frees: anyone}, anyone)
}

// dropPermits removes permits one by one, each after it has moved its tenant's average.
func (n *naive) dropPermits(permits ...*naivePermit) {
	for _, permit := range permits {
		if p := permit.pool; slices.Contains(n.permits, permit) && !permit.uncounted && p.protectsSlots() {
			t := p.tenant(permit.tenant)
			held, _ := n.slotsOf(p, t.id, p.rank(permit.lane), entitled)
			marks := t.demand(permit.lane).marks
			average, ok := marks[averageMark]
			if !ok {
				average = held * naiveSlot
			}
			marks[averageMark] = average + (held*naiveSlot-average)/(8*held)
		}
		n.permits = deleteIf(n.permits, func(other *naivePermit) bool { return other == permit })
		permit.pool.tenant(permit.tenant).changed = true
	}
}
