package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// A request for more than a one_shot bucket can still supply (see Bucket.Unspent) is shed on arrival. A waiter is
// shed as soon as its cost exceeds that amount, so that it blocks no other request.

// waiterCost is a key in pool.waiterCosts. Each waiter has two for each of pool.oneShotMeters: one under its lane for
// the POOL buckets, and one under its tenant for the TENANT buckets.
type waiterCost struct {
	lane   string
	tenant uint64
	meter  string
	cost   int64
	seq    uint64
	waiter *waiter
}

func waiterCostLess(a, b waiterCost) bool {
	return cmp.Or(
		cmp.Compare(a.lane, b.lane), cmp.Compare(a.tenant, b.tenant), cmp.Compare(a.meter, b.meter),
		cmp.Compare(a.cost, b.cost), cmp.Compare(a.seq, b.seq),
	) < 0
}

// indexCost adds the waiter to pool.waiterCosts or removes it.
func (w *waiter) indexCost(add bool) {
	f := w.flow
	index := f.tenant.pool.waiterCosts
	if index == nil {
		return
	}
	for _, meter := range f.tenant.pool.oneShotMeters {
		cost, ok := w.Costs.Get(meter)
		if !ok {
			cost = w.Cost
		}
		setOrDelete(index, waiterCost{f.lane.name, 0, meter, cost, w.seq, w}, add)
		setOrDelete(index, waiterCost{"", f.tenant.num, meter, cost, w.seq, w}, add)
	}
}

// indexWaiterCosts rebuilds pool.waiterCosts after the policy or the feature level has changed.
func (s *State) indexWaiterCosts(p *pool) {
	p.waiterCosts, p.oneShotMeters, p.charged = nil, nil, nil
	if !p.buckets.Exhaustible() || !s.featureLevel.has(shedExhaustedWaiters) {
		return
	}
	p.waiterCosts, p.oneShotMeters = collection.NewTree(waiterCostLess), p.buckets.OneShotMeters()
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
	for b := range p.buckets.View(s.t).OneShots(limit.PoolScope) {
		for _, l := range p.lanes {
			ended = p.appendExhausted(ended, waiterCost{lane: l.name}, &b, l.leave(&b))
		}
	}
	slices.SortFunc(p.charged, func(a, b *tenant) int { return cmp.Compare(a.num, b.num) })
	for _, t := range slices.Compact(p.charged) {
		for b := range t.buckets(s.t).OneShots(limit.TenantScope) {
			ended = p.appendExhausted(ended, waiterCost{tenant: t.num}, &b, 0)
		}
	}
	p.charged = nil
	slices.SortFunc(ended, func(a, b *waiter) int { return a.key.compare(b.key) })
	ended = slices.Compact(ended)
	s.endTogether(ended)
	return ended
}

// appendExhausted appends the waiters whose cost the one_shot bucket can no longer cover. The of argument
// selects the lane or tenant to search.
func (p *pool) appendExhausted(to []*waiter, of waiterCost, b *limit.Bucket, leave int64) []*waiter {
	most, ok := b.CostCeiling(leave)
	if !ok {
		return to
	}
	of.meter, of.cost = b.Meter(), most+1
	if of.meter != "" {
		of.cost = max(of.cost, 1) // a charge of 0 skips the bucket, even in debt
	}
	collection.Ascend(p.waiterCosts, of, func(c waiterCost) bool {
		if c.lane != of.lane || c.tenant != of.tenant || c.meter != of.meter {
			return false
		}
		if n, _ := b.ChargeFor(&c.waiter.Usage); c.waiter.Prepaid == "" || n > 0 && n+leave > b.Unspent() { // the index ignores Prepaid
			to = append(to, c.waiter)
		}
		return true
	})
	return to
}

// shedExhausted runs endExhausted between two grants, and requeues the affected tenants immediately.
func (d *dispatch) shedExhausted(p *pool) {
	var tenants []*tenant
	for _, w := range d.s.endExhausted(p) {
		tenants = append(tenants, w.flow.tenant)
	}
	if tenants == nil {
		return
	}
	if d.s.featureLevel.has(boundedWork) {
		d.requeue(tenants...)
		return
	}
	for _, t := range tenants {
		for _, f := range t.flows { // a freed lock can admit a waiter of another lane
			if f.live() {
				d.s.fair.reclassify(f, nil)
			}
		}
	}
	d.s.fair.enqueueEntrants(nil)
	for _, t := range tenants {
		d.reorderPending(t)
	}
}
