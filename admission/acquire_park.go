package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/packed"
)

// This file keeps waiters that a bucket cannot serve from blocking others: it parks those that lack a KEY
// bucket, and sheds those for which a one_shot bucket is exhausted.
//
// A parked waiter stays outside its flow's queue until the tokens refill, so that one user of a tenant does
// not block the tenant's other users. It returns to its original position.

// parksUntil returns when the waiter's KEY buckets will have its tokens, or 0 if it need not be parked.
func (wl *waitList) parksUntil(w *waiter) Instant {
	if w.Keys == "" {
		return 0
	}
	if at := w.flow.tenant.keysReadyAt(&w.Usage, wl.t); at > wl.t {
		return at
	}
	return 0
}

// park moves a waiter out of its queue until the given instant, or back into it if that is 0.
func (wl *waitList) park(w *waiter, until Instant) {
	wl.deactivate(w)
	wl.writeWaiter(w).parkedUntil = until
	wl.activate(w)
}

// countParked adds a parked waiter to the indexes if n is 1, and removes it if n is -1.
func (wl *waitList) countParked(w *waiter, n int64) {
	f := w.flow
	if f.parked += n; n > 0 {
		f.lane.pool.parked.Set(deadline{w.row.parkedUntil, w})
		f.lane.pool.parkedByTenant.Set(waiterCost{tenant: f.tenant.num, seq: w.seq, waiter: w})
	} else {
		f.lane.pool.parked.Delete(deadline{w.row.parkedUntil, w})
		f.lane.pool.parkedByTenant.Delete(waiterCost{tenant: f.tenant.num, seq: w.seq})
	}
	wl.fair.markDirty(f)
}

// unpark requeues up to limit waiters whose parking ends at or before until.
func (wl *waitList) unpark(p *pool, until Instant, limit int) {
	for range limit {
		next, ok := p.parked.Min()
		if !ok || next.at > until {
			return
		}
		wl.park(next.waiter, 0)
	}
}

// unparkRefunded rechecks the parked waiters that share a key with a settled permit, because a refund may
// give them their tokens sooner.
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

// A request for more than a one_shot bucket has left is shed on arrival. A waiter is shed as soon as the
// same becomes true of it, so that it blocks no other request.

// waiterCost is a key in pool.waiterCosts. Each waiter has two: one under its lane for
// the POOL buckets, and one under its tenant for the TENANT buckets.
type waiterCost struct {
	lane   string
	tenant uint64
	cost   int64
	seq    uint64
	waiter *waiter
}

func waiterCostLess(a, b waiterCost) bool {
	return cmp.Or(
		cmp.Compare(a.lane, b.lane), cmp.Compare(a.tenant, b.tenant), cmp.Compare(a.cost, b.cost), cmp.Compare(a.seq, b.seq),
	) < 0
}

// indexCost adds the waiter to pool.waiterCosts or removes it.
func (w *waiter) indexCost(add bool) {
	f := w.flow
	index := f.tenant.pool.waiterCosts
	if index == nil {
		return
	}
	for _, key := range []waiterCost{{f.lane.name, 0, w.Cost, w.seq, w}, {"", f.tenant.num, w.Cost, w.seq, w}} {
		if add {
			index.Set(key)
		} else {
			index.Delete(key)
		}
	}
}

// indexWaiterCosts rebuilds pool.waiterCosts after the policy or the level has changed.
func (s *State) indexWaiterCosts(p *pool) {
	p.waiterCosts, p.charged = nil, nil
	if !p.buckets.Exhaustible() || !s.featureLevel.has(shedExhaustedWaiters) {
		return
	}
	p.waiterCosts = collection.NewTree(waiterCostLess)
	collection.Scan(p.deadlines, func(d deadline) bool {
		d.waiter.indexCost(true)
		d.waiter.flow.tenant.markCharged()
		return true
	})
}

// markCharged records for endExhausted that the tenant or its pool may have fewer tokens.
func (t *tenant) markCharged() {
	if p := t.pool; p.waiterCosts != nil && p.waiting > 0 {
		p.charged = append(p.charged, t)
	}
}

// endExhausted ends the waits that a one_shot bucket can no longer serve, and returns them.
func (s *State) endExhausted(p *pool) (ended []*waiter) {
	if len(p.charged) == 0 {
		return nil
	}
	for b := range p.buckets.View(s.t).All(limit.PoolScope) {
		for _, l := range p.lanes {
			ended = p.appendExhausted(ended, waiterCost{lane: l.name}, &b, l.leave(&b))
		}
	}
	slices.SortFunc(p.charged, func(a, b *tenant) int { return cmp.Compare(a.num, b.num) })
	for _, t := range slices.Compact(p.charged) {
		for b := range t.buckets(s.t).All(limit.TenantScope) {
			ended = p.appendExhausted(ended, waiterCost{tenant: t.num}, &b, 0)
		}
	}
	p.charged = nil
	slices.SortFunc(ended, func(a, b *waiter) int { return a.key.compare(b.key) })
	ended = slices.Compact(ended)
	s.endTogether(ended)
	return ended
}

// appendExhausted appends the waiters of one lane or tenant for which the bucket is exhausted.
func (p *pool) appendExhausted(to []*waiter, of waiterCost, b *limit.Bucket, leave int64) []*waiter {
	most, ok := b.CostCeiling(leave)
	if !ok {
		return to
	}
	of.cost = most + 1
	collection.Ascend(p.waiterCosts, of, func(c waiterCost) bool {
		if c.lane != of.lane || c.tenant != of.tenant {
			return false
		}
		to = append(to, c.waiter)
		return true
	})
	return to
}

// shedExhausted runs endExhausted between two grants, and requeues the affected tenants immediately.
func (d *dispatch) shedExhausted(p *pool) {
	var tenants []*tenant
	for _, w := range d.endExhausted(p) {
		tenants = append(tenants, w.flow.tenant)
	}
	if tenants == nil {
		return
	}
	for _, t := range tenants {
		for _, f := range t.flows { // a freed lock can admit a waiter of another lane
			if f.live() {
				d.fair.reclassify(f)
			}
		}
	}
	d.fair.enqueueEntrants()
	for _, t := range tenants {
		d.moved(t)
	}
}
