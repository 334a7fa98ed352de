package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// This file is the reservation rule for a tenant's own TENANT and KEY buckets. Its work goes by lane and then
// by arrival. The first work of each source has its cost set aside, and keeps it while it waits for the pool.

// arrival returns the order of a source's first work within its tenant. A due entry arrives when it becomes
// the first, so a tenant's backlog and its waiters do not starve each other.
func (f *flow) arrival(src source) uint64 {
	if w := f.headWaiter(src); w != nil {
		return w.seq
	}
	return f.row.entryArrival
}

// headNeed returns what a source's first work requires of its tenant's limits.
func (f *flow) headNeed(src source) need {
	return need{Usage: f.headUsage(src), single: src != fromEntries, seq: f.arrival(src)}
}

// ownHead is a tenant's earlier work that keeps an amount of one of the tenant's limits.
type ownHead struct {
	flow   *flow
	usage  limit.Usage
	amount int64
}

// ownAside returns the tokens that the tenant's earlier work keeps from a need in a TENANT or KEY bucket.
func (f *flow) ownAside(n *need, b *limit.Bucket, now Instant) int64 {
	var kept reserve.Kept
	f.scanOwnTokens(n, b, now, func(h ownHead) { kept = kept.With(reserve.SetAside{Amount: h.amount}) })
	return kept.Of(b)
}

// scanOwnTokens calls visit for the work that ownAside adds up.
func (f *flow) scanOwnTokens(n *need, b *limit.Bucket, now Instant, visit func(ownHead)) {
	t := f.tenant
	if t.entries+t.waiting == 0 || !t.pool.featureLevel.has(orderWithinTenant) {
		return
	}
	key, own := keyIn(&n.Usage, b), f.placeIn(n, b)
	first := fromEntries
	if t.entries == 0 {
		first = fromWaiters // saves checking each flow's leases
	}
	for _, other := range t.flowsOn(key) {
		for src := first; src < queuedSources && other.lane.rank <= f.lane.rank; src++ {
			u, at, ok := other.firstIn(src, other == f && !n.single, key, now)
			if !ok || at.Compare(own) >= 0 {
				continue
			}
			if cost := other.keptTokens(src, &u, b, f.lane, now); cost > 0 {
				visit(ownHead{other, u, cost})
			}
		}
	}
}

// keptTokens returns what a source's first work keeps in one of its tenant's buckets, from later work in a lane.
func (f *flow) keptTokens(src source, u *limit.Usage, b *limit.Bucket, from *lane, now Instant) int64 {
	cost, applies := b.ChargeFor(u)
	if !applies || cost == 0 || !f.accumulates(src, u, now) || !f.reaches(src, u, b, now) || from == f.lane && !f.keepsFromOwnLane(src, u, b, now) {
		return 0
	}
	return cost
}

// reaches reports whether a source's first work has the narrower limits that it needs to keep one of its tenant's buckets.
// As with the tenant's slots, work that waits for the pool's tokens keeps a concurrent TENANT bucket only once it is late.
func (f *flow) reaches(src source, u *limit.Usage, b *limit.Bucket, now Instant) bool {
	if !f.lane.pool.buckets.HasConcurrent() {
		return true
	}
	if b.Concurrent() && b.Scope() == ScopeTenant {
		if at, _ := f.narrowTokensAt(u, now); at > now && !f.late(src, at, now) {
			return false
		}
	}
	short := noShortfall
	var l limitList
	for l.start(f, &need{Usage: *u}, tenantTokens|keyTokens, now); l.next(); {
		if l.reason() != ReasonNone {
			short.add(&l)
		}
	}
	return short.reaches(b) && !f.behindOnOtherKey(src, u, b, now)
}

// firstIn returns the usage and place of a source's first work that competes for a key, or for the TENANT buckets if
// that is zero. Due entries do only if they are awaited or leased.
func (f *flow) firstIn(src source, awaited bool, key keyID, now Instant) (u limit.Usage, at reserve.Place, ok bool) {
	switch {
	case src == fromEntries && !awaited && !f.leased(now):
	case key == keyID{}:
		if f.hasHead(src) {
			return f.headUsage(src), f.ownPlace(src), true
		}
	case src == fromEntries:
		if q := f.firstContender(key); q != nil {
			return q.first.usage(), reserve.Place{Rank: f.lane.rank, Arrival: q.row.arrival, Entry: true}, true
		}
	default:
		if w := f.firstOnKey(src, key); w != nil {
			return w.Usage, reserve.Place{Rank: f.lane.rank, Arrival: w.seq}, true
		}
	}
	return u, at, false
}

// accumulates reports whether holding the tenant's later work back helps a source's first work. It does not
// if a pause, a cap or a bucket that does not accumulate holds that work.
func (f *flow) accumulates(src source, u *limit.Usage, now Instant) bool {
	var l limitList
	for l.start(f, &need{Usage: *u}, lanePause|laneYield|tenantSlots|allTokens, now); l.next(); {
		if l.stuck() {
			return false
		}
	}
	return true
}

// hasOwnTokens reports whether the tenant's buckets have a need's tokens, above what its earlier work keeps.
func (f *flow) hasOwnTokens(n *need, sums *ownSums, now Instant) bool {
	for b := range f.buckets(now).Buckets(limit.TenantScope, &n.Usage) {
		if b.Charge() > 0 && !b.Gives(b.Charge(), sums.tokens(f, n, &b, b.Charge(), now)) {
			return false
		}
	}
	return true
}

// behindOwnWork reports whether a queued source would be held for its tenant's earlier work at its next turn.
func (f *flow) behindOwnWork(src source, sums *ownSums, now Instant) bool {
	if !f.tenant.competesWithItself() {
		return false
	}
	if byKey := src == fromEntries && f.keyReason(sums, now) != ReasonNone; byKey || sums.unbound(f.tenant, now) {
		return byKey
	}
	n := f.headNeed(src)
	return !f.hasOwnTokens(&n, sums, now) || src != fromRateWaiters && f.capAsideReason(&n, sums, now) != ReasonNone
}

// ownHold returns the time parkNow if the work must be parked.
func (setAsideRule) ownHold(f *flow, src source, sums *ownSums, now Instant) (why Reason, at Instant) {
	if !f.lane.stopped() && sums.unbound(f.tenant, now) {
		return ReasonNone, logtime.Never
	}
	n, queued := f.headNeed(src), src < queuedSources
	competes, misfit, capped := queued && f.tenant.competesWithItself(), false, ReasonNone
	var l limitList
	for l.start(f, &n, tenantPause|lanePause|tenantSlots|tenantTokens, now); l.next(); {
		r, ready := l.reason(), logtime.Never
		switch b := l.bucket(); {
		case b == nil:
			capped = firstReason(capped, r)
		case r != ReasonNone:
			ready, misfit = l.readyAt(), misfit || queued && parksOn(b, 0, src == fromEntries)
		case competes && capped == ReasonNone && l.asked() > 0:
			if aside := sums.tokens(f, &n, b, l.asked(), now); l.room()-aside < l.asked() {
				r, ready = l.shortReason(), min(b.ReadyAt(l.asked(), aside), now.Add(reserve.RecheckAfter))
			}
		}
		if firstReason(why, r) != why {
			why, at = r, now
		}
		if r == why {
			at = max(at, ready)
		}
	}
	switch {
	case misfit && why != capped:
		return why, parkNow
	case why == ReasonNone && competes && !n.Slotless:
		return f.capAsideReason(&n, sums, now), now.Add(reserve.RecheckAfter)
	}
	return why, at
}

// competesWithItself reports whether one source of the tenant can hold another, in a TENANT bucket, under a cap or
// at a key.
func (t *tenant) competesWithItself() bool {
	return (len(t.flows) > 1 || t.waiting > 0) && (t.hasCaps() || t.pool.buckets.Len(ScopeTenant) > 0) && t.pool.featureLevel.has(orderWithinTenant) ||
		t.keyedEntries > 0
}

// noteArrival records that a new due entry has become the flow's first.
func (s *scheduler) noteArrival(f *flow) {
	if s.featureLevel.has(orderWithinTenant) {
		s.seq++
		row := s.writeFlow(f)
		row.entryArrival, row.passedOver = s.seq, false
	}
}

// notePassedOver records that one of the flow's waiters is served while it has due entries.
func (s *scheduler) notePassedOver(f *flow) {
	if f.hasServableEntries() && !f.row.passedOver && s.featureLevel.has(orderWithinTenant) {
		s.noteArrival(f)
		f.row.passedOver = true
	}
}
