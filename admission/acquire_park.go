package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// This file stops waiters that a bucket cannot serve from blocking others. Such a waiter is parked: it leaves its
// queue but keeps its position. That happens mainly when it lacks tokens in a KEY bucket, so that one user of a
// tenant does not block the tenant's other users, and when it must wait for a window to reset (see parksOn). A waiter
// that would time out before the reset is shed instead, unless a refund could still help it.

func (r *waiterRow) parked() bool { return r.parking.parked() }

// parkingOf returns why the waiter must be parked (taken out of its queue), or zero if it need not be.
func (wl *waitList) parkingOf(w *waiter, now Instant) parking {
	return wl.featureLevel.reservation().parking(wl, w, now)
}

func (setAsideRule) parking(wl *waitList, w *waiter, now Instant) parking {
	return wl.parkingWith(w, nil, now)
}

func (wl *waitList) parkingWith(w *waiter, sums *ownSums, now Instant) (to parking) {
	f, need, keysAt := w.flow, w.need(), Instant(0)
	var forRefund, line, value parking
	for b := range f.buckets(now).Buckets(limit.AllScopes, &w.Usage) {
		switch n, leave := b.Charge(), f.lane.leave(&b); {
		case n == 0:
		case b.AllTenants():
			value = cmp.Or(value, w.work().valueParking(&need, &b, now))
		case parksOn(&b, leave, false) && b.AwaitsRefund(n, leave):
			forRefund = f.lane.pool.parkingOn(&b, n, leave, w.seq)
			forRefund.until = logtime.Never
		case parksOn(&b, leave, false):
			if at := b.ReadyAt(n, leave); at > to.until {
				to = f.lane.pool.parkingOn(&b, n, leave, w.seq)
				to.until = at
			}
		case b.Scope() != ScopeKey:
		default:
			if aside := sums.tokens(f, &need, &b, n, now); !b.Gives(n, aside) {
				if at := max(b.ReadyAt(n, 0), min(b.ReadyAt(n, aside), now.Add(reserve.RecheckAfter))); !b.Concurrent() {
					keysAt = max(keysAt, at)
				} else if !line.parked() {
					line = parking{until: at, key: b.Key(), ParkingRow: ParkingRow{Reason: uint8(f.lane.pool.lineReason(&b))}}
				}
			}
		}
	}
	if w.row != nil && wl.endsBefore(w, to) && wl.featureLevel.has(waitForRefunds) {
		return to.reviewedNow() // not every caller can shed it; leave that to reviewParked
	}
	to = cmp.Or(to, forRefund, parking{until: keysAt}, line)
	if !to.parked() && f.lockKeptForJobs(&need, sums, now) {
		to.until, to.Reason = now.Add(reserve.RecheckAfter), uint8(LockBusy)
	}
	if !to.parked() && value.parked() {
		to = value
		to.until = logtime.Never
	}
	return to
}

// endsBefore reports whether the waiter times out before to.until, when the bucket that it would be parked on has
// room without a refund.
func (wl *waitList) endsBefore(w *waiter, to parking) bool {
	return to.Bucket != "" && to.until > w.row.until.Add(wl.leaseOffset)
}

// parkWaiter parks a waiter that a bucket cannot serve now, or returns it to its queue if it fits. The waiter
// is shed if neither a window reset nor a refund can help before it times out.
func (s *State) parkWaiter(w *waiter) {
	to := s.waiters.parkingOf(w, s.t)
	if !s.waiters.endsBefore(w, to) || (to.ReviewAt != reviewNow && s.featureLevel.has(waitForRefunds)) {
		s.waiters.park(w, to)
		if !w.queued {
			s.waiters.advanceCapLines(w.flow.tenant, w.Keys)
		}
		return
	}
	s.endWait(w, s.refusalOf(w))
}

// park moves a waiter out of its queue, or back to its original position if to is zero.
func (wl *waitList) park(w *waiter, to parking) {
	was, ticketed := w.row.parking, w.row.ticket.Key != ""
	w.work().returnTicket(to)
	wl.deactivate(w)
	if w.row.parked() && (w.Keys != "" || w.lock != nil) && w.flow.lane.pool.agesByKey() {
		wl.writeWaiter(w).freedAt = wl.t
	}
	wl.writeWaiter(w).parking = to
	wl.activate(w)
	if !w.queued && !w.row.ticket.Missed && w.flow.lane.pool.misses(was, to, ticketed, !to.parked()) {
		wl.deactivate(w)
		wl.writeWaiter(w).ticket.Missed = true
		wl.activate(w)
	}
}

// countParked adds a parked waiter to the indexes if n is 1, and removes it if n is -1.
func (wl *waitList) countParked(w *waiter, n int64) {
	f, at := w.flow, w.row.parking
	f.parked += n
	setOrDelete(f.lane.pool.parked, deadline{at.until, w}, n > 0)
	w.work().indexTurn(int(n))
	if at.onValue() {
		if at.reason() == KeyCap {
			f.inCapLines += n
		}
		wl.fair.markDirty(f)
		return
	}
	if at.inCapLine() {
		wl.countInCapLine(w, n)
	} else if n < 0 || at.Bucket == "" || !wl.featureLevel.has(wakeByBucket) {
		for _, key := range f.tenant.keysAndLock(w.Keys, w.lockKey) {
			setOrDelete(f.lane.pool.parkedByKey, keyWaiter{tenantKey: key, seq: w.seq, waiter: w}, n > 0)
		}
	}
	if at.awaitsRefund() {
		setOrDelete(f.lane.pool.refundWaiters, at.keyOf(f, nil, w), n > 0)
	}
	at.index(f, nil, w, n > 0)
	switch {
	case at.reason() == LockBusy:
		f.parkedOnLock += n
	case at.Bucket == "":
		w.indexKeys(n > 0)
	case at.Shared:
		f.parkedOnPool += n
	case at.reason() != KeyRate:
		f.parkedOnTenant += n
	}
	wl.fair.markDirty(f)
}

// parkedReason returns why the flow's waiters are parked, or ReasonNone.
func (f *flow) parkedReason() Reason {
	return cmp.Or(
		onlyIf(f.parkedOnLock > 0, LockBusy), onlyIf(f.parkedOnTenant > 0, TenantRate), onlyIf(f.parkedOnPool > 0, PoolRate),
		onlyIf(f.parked > f.inCapLines, KeyRate), onlyIf(f.onPausedKeys > 0, KeyPaused), onlyIf(f.parked > 0, KeyCap),
	)
}

// unparkDue rechecks up to wakeLimit waiters whose parking has ended.
func (s *State) unparkDue(p *pool) {
	if p.waiting == 0 {
		return
	}
	if !s.featureLevel.has(boundedWork) {
		s.legacyUnparkDue(p)
		return
	}
	var due []*waiter
	collection.Scan(p.parked, func(next deadline) bool {
		if next.at <= s.t {
			due = append(due, next.waiter)
		}
		return next.at <= s.t && len(due) < wakeLimit
	})
	s.parkWaiters(s.waiters.recheck(due))
}

func (setAsideRule) unpark(s *State, w *waiter) { s.parkWaiter(w) }

// unparkAll requeues all parked waiters. Those that still do not fit are parked again at their turn.
func (wl *waitList) unparkAll(p *pool) {
	for _, at := range p.parked.Items() {
		wl.park(at.waiter, parking{})
	}
}

// unparkRefunded rechecks the tenant's parked work that uses any of the keys, because a refund may have made
// its tokens available early.
func (wl *waitList) unparkRefunded(t *tenant, keys Keys) {
	t.signalKeys(keys)
	t.touch(keys)
	wl.unparkSharing(t, "", keys)
}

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
