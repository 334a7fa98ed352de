package reference

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// A tenant's slots go by lane and then by arrival too. The first work of a source keeps one if its
// tokens are near or overdue, or if only its call is missing.

// ownSlots are the tenant's caps that block work of a demand, with the slots that its earlier work keeps.
func (n *naive) ownSlots(p *naivePool, d *naiveDemand, arrived uint64) []naiveLimit {
	return n.tenantSlotsWith(p, d.tenant.id, d.lane, func(top int) (kept int64) {
		for _, other := range d.tenant.demands {
			for _, source := range []int{dueSource, slotSource} {
				earlier := p.rank(other.lane) < p.rank(d.lane) || other.lane == d.lane && n.arrival(other, source) < arrived
				if earlier && p.rank(other.lane) >= top && n.keepsSlot(p, other, source, d.lane) {
					kept++
				}
			}
		}
		return kept
	})
}

func (n *naive) keepsSlot(p *naivePool, d *naiveDemand, source int, from string) bool {
	head := n.headOf(p, d, source)
	awaited := source != dueSource || p.leaseOf(d, n.t).until > n.t || from != d.lane && n.hasWorker(p, d, n.t)
	if head == nil || !awaited || !n.gains(p, d, head.want) {
		return false
	}
	for _, b := range p.draws(d, head.want, n.t, admission.ScopeTenant) {
		if !b.gives(n.ownAside(p, d, n.arrival(d, source), "", b.policy)) {
			return false
		}
	}
	at := latest(n.t, n.narrowDraws(p, d, head.want))
	if source == dueSource && at == n.t { // a busy worker is worth waiting for only in a higher lane
		return from != d.lane || p.leaseOf(d, n.t).spare
	}
	due, near := d.tokensDue[source], 5*time.Second
	if at > due {
		near = time.Minute
	}
	return due != 0 && (at <= n.t.Add(near) || due <= n.t)
}

// narrowDraws are the refilling POOL buckets that some work takes from, and other work does not.
func (n *naive) narrowDraws(p *naivePool, d *naiveDemand, want naiveWant) []naiveDraw {
	return deleteIf(p.draws(d, want, n.t, admission.ScopePool), func(b naiveDraw) bool { return !narrow(b.policy) || !b.accumulates() })
}

// latest is when all the buckets have what is asked.
func latest(at admission.Instant, draws []naiveDraw) admission.Instant {
	for _, b := range draws {
		at = max(at, b.readyAt(b.leave))
	}
	return at
}

// noteTokensDue follows a grant that took a slot. If the tenant has caps, it notes when the tokens are due for
// its work in that lane or above, unless a higher lane waits for them.
func (n *naive) noteTokensDue(p *naivePool, granted *naiveDemand) {
	if !p.hasCaps(granted.tenant.id) {
		return
	}
	for _, d := range granted.tenant.demands {
		for _, source := range []int{dueSource, slotSource} {
			head := n.headOf(p, d, source)
			if head == nil || d.tokensDue[source] != 0 || p.rank(d.lane) > p.rank(granted.lane) {
				continue
			}
			draws := n.narrowDraws(p, d, head.want)
			outranked := slices.ContainsFunc(n.passed, func(f naiveFirst) bool {
				return f.rank < p.rank(d.lane) && slices.ContainsFunc(draws, func(b naiveDraw) bool { return slices.Contains(f.keeps, b.policy.Name) })
			})
			if len(draws) > 0 && !outranked {
				d.tokensDue[source] = max(latest(n.t, draws), 1)
			}
		}
	}
}

func (p *naivePool) hasCaps(tenant string) bool {
	terms := p.terms(tenant)
	return terms.MaxActive > 0 || len(terms.LaneMaxActive) > 0
}
