package admission

import (
	"cmp"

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
