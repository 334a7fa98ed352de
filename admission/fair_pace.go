package admission

import "github.com/admitd/admit/admission/internal/limit"

// A tenant at its cap leaves the fair queue until a slot is free. If others take a burst of a sliding POOL bucket
// meanwhile, it misses each return of that burst too. So the bucket is then paced, unless it has tokens for everybody.

// noteMissedBurst precedes a release. It records the buckets that gave a burst to others during the permit, if its
// tenant is at its cap and has more work.
func (s *State) noteMissedBurst(ref permitRef) {
	p, f := ref.permit, ref.permit.flow
	if p.slotless || f.capReason() == ReasonNone || !f.hasHead(fromEntries) && !f.hasHead(fromWaiters) || !s.permits.isLast(ref) {
		return
	}
	for b := range f.tenant.buckets(s.t).Charged(limit.PoolScope, &p.Usage, p.generation) {
		if b.Charge() > 0 && b.BurstSince(p.granted, mulDiv(b.Charge(), f.active, 1, maxAsked)) {
			f.tenant.pool.missedBursts.Add(&b)
		}
	}
}

// paceMissedBursts ends a log entry. It paces those of the recorded buckets that queued work lacks.
func (s *State) paceMissedBursts(p *pool) {
	if !p.missedBursts.Any() {
		return
	}
	var lacked limit.Mask
	s.walk(p, nil, s.t, func(h head, _ setAsides) bool {
		lacked = lacked.Or(h.lacks)
		return true
	})
	for b := range p.buckets.View(s.t).All(limit.PoolScope) {
		if p.missedBursts.Has(&b) && lacked.Has(&b) {
			b.Pace()
		}
	}
	p.missedBursts = limit.Mask{}
}
