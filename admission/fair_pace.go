package admission

import "github.com/admitd/admit/admission/internal/limit"

// A tenant at its cap leaves the fair queue until a slot is free. If others take a burst of a sliding POOL bucket
// meanwhile, it misses each return of that burst too. So the bucket is then paced, unless it has tokens for everybody.

// noteMissedBurst precedes a release. For the work that its tenant's caps hold, it records the buckets that gave
// a burst to others during the permit.
func (s *State) noteMissedBurst(ref permitRef) {
	p, t := ref.permit, ref.permit.flow.tenant
	if p.slotless || t.entries+t.waiting == 0 || !t.hasCaps() || !s.permits.isLast(ref) {
		return
	}
	for _, f := range t.flows {
		for src := fromEntries; src <= fromWaiters && f.capReason() != ReasonNone; src++ {
			if !f.hasHead(src) {
				continue
			}
			for b := range t.pool.buckets.View(s.t).Buckets(limit.PoolScope, new(f.headUsage(src))) {
				if b.Charge() > 0 && b.BurstSince(p.granted, mulDiv(b.Charge(), f.active, 1, maxAsked)) {
					t.pool.missedBursts.Add(&b)
				}
			}
		}
	}
}

// paceForSkipped paces the sliding buckets that a head's poll had waited for, when a cycle limit lets other tenants'
// entries pass it in the burst.
func (d *dispatch) paceForSkipped(h *head) {
	for b := range d.pool.buckets.View(d.t).Buckets(limit.PoolScope, &h.usage) {
		if b.Charge() > 0 && b.Bursts() && h.lease.lacked.Has(&b) && d.pool.wanting.Len() > 1 {
			b.Pace()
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
