package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file keeps concurrent buckets in step with the live permits. A grant takes tokens from them as from any
// other bucket, but the tokens return when the permit ends or becomes overdue.

func (p *permitRow) mayHoldTokens() bool {
	return !p.Slotless && p.flow.tenant.pool.buckets.HasConcurrent()
}

// indexHolder adds a permit to the holders of its concurrent buckets, or removes it.
func (pt *permitTable) indexHolder(p *permitRow, add bool) {
	if !p.mayHoldTokens() {
		return
	}
	u := p.Usage
	if add {
		u.Cost = max(pt.unsettledCost(p), u.Cost) // a new batch has no parts yet
	}
	for b := range p.flow.tenant.buckets(pt.t).Held(&u) {
		if add {
			b.SetHolder(p.holding(&b))
		} else {
			b.RemoveHolder(p.fence)
		}
	}
}

func (p *permitRow) holding(b *limit.Bucket) limit.Holding {
	return limit.Holding{Fence: p.fence, Tokens: b.Charge(), Granted: p.granted, Expires: p.expires, Turn: p.turn()}
}

// returnHeld returns the concurrent tokens of a permit, or of one part of a batch, to their buckets. A
// batch's tokens in PERMIT buckets return only with its last part.
func (s *State) returnHeld(p *permitRow, last bool) {
	if last && p.mayHoldTokens() {
		p.flow.shareValue(&p.Usage, valueReleased, s.t)
	}
	s.returnTokens(p, func(b limit.Bucket) int64 {
		if !last && b.PerPermit() {
			return 0
		}
		if !last {
			b.ReduceHolder(p.fence, b.Charge())
		}
		return b.Charge()
	})
}

// returnAllHeld returns the concurrent tokens of a permit and all its live parts to their buckets.
func (s *State) returnAllHeld(p *permitRow) {
	if p.mayHoldTokens() {
		p.flow.shareValue(&p.Usage, valueReleased, s.t)
	}
	all := p.Usage
	all.Cost = s.permits.unsettledCost(p)
	s.returnTokens(p, func(b limit.Bucket) int64 {
		n, _ := b.ChargeFor(&all)
		return n
	})
}

// lowerHeld gives back the concurrent tokens that a permit no longer needs after its usage is lowered to the
// given one.
func (s *State) lowerHeld(p *permitRow, to *limit.Usage) {
	s.returnTokens(p, func(b limit.Bucket) int64 {
		kept, _ := b.ChargeFor(to)
		return b.Charge() - kept
	})
}

func (s *State) returnTokens(p *permitRow, amount func(limit.Bucket) int64) {
	if !p.mayHoldTokens() {
		return
	}
	t, keyed := p.flow.tenant, false
	for b := range s.writeBuckets(t).Held(&p.Usage) {
		if n := amount(b); n > 0 {
			b.Return(n)
			t.pool.busyPeriods.noteReturn(&b, p.turnAtReturn(), s.t)
			keyed = keyed || b.Scope() == ScopeKey
		}
	}
	if keyed {
		t.signalKeys(p.Keys)
		s.waiters.advanceCapLines(t, p.Keys)
	}
}

// resetHeldKeys resets the concurrent KEY buckets that live permits hold, so that recountHeld can charge them
// again. It must run before a new policy is applied, while the old one still determines which keys those are.
func (s *State) resetHeldKeys(p *pool, kept Names) {
	if !p.buckets.HasConcurrent() || !s.featureLevel.has(editOnlyChanges) {
		return
	}
	collection.Scan(p.expiries, func(e expiry) bool {
		permit := s.permits.get(e.permit)
		permit.flow.tenant.buckets(s.t).ResetKeysOf(&permit.Usage, kept)
		return true
	})
}

// recountHeld charges the live permits to the concurrent buckets of a new policy, even above their capacity. The
// buckets that are kept have their charges already, and only learn the permits' turns. tenants must include all holders.
// only, unless empty, names the buckets that need a visit.
func (s *State) recountHeld(p *pool, tenants []*tenant, kept, only Names) {
	if !p.buckets.HasConcurrent() {
		return
	}
	p.buckets.View(s.t).ResetHeld(limit.PoolScope, kept)
	if !s.featureLevel.has(editOnlyChanges) {
		p.buckets.View(s.t).ResetHeld(limit.KeyScope, kept)
	}
	for _, t := range tenants {
		s.writeBuckets(t).ResetHeld(limit.TenantScope, kept)
	}
	each := s.eachHolder
	if p.buckets.RecountsPayers(kept) {
		each = s.eachHolderByAge
	}
	each(p, func(permit *permitRow) {
		u := permit.Usage
		u.Cost, u.Only = s.permits.unsettledCost(permit), cmp.Or(u.Only, only)
		for b := range s.writeBuckets(permit.flow.tenant).Held(&u) {
			if !kept.Has(b.Name()) {
				b.Take(b.Charge())
			}
			b.SetHolder(permit.holding(&b))
		}
	})
}

// eachHolderByAge is eachHolder with the oldest first.
func (s *State) eachHolderByAge(p *pool, visit func(*permitRow)) {
	var all []*permitRow
	s.eachHolder(p, func(permit *permitRow) { all = append(all, permit) })
	slices.SortStableFunc(all, func(a, b *permitRow) int { return cmp.Compare(a.fence, b.fence) })
	for _, permit := range all {
		visit(permit)
	}
}
