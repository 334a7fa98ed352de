package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// A request for more than a one_shot bucket has left is refused on arrival. From level 2
// a waiter is refused too as soon as that becomes true of it, so it blocks nobody.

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

// markCharged notes for endExhausted that the tenant or its pool may have fewer tokens.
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

// shedExhausted is endExhausted between two grants: the next waiters move up at once.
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
