package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/packed"
)

// A waiter that lacks the tokens of a KEY bucket is parked outside its queue until they come,
// so that one user of a tenant holds up none of the others. It keeps its place in line.

// parksUntil returns until when a waiter is to be parked, or 0.
func (s *waitList) parksUntil(w *waiter) Instant {
	if w.Keys == "" {
		return 0
	}
	if at := w.demand.tenant.keysReadyAt(&w.Usage, s.t); at > s.t {
		return at
	}
	return 0
}

// park moves a waiter out of its queue until then, or back into it with 0.
func (s *waitList) park(w *waiter, until Instant) {
	s.goOut(w)
	s.writeWaiter(w).parked = until
	s.comeIn(w)
}

// countParked enters a parked waiter into the indexes, or removes it.
func (s *waitList) countParked(w *waiter, n int64) {
	d := w.demand
	if d.keyWaiters += n; n > 0 {
		d.lane.pool.parked.Set(deadline{w.row.parked, w})
		d.lane.pool.parkedByTenant.Set(waiterCost{tenant: d.tenant.num, seq: w.seq, waiter: w})
	} else {
		d.lane.pool.parked.Delete(deadline{w.row.parked, w})
		d.lane.pool.parkedByTenant.Delete(waiterCost{tenant: d.tenant.num, seq: w.seq})
	}
	s.fair.unsettle(d)
}

// unpark returns up to limit waiters to their queues that were parked until at most that instant.
func (s *waitList) unpark(p *pool, until Instant, limit int) {
	for range limit {
		next, ok := p.parked.Min()
		if !ok || next.at > until {
			return
		}
		s.park(next.waiter, 0)
	}
}

// unparkRefunded looks again at the parked waiters that share a key with a permit which was
// settled: they may have their tokens sooner.
func (s *waitList) unparkRefunded(p *permitRow) {
	t := p.demand.tenant
	var sharing []*waiter
	collection.Ascend(t.pool.parkedByTenant, waiterCost{tenant: t.num}, func(parked waiterCost) bool {
		if parked.tenant == t.num && packed.Overlap(parked.waiter.Keys, p.Keys) {
			sharing = append(sharing, parked.waiter)
		}
		return parked.tenant == t.num
	})
	for _, w := range sharing {
		s.park(w, s.parksUntil(w))
	}
}

// parks parks the waiter at a position if an earlier grant has taken its key's tokens.
func (d *dispatch) parks(at position) bool {
	w := at.Flow.headWaiter(at.Source)
	if w == nil || d.waitList.parksUntil(w) == 0 {
		return false
	}
	d.waitList.park(w, d.waitList.parksUntil(w))
	d.fair.reseatTenant(at.Flow.tenant)
	d.moved(at.Flow.tenant)
	return true
}
