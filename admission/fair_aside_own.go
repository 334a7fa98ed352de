package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// This file decides what waiting work reserves in its tenant's own TENANT and KEY buckets. A tenant's work is ordered by lane
// and then by arrival. The first work of each source may set its cost aside, even while it waits for the pool's limits;
// see keptTokens.

// arrival returns the order of a source's first job or waiter within its tenant. A job counts as arriving when it
// becomes its flow's first, so a tenant's backlog and its waiters do not starve each other.
func (f *flow) arrival(src source) uint64 {
	if w := f.headWaiter(src); w != nil {
		return w.seq
	}
	return f.row.jobArrival
}

// headNeed returns what a source's first job or waiter requires of its tenant's limits.
func (f *flow) headNeed(src source) need {
	return need{Usage: f.headUsage(src), single: src != fromJobs, seq: f.arrival(src)}
}

// ownHead is a tenant's earlier work, and the amount that it reserves in one of the tenant's limits.
type ownHead struct {
	flow   *flow
	usage  limit.Usage
	amount int64
}

// ownAside returns the tokens that the tenant's earlier work reserves ahead of n in a TENANT or KEY bucket.
func (f *flow) ownAside(n *need, b *limit.Bucket, now Instant) int64 {
	var kept reserve.Kept
	f.scanOwnTokens(n, b, now, func(h ownHead) { kept = kept.With(reserve.SetAside{Amount: h.amount}) })
	return kept.Of(b)
}

// scanOwnTokens calls visit for the work that ownAside counts.
func (f *flow) scanOwnTokens(n *need, b *limit.Bucket, now Instant, visit func(ownHead)) {
	t := f.tenant
	if t.jobs+t.waiting == 0 || b.AllTenants() || !t.pool.featureLevel.has(orderWithinTenant) {
		return
	}
	if t.keepers > 0 {
		if h := f.tokensKeptByKeeper(n, b, now); h.amount > 0 {
			visit(h)
		}
	}
	key, own := keyIn(&n.Usage, b), f.placeIn(n, b)
	first := fromJobs
	if t.jobs == 0 {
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

// keptTokens returns the tokens that a source's first job or waiter reserves in one of its tenant's buckets, against later
// work in lane from.
func (f *flow) keptTokens(src source, u *limit.Usage, b *limit.Bucket, from *lane, now Instant) int64 {
	cost, applies := b.ChargeFor(u)
	if !applies || cost == 0 {
		return 0
	}
	if !f.accumulates(src, u, now) || !f.hasNarrowerLimits(src, u, b, now) {
		return 0
	}
	if from == f.lane && !f.keepsFromOwnLane(src, u, b, now) {
		return 0
	}
	return cost
}

// hasNarrowerLimits reports whether a source's first job or waiter may reserve b, because no narrower limit refuses it
// (see shortfall.mayReserve). As with the tenant's slots, work that waits for the pool's tokens reserves a concurrent
// TENANT bucket only once it is late (see flow.late).
func (f *flow) hasNarrowerLimits(src source, u *limit.Usage, b *limit.Bucket, now Instant) bool {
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
	l.start(f, &need{Usage: *u}, tenantTokens|keyTokens, now)
	for l.next() {
		if l.reason() != ReasonNone {
			short.add(&l)
		}
	}
	return short.mayReserve(b) && !f.behindOnOtherKey(src, u, b, now)
}

// nextOwnAside returns the next time at which some of the tenant's work begins to reserve one of the tenant's slots or
// concurrent buckets, or Never. That can block the tenant's later work, which then loses its set-asides in the pool.
func (t *tenant) nextOwnAside(now Instant) Instant {
	return min(t.nextLate(now), t.nextNarrowTokens(now))
}

// nextNarrowTokens returns the next time at which work that is not late has its tokens in the narrow POOL buckets, and
// so may reserve a concurrent TENANT bucket (see hasNarrowerLimits). It returns Never if there is no other work to
// reserve it against.
func (t *tenant) nextNarrowTokens(now Instant) Instant {
	if !t.pool.buckets.HasConcurrent() || !t.pool.narrow.Any() {
		return logtime.Never
	}
	soonest, heads := logtime.Never, 0
	for _, f := range t.flows {
		for src := fromJobs; src < queuedSources; src++ {
			if !f.hasHead(src) {
				continue
			}
			heads++
			u := f.headUsage(src)
			if at, _ := f.narrowTokensAt(&u, now); at > now && !f.late(src, at, now) && f.holdsTenantTokens(&u, now) {
				soonest = min(soonest, at)
			}
		}
	}
	if heads < 2 {
		return logtime.Never
	}
	return soonest
}

// holdsTenantTokens reports whether u needs a concurrent TENANT bucket.
func (f *flow) holdsTenantTokens(u *limit.Usage, now Instant) bool {
	for b := range f.buckets(now).Held(u) {
		if b.Scope() == ScopeTenant {
			return true
		}
	}
	return false
}

// firstIn returns the usage and place of a source's first job or waiter that competes for a key. The zero key stands for
// the TENANT buckets. Jobs compete only if a poll's lease covers them, or if the caller passes awaited.
func (f *flow) firstIn(src source, awaited bool, key keyID, now Instant) (u limit.Usage, at reserve.Place, ok bool) {
	switch {
	case src == fromJobs && !awaited && !f.leased(now):
	case key == keyID{}:
		if f.hasHead(src) {
			return f.headUsage(src), f.ownPlace(src), true
		}
	case src == fromJobs:
		if q := f.firstContender(key); q != nil {
			return q.first.usage(), reserve.Place{Rank: f.lane.rank, Arrival: q.row.arrival, Job: true}, true
		}
	default:
		if w := f.firstOnKey(src, key); w != nil {
			return w.Usage, reserve.Place{Rank: f.lane.rank, Arrival: w.seq}, true
		}
	}
	return u, at, false
}

// accumulates reports whether holding the tenant's later work back helps a source's first job or waiter. It does
// not if that job or waiter is blocked by a lane pause or yield, one of the tenant's slot caps, or a bucket that is
// too small for it or for which Bucket.Accumulates is false.
func (f *flow) accumulates(src source, u *limit.Usage, now Instant) bool {
	var l limitList
	l.start(f, &need{Usage: *u}, lanePause|laneYield|tenantSlots|allTokens, now)
	for l.next() {
		if l.stuck() {
			return false
		}
	}
	return true
}

// hasOwnTokens reports whether the TENANT buckets have n's tokens, beyond those that the tenant's earlier work reserves.
func (f *flow) hasOwnTokens(n *need, sums *ownSums, now Instant) bool {
	for b := range f.buckets(now).Buckets(limit.TenantScope, &n.Usage) {
		if b.Charge() > 0 && !b.Gives(b.Charge(), sums.tokens(f, n, &b, b.Charge(), now)) {
			return false
		}
	}
	return true
}

// behindOwnWork reports whether a source that is in a fair queue would have to leave it at its next turn, because
// the tenant's keys, tokens or slots are in use or reserved for its earlier work.
func (f *flow) behindOwnWork(src source, sums *ownSums, now Instant) bool {
	if !f.tenant.competesWithItself() {
		return false
	}
	if src == fromJobs && f.keyReason(sums, now) != ReasonNone {
		return true
	}
	if sums.unbound(f.tenant, now) {
		return false
	}
	n := f.headNeed(src)
	if !f.hasOwnTokens(&n, sums, now) {
		return true
	}
	return n.TakesTenantSlot() && f.capAsideReason(&n, sums, now) != ReasonNone
}

// ownHold returns why a pause or one of its tenant's limits holds a source's first work, and when to check again. It returns
// ReasonNone if none does, and the time parkNow if the work must be parked.
func (setAsideRule) ownHold(f *flow, src source, sums *ownSums, now Instant) (Reason, Instant) {
	if !f.lane.stopped() && sums.unbound(f.tenant, now) {
		return ReasonNone, logtime.Never
	}
	n, queued := f.headNeed(src), src < queuedSources
	competes := queued && f.tenant.competesWithItself()
	var hold strongestHold
	misfit := false
	capped := ReasonNone // the reason of a pause or a slot cap
	var limits limitList
	limits.start(f, &n, tenantPause|lanePause|claimGate|tenantSlots|tenantTokens, now)
	for limits.next() {
		why, ready := limits.reason(), logtime.Never
		switch b := limits.bucket(); {
		case b == nil:
			capped = firstReason(capped, why)
		case why != ReasonNone:
			ready = limits.readyAt()
			misfit = misfit || (queued && parksOn(b, 0, src == fromJobs))
		case competes && capped == ReasonNone && limits.asked() > 0:
			why, ready = f.heldByEarlierWork(&limits, &n, sums, now)
		}
		hold.add(why, ready, now)
	}
	switch {
	case misfit && hold.why != capped:
		return hold.why, parkNow
	case hold.why == ReasonNone && competes && n.TakesTenantSlot():
		return f.capAsideReason(&n, sums, now), now.Add(reserve.RecheckAfter)
	}
	return hold.why, hold.until
}

// heldByEarlierWork checks the list's current bucket, which has enough tokens for n. If the tenant's earlier work reserves
// too many of them, it returns the bucket's reason and when to check again.
func (f *flow) heldByEarlierWork(limits *limitList, n *need, sums *ownSums, now Instant) (Reason, Instant) {
	b, cost := limits.bucket(), limits.asked()
	aside := sums.tokens(f, n, b, cost, now)
	if limits.room()-aside >= cost {
		return ReasonNone, logtime.Never
	}
	return limits.shortReason(), min(b.ReadyAt(cost, aside), now.Add(reserve.RecheckAfter))
}

// strongestHold finds the reason that takes precedence among several limits, and when the last limit with that reason is ready.
type strongestHold struct {
	why   Reason
	until Instant
}

func (h *strongestHold) add(why Reason, ready, now Instant) {
	if firstReason(h.why, why) != h.why {
		h.why, h.until = why, now
	}
	if why == h.why {
		h.until = max(h.until, ready)
	}
}

// competesWithItself reports whether some of the tenant's queued work can hold up its other work: at a key, in a TENANT
// bucket or under a cap.
func (t *tenant) competesWithItself() bool {
	if t.keyedJobs > 0 {
		return true
	}
	severalSources := len(t.flows) > 1 || t.waiting > 0
	return severalSources && (t.hasCaps() || t.pool.buckets.Len(ScopeTenant) > 0) && t.pool.featureLevel.has(orderWithinTenant)
}

// noteArrival records that another job has become the flow's first. That job then ranks behind the tenant's
// current waiters; see flow.arrival.
func (s *scheduler) noteArrival(f *flow) {
	if s.featureLevel.has(orderWithinTenant) {
		s.seq++
		row := s.writeFlow(f)
		row.jobArrival, row.passedOver = s.seq, false
	}
}

// notePassedOver records that one of the flow's waiters is served while the flow has due jobs. Waiters that arrive
// from now on go behind the first job; see givesWay.
func (s *scheduler) notePassedOver(f *flow) {
	if f.hasServableJobs() && !f.row.passedOver && s.featureLevel.has(orderWithinTenant) {
		s.noteArrival(f)
		f.row.passedOver = true
	}
}
