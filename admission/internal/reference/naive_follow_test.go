package reference

import (
	"cmp"
	"slices"
)

// home is the demand that the policy gives an entry now. It stays if its lane drains or it would be refused.
func (p *naivePool) home(e *naiveEntry) *naiveDemand {
	lane, err := p.laneOf(e.tenant, e.spec.Category)
	if err != nil || p.lane(e.lane).draining {
		return p.tenant(e.tenant).demandOn(e.lane, e.track)
	}
	return p.demandFor(e.tenant, lane, wantOfEntry(e.spec))
}

// followPolicy moves the queued entries to their homes.
func (n *naive) followPolicy(p *naivePool) {
	queued := deleteIf(p.entries, func(e *naiveEntry) bool { return !e.queued() })
	slices.SortFunc(queued, func(a, b *naiveEntry) int {
		return cmp.Or(cmp.Compare(a.spec.Key, b.spec.Key), cmp.Compare(a.occurrence, b.occurrence))
	})
	for _, e := range queued {
		if home := p.home(e); !e.of(home) {
			n.moves = append(n.moves, "entries moved by a policy")
			if old := p.tenant(e.tenant).demandOn(e.lane, e.track); old.lane == home.lane && old.lease.until > home.lease.until {
				home.lease = old.lease
			}
			n.move(p, e, home, e.size)
		}
	}
}

// move puts a queued entry into another queue. It keeps its place in line.
func (n *naive) move(p *naivePool, e *naiveEntry, to *naiveDemand, size naiveSize) {
	was := *e
	e.join(to)
	e.size, to.tenant.changed = size, true
	n.refresh(p, &was)
	n.refresh(p, e)
}

// retrack moves the waiters to the tracks that the policy gives them. They keep their lane.
func (n *naive) retrack(p *naivePool) {
	for _, w := range n.waitersOf(p, func(*naiveWaiter) bool { return true }) {
		if home := p.demandFor(w.op.Tenant, w.d.lane, wantOf(w.op)); home != w.d {
			n.moves = append(n.moves, "waiters moved by a policy")
			w.d, home.used = home, true
		}
	}
}
