package reference

import (
	"cmp"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// heldRows are all demands of a pool that are held back at a moment, by tenant
// and lane, with what a NextDue left behind if call is one.
func (n *naive) heldRows(
	p *naivePool, at admission.Instant, w admission.Wall, call *naiveCall,
) []admission.HeldTenant {
	var rows []admission.HeldTenant
	firsts := n.survey(p, &naiveCall{op: &admission.NextDue{Batch: true}, pool: p}, true)
	for _, t := range p.tenants {
		for _, d := range t.demands {
			ripe, lined := append(p.ripeOf(d), p.parkedOf(d)...), n.lined(d)
			row := admission.HeldTenant{Tenant: t.id, Lane: d.lane, Waiting: int64(len(lined)), RetryAfter: admission.Absent}
			reason := n.holds(p, d, firsts, at, w)
			if row.Reason = n.callReason(p, call, d, reason, w); row.Reason == admission.ReasonNone {
				continue
			}
			if row.Reason == reason && reason != admission.Paused {
				row.RetryAfter = n.heldFor(p, d, w)
			}
			if reason == admission.Paused {
				ripe = p.allRipe(d)
			}
			row.Due, row.OldestAge = int64(len(ripe)), age(ripe, w)
			if len(lined) > 0 {
				row.OldestAge = max(row.OldestAge, w.Sub(lined[0].askedAt))
			}
			if paused := deleteIf(p.allRipe(d), func(e *naiveEntry) bool { return !p.groupPaused(t.id, e.spec.Group) }); len(paused) > 0 {
				row.PausedGroup = paused[0].spec.Group
			}
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, byTenant)
	return rows
}

// callReason is why a call left what otherwise is held for a reason, or none.
func (n *naive) callReason(
	p *naivePool, call *naiveCall, d *naiveDemand, reason admission.Reason, w admission.Wall,
) admission.Reason {
	if call == nil || !call.asks(d) || !p.hasEntries(d, w) {
		return reason
	}
	for _, own := range n.leftBehind(call, d) {
		if reason == admission.ReasonNone || own < min(reason, admission.CycleCap) { // that it had its fill is told last
			reason = own
		}
	}
	return reason
}

// hasEntries says whether a demand has entries that may be served, or that are paused or parked.
func (p *naivePool) hasEntries(d *naiveDemand, w admission.Wall) bool {
	ripe := p.ripeOf(d)
	return len(ripe) > 0 && !p.lingers(d, w) || len(ripe) < len(p.allRipe(d))
}

// lined are the waiters of a demand that somebody listens for.
func (n *naive) lined(d *naiveDemand) []*naiveWaiter {
	return deleteIf(n.waiters, func(w *naiveWaiter) bool { return w.d != d || w.detached != 0 })
}

// holds is why a demand is held back: for a reason of its own that holds a part of it, or for one of the
// pool's. That is the same for all of its order: what blocks the first there, or earlier work whose tokens
// it needs.
func (n *naive) holds(p *naivePool, d *naiveDemand, firsts []naiveFirst, at admission.Instant, w admission.Wall) admission.Reason {
	limits, open, slot := n.stands(p, d, at, w)
	class := n.share(p, d)
	if len(limits) > 0 {
		class, slot = entitled, false
	} else if !open {
		return admission.ReasonNone
	}
	limits = append(limits, deleteIf(n.poolLimits(p, d, naiveWant{cost: 1, rateOnly: !slot}, at), func(l naiveLimit) bool { return l.bucket })...)
	for _, b := range p.draws(d, d.oneItem(), at, admission.ScopePool) {
		if why := b.refusal(); why != admission.ReasonNone {
			limits = append(limits, naiveLimit{reason: why})
		}
	}
	for _, f := range firsts {
		same := p.order(f.d, f.class) == p.order(d, class) && (f.source != rateSource) == slot
		awaited := f.source != dueSource || f.lease.until != 0
		if same || awaited && cmp.Or(f.rank-p.rank(d.lane), f.class-class) <= 0 && f.starves(p, d.oneItem()) {
			limits = append(limits, n.blocks(p, f)...)
		}
	}
	return first(limits)
}

// blocks are the reasons for which the pool's tokens, or slots that are set aside, hold a first work.
func (n *naive) blocks(p *naivePool, f naiveFirst) (all []naiveLimit) {
	if f.noSlot && n.slotFor(p, f.naiveTurn, nil) {
		all = append(all, naiveLimit{reason: admission.PoolCap})
	}
	for _, b := range p.draws(f.d, f.want, n.t, admission.ScopePool) {
		if slices.Contains(slices.Concat(f.stuck, f.lacks), b.policy.Name) {
			all = append(all, naiveLimit{reason: orElse(first(n.bucketLimit(p, f.d, b, 0)), admission.PoolRate)})
		}
	}
	return all
}

// stands returns what of its own holds a demand or a part of it, whether nothing of
// its own holds some part, and whether such a part needs a slot.
func (n *naive) stands(
	p *naivePool, d *naiveDemand, at admission.Instant, w admission.Wall,
) (own []naiveLimit, open, slot bool) {
	see := func(there, needsSlot bool, limits []naiveLimit) {
		own = append(own, limits...)
		open = open || there && len(limits) == 0
		slot = slot || there && len(limits) == 0 && needsSlot
	}
	for source := range sources {
		if n.headOf(p, d, source) != nil {
			see(true, source != rateSource, n.sourceHolds(p, d, source, at))
		}
	}
	if d.report.at(at) > 0 {
		see(true, true, n.ownLimits(p, d.tenant.id, d.lane, d.oneItem(), at))
	}
	parked := p.parkedOf(d)
	if len(parked) > 0 {
		own = append(own, naiveLimit{reason: d.parkingOf(queueOf(parked[0])).reason})
	}
	if p.hasEntries(d, w) && n.headOf(p, d, dueSource) == nil && (len(parked) == 0 || d.tenant.paused || p.lane(d.lane).paused) {
		own = append(own, pausedLimit(admission.ScopeTenant))
	}
	for _, waiter := range n.lined(d) {
		if waiter.parked.until != 0 {
			own = append(own, naiveLimit{reason: waiter.parked.reason})
		} else {
			own = append(own, n.lockLimits(p, waiter.op, waiter.seq)...)
		}
	}
	return own, open, slot
}

// reclaimWait counts a lane's demands that are entitled to a slot, and none is free, and
// tells how long the oldest has been there.
func (n *naive) reclaimWait(
	p *naivePool, lane string, at admission.Instant, w admission.Wall,
) (count int64, oldest time.Duration) {
	full := func(l naiveLimit) bool { return l.reason == admission.PoolCap }
	for _, t := range p.tenants {
		for _, d := range t.demands {
			own, _, slot := n.stands(p, d, at, w)
			if d.lane == lane && len(own) == 0 && slot && n.share(p, d) == entitled &&
				slices.ContainsFunc(n.poolLimits(p, d, naiveWant{cost: 1}, at), full) {
				_, age := n.servable(p, d, at, w)
				count, oldest = count+1, max(oldest, age)
			}
		}
	}
	return count, oldest
}

// borrowed counts a lane's permits that were beyond what their tenants are entitled to.
func (n *naive) borrowed(p *naivePool, lane string) (count int64) {
	for _, permit := range n.permits {
		if permit.pool == p && permit.lane == lane && permit.borrowed && !permit.uncounted {
			count++
		}
	}
	return count
}

// heldFor is when time alone lets one more of a demand be served: of its entries if it has any, whichever
// tenant of their order gets the next claim.
func (n *naive) heldFor(p *naivePool, d *naiveDemand, w admission.Wall) time.Duration {
	source := dueSource
	if !p.hasEntries(d, w) {
		if source = rateSource; len(n.queue(d, source)) == 0 {
			source = slotSource
		}
		if len(n.queue(d, source)) == 0 {
			return admission.Absent
		}
	}
	spot := n.spotOf(p, d, source, n.arrival(d, source))
	spot.ahead = deleteIf(spot.ahead, func(f naiveFirst) bool {
		return f.source == dueSource && p.order(f.d, f.class) == p.order(d, spot.class)
	})
	limits := n.limitsAt(p, spot, n.firstWant(p, d, source))
	if len(limits) == 0 {
		return admission.Absent
	}
	return millis(retryAfter(limits))
}

func byTenant(a, b admission.HeldTenant) int {
	return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Lane, b.Lane), // then those of a lane's tracks
		cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Due, b.Due), cmp.Compare(a.Waiting, b.Waiting),
		cmp.Compare(a.OldestAge, b.OldestAge), cmp.Compare(a.RetryAfter, b.RetryAfter))
}

// leftBehind is why a call itself did not take an entry of a demand.
func (n *naive) leftBehind(c *naiveCall, d *naiveDemand) (reasons []admission.Reason) {
	see := func(is bool, reason admission.Reason) {
		if is {
			reasons = append(reasons, reason)
		}
	}
	see(c.refused != admission.ReasonNone, c.refused)
	see(!c.admits(d.lane), admission.BatchOnly)
	see(n.nodeFull(c, d), admission.NodeCap)
	see(c.narrowed(d.lane), admission.CycleCap)
	see(!c.closed && c.capped(d), admission.CycleCap)
	see(!c.closed && c.full(), admission.BatchFull)
	return reasons
}

// age is how long ago the oldest of some entries first came due.
func age(entries []*naiveEntry, w admission.Wall) time.Duration {
	var oldest time.Duration
	for _, e := range entries {
		oldest = max(oldest, w.Sub(e.first))
	}
	return oldest
}

func totals(rows []admission.HeldTenant) []admission.HeldTotal {
	var counts []admission.HeldTotal
	for reason := range admission.FairShare + 1 {
		count := int64(0)
		for _, row := range rows {
			if row.Reason == reason {
				count++
			}
		}
		if count > 0 {
			counts = append(counts, admission.HeldTotal{Reason: reason, Tenants: count})
		}
	}
	return counts
}

// shedding is the state of a pool as it stands beside an answer: all held rows,
// or those of one tenant.
func (n *naive) shedding(
	at admission.Instant, w admission.Wall, pool string, call *naiveCall,
) admission.Shedding {
	s := admission.Shedding{At: at, Index: n.index, Revision: n.revision}
	p := n.pool(pool)
	if p == nil {
		return s
	}
	for _, l := range p.lanes {
		s.Lanes = append(s.Lanes, n.laneState(p, l, at, w))
	}
	s.Held = n.heldRows(p, at, w, call)
	s.Totals = totals(s.Held)
	return s
}

// laneState counts what could be served but for the pool's own limits.
func (n *naive) laneState(p *naivePool, l *naiveLane, at admission.Instant, w admission.Wall) admission.LaneState {
	state := admission.LaneState{Lane: l.name, Yielding: l.yielding}
	state.Depth, state.OldestAge = n.depth(p, l.name, nil, at, w)
	return state
}

// health shows a pool.
func (n *naive) health(at admission.Instant, w admission.Wall, p *naivePool) admission.PoolHealth {
	h := admission.PoolHealth{
		Pool: p.policy.Name, MaxActive: p.policy.MaxActive,
		Active: n.active(p, func(string, int) bool { return true }),
		Held:   totals(n.heldRows(p, at, w, nil)), Skipped: p.skipped, Swept: p.swept, Expired: p.expired, Draining: p.draining,
	}
	for rank, l := range p.lanes {
		reclaiming, since := n.reclaimWait(p, l.name, at, w)
		h.Lanes = append(h.Lanes, admission.LaneHealth{
			LaneState: n.laneState(p, l, at, w), Paused: l.paused, Draining: l.draining,
			Waiting: n.use(p, l.name).Waiting, Borrowed: n.borrowed(p, l.name), ReclaimWait: reclaiming, ReclaimAge: since,
			Active: n.active(p, func(_ string, r int) bool { return r == rank }),
		})
	}
	h.Buckets = p.bucketHealth(at)
	if h.MaxActive > 0 {
		h.Debt = max(0, h.Active-h.MaxActive)
	}
	for _, t := range p.tenants {
		if t.known {
			h.TenantDebt += n.tenantHealth(at, p, t.id).Debt
			h.Tenants++
		}
	}
	h.Waiting = int64(len(n.waitersOf(p, func(*naiveWaiter) bool { return true })))
	for _, e := range p.entries {
		if e.dead {
			h.Dead++
		} else {
			h.Entries++
		}
	}
	return h
}

func (p *naivePool) bucketHealth(at admission.Instant) (all []admission.BucketHealth) {
	for i, b := range p.buckets {
		if policy := p.policy.Buckets[i]; policy.Scope == admission.ScopePool {
			all = append(all, b.health(policy.Name, p.bucketTerms(i, ""), at))
		}
	}
	return all
}

func (b *naiveBucket) health(name string, terms naiveTerms, at admission.Instant) admission.BucketHealth {
	h := admission.BucketHealth{
		Bucket: name, Level: terms.capacity - b.used(terms, at), Capacity: terms.capacity, Lent: b.lent,
		Paused: terms.blocked || b.paused(at), PausedFor: admission.Absent, Blocked: terms.blocked,
	}
	if left := b.pausedUntil.Sub(at); left > 0 && !b.byHand {
		h.PausedFor = millis(left)
	}
	return h
}

// tenantHealth shows a tenant of a pool.
func (n *naive) tenantHealth(at admission.Instant, p *naivePool, tenant string) admission.TenantHealth {
	h := admission.TenantHealth{
		Active: n.active(p, func(id string, _ int) bool { return id == tenant }),
	}
	if most := p.terms(tenant).MaxActive; most > 0 {
		h.Debt = max(0, h.Active-most)
	}
	for i, policy := range p.policy.Buckets {
		if policy.Scope == admission.ScopeTenant {
			terms := p.bucketTerms(i, tenant)
			level := terms.capacity - p.tenant(tenant).buckets[i].used(terms, at)
			h.Levels = append(h.Levels, admission.BucketLevel{Bucket: policy.Name, Level: level})
		}
	}
	return h
}

// deadline is when a permit expires, a wait, a report or a tenant's lease ends or, at the latest, a
// waiter can be served.
func (n *naive) deadline() (at admission.Instant, ok bool) {
	see := func(t admission.Instant) {
		if !ok || t < at {
			at, ok = t, true
		}
	}
	for _, p := range n.permits {
		see(p.expires.Add(n.offset))
	}
	for _, w := range n.waiters {
		see(w.until.Add(n.offset))
		if w.detached != 0 {
			see(w.detached.Add(n.offset))
		} else if w.parked.until != 0 {
			see(w.parked.until)
		}
	}
	for _, p := range n.pools {
		for _, t := range p.tenants {
			for _, d := range t.demands {
				if d.report.at(n.t) > 0 {
					see(d.report.until)
				}
				if d.lease.until != 0 {
					see(d.lease.until)
				}
				for _, source := range []int{slotSource, rateSource} {
					if wait := n.servedIn(d, source); wait != admission.Absent {
						see(n.t.Add(wait))
					}
				}
			}
		}
	}
	return at, ok
}

// servedIn is when time alone serves the first waiter of a source, or Absent.
func (n *naive) servedIn(d *naiveDemand, source int) time.Duration {
	queue := n.queue(d, source)
	if len(queue) == 0 || queue[0].pool.hastened() {
		return admission.Absent
	}
	leads := slices.ContainsFunc(n.firsts(queue[0].pool, nil, nil), func(f naiveFirst) bool { return f.d == d && f.source == source })
	switch at := d.recheck[source]; {
	case at != 0 && at != never:
		return at.Sub(n.t)
	case leads:
		return retryAfter(n.waiterLimits(queue[0]))
	}
	return admission.Absent
}

// nextDueIn is the time until the pool's next entry comes due, or Absent.
func (n *naive) nextDueIn(pool string, w admission.Wall) time.Duration {
	wait := time.Duration(admission.Absent)
	if due, ok := n.comesDue(n.pool(pool)); ok {
		wait = max(due.Sub(w), 0)
	}
	return millis(wait)
}

// comesDue is when the pool's next entry comes due that is not known as due.
func (n *naive) comesDue(p *naivePool) (due admission.Wall, ok bool) {
	for _, e := range p.entries {
		if !e.queued() || !e.waits && p.tenant(e.tenant).demandOn(e.lane, e.track).knows(e) {
			continue
		}
		if at := e.comes(); !ok || at < due {
			due, ok = at, true
		}
	}
	return due, ok
}

// due is when the wall clock brings something: an entry, its deadline, the end of the
// wait for a whole batch, or that of a window in a pool with work.
func (n *naive) due() (due admission.Wall, ok bool) {
	for _, p := range n.pools {
		at, any := p.nextLinger(n.w)
		if comes, more := n.comesDue(p); more && (!any || comes < at) {
			at, any = comes, true
		}
		if e, when := n.nextOversized(p); e != nil && (!any || when < at) {
			at, any = when, true
		}
		if first := p.byDeadline(); len(first) > 0 && (!any || first[0].deadline() < at) {
			at, any = first[0].deadline(), true
		}
		for _, c := range p.calendars {
			if use := n.use(p, ""); use.Waiting+use.Entries > 0 && (!any || c.end < at) {
				at, any = c.end, true
			}
		}
		if any && (!ok || at < due) {
			due, ok = at, true
		}
	}
	return due, ok
}
