package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/packed"
)

// A waiter that lacks the tokens of a KEY bucket is parked outside its queue until they come,
// so that one user of a tenant holds up none of the others. It keeps its place in line.

// parksUntil returns until when a waiter is to be parked, or 0.
func (wl *waitList) parksUntil(w *waiter) Instant {
	if w.Keys == "" {
		return 0
	}
	if at := w.flow.tenant.keysReadyAt(&w.Usage, wl.t); at > wl.t {
		return at
	}
	return 0
}

// park moves a waiter out of its queue until then, or back into it with 0.
func (wl *waitList) park(w *waiter, until Instant) {
	wl.deactivate(w)
	wl.writeWaiter(w).parked = until
	wl.activate(w)
}

// countParked enters a parked waiter into the indexes, or removes it.
func (wl *waitList) countParked(w *waiter, n int64) {
	f := w.flow
	if f.parked += n; n > 0 {
		f.lane.pool.parked.Set(deadline{w.row.parked, w})
		f.lane.pool.parkedByTenant.Set(waiterCost{tenant: f.tenant.num, seq: w.seq, waiter: w})
	} else {
		f.lane.pool.parked.Delete(deadline{w.row.parked, w})
		f.lane.pool.parkedByTenant.Delete(waiterCost{tenant: f.tenant.num, seq: w.seq})
	}
	wl.fair.markDirty(f)
}

// unpark returns up to limit waiters to their queues that were parked until at most that instant.
func (wl *waitList) unpark(p *pool, until Instant, limit int) {
	for range limit {
		next, ok := p.parked.Min()
		if !ok || next.at > until {
			return
		}
		wl.park(next.waiter, 0)
	}
}

// unparkRefunded looks again at the parked waiters that share a key with a permit which was
// settled: they may have their tokens sooner.
func (wl *waitList) unparkRefunded(p *permitRow) {
	t := p.flow.tenant
	var sharing []*waiter
	collection.Ascend(t.pool.parkedByTenant, waiterCost{tenant: t.num}, func(parked waiterCost) bool {
		if parked.tenant == t.num && packed.Overlap(parked.waiter.Keys, p.Keys) {
			sharing = append(sharing, parked.waiter)
		}
		return parked.tenant == t.num
	})
	for _, w := range sharing {
		wl.park(w, wl.parksUntil(w))
	}
}

// parks parks the waiter at a position if an earlier grant has taken its key's tokens.
func (d *dispatch) parks(at position) bool {
	w := at.Flow.headWaiter(at.Source)
	if w == nil || d.waiters.parksUntil(w) == 0 {
		return false
	}
	d.waiters.park(w, d.waiters.parksUntil(w))
	d.fair.requeueTenant(at.Flow.tenant)
	d.moved(at.Flow.tenant)
	return true
}
