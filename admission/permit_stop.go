package admission

import "time"

// Only a release, the holder's silence or a revocation ends a permit that is renewed with Renew.UntilReleased. A cancel
// and max_hold only ask its holder to stop, because work that still runs must keep its lock.
//
//	State     Entered                    Slot  Lock, order and dedupe key
//	running   at the grant               held  held
//	stopping  at a cancel or max_hold    held  held
//	overdue   StopGrace after max_hold   free  held
//
// For example, a job with a max_hold of 10 s is asked to stop at 10 s, and another job gets its slot at 15 s. If it
// finishes at 20 s it is DONE, and only then does the next job of its lock key start.
//
// Any other renewal extends neither a cancelled claim nor a permit at its max_hold: its holder would not know to stop.

// StopGrace is how long after its max_hold a permit keeps its slot and its concurrent tokens.
const StopGrace = 5 * time.Second

// StopReason is why work was asked to stop, or 0.
type StopReason uint8

// The reasons. The engine gives the first two, and only the holder knows of the others.
const (
	StopCancelled StopReason = iota + 1
	StopMaxHold
	StopShutdown
	// StopUnconfirmed means that the holder could not renew in time to be sure of its permit.
	StopUnconfirmed
)

// interrupts reports whether the job is not to blame for stopping, and so spends no attempt. A job can stop for the cancel
// of another in its batch.
func (r StopReason) interrupts() bool { return r != 0 && r != StopMaxHold }

// pastMaxHold takes an instant of the lease clock.
func (p *permitRow) pastMaxHold(now Instant) bool { return p.holdUntil != 0 && p.holdUntil <= now }

// stopReason returns why the holder should stop at an instant of the lease clock.
func (ref permitRef) stopReason(now Instant) StopReason {
	switch {
	case ref.cancelled():
		return StopCancelled
	case ref.permit.pastMaxHold(now):
		return StopMaxHold
	}
	return 0
}

// renewUntilReleased extends a live permit, whether or not its work should stop.
func (s *State) renewUntilReleased(ref permitRef, op *Renew) Renewal {
	p := s.extend(ref.permit, op)
	r := Renewal{Result: LeaseRenewed, ExpiresIn: p.expires.Sub(s.lease()), Stop: ref.stopReason(s.lease())}
	if p.holdUntil != 0 {
		r.HasMaxHold, r.HoldLeft = true, max(p.holdUntil.Sub(s.lease()), 0)
	}
	return r
}

// graceEnd returns the permit's key in pool.graceEnds, and whether it is renewed far enough to become overdue.
func (p *permitRow) graceEnd() (expiry, bool) {
	end := expiry{p.holdUntil.Add(StopGrace), p.token.key()}
	return end, p.holdUntil != 0 && !p.overdue && end.at < p.expires
}

// endGraces makes up to budget permits overdue, earliest first, and returns how many.
func (s *State) endGraces(p *pool, budget int) (ended int) {
	for ; ended < budget; ended++ {
		next, ok := p.graceEnds.Min()
		if !ok || next.at > s.lease() {
			break
		}
		s.makeOverdue(s.permits.get(next.permit))
	}
	return ended
}

// makeOverdue turns a permit into one without a slot, so that hung work cannot fill a pool.
func (s *State) makeOverdue(p *permitRow) {
	s.permits.removeExpiry(p)
	s.recordSlotTime(p)
	s.returnAllHeld(p)
	s.uncount(p)
	s.markFreed(p)

	p = s.permits.writePermit(p)
	p.overdue, p.lostSlot = true, !p.Slotless
	p.Slotless, p.slot, p.node = true, nil, ""
	if p.billedUnit == UnitTime { // uncount has charged all of its slot time
		p.billedUnit, p.billed = 0, 0
	}
	p.count(1)
	s.permits.addExpiry(p)
}

// asGranted returns the permit for reading, with the slot that it has lost. Its feedback still concerns the concurrent
// buckets: a 429 that is meant for one adaptive key must not pause the pool.
func (ref permitRef) asGranted() permitRef {
	if ref.permit.lostSlot {
		ref.permit = new(*ref.permit)
		ref.permit.Slotless = false
	}
	return ref
}

// cancelClaim asks the holder of an entry that is being removed to stop. An ordered entry's successor must not start before it
// has. The entry is no longer there to hold the order, so its claim takes the whole lock, whatever lock_max_active is.
func (s *State) cancelClaim(e *dueEntry) {
	s.permits.cancel(e.claim)
	if e.terms().ordered && s.featureLevel.has(cancelledClaimsKeepOrder) {
		p := s.permits.writePermit(s.permits.get(e.claim))
		p.exclusive = true
		l := p.flow.tenant.lockFor(p.lock)
		l.exclusive++
		s.waiters.balanceLock(l)
		s.fair.markTenantDirty(p.flow.tenant)
	}
}

// endAttempt applies a release's outcome to the claimed entry, if there is one. Work that stopped for its max_hold is
// reported as if it had expired then.
func (s *State) endAttempt(ref permitRef, op *Release, keyOverloaded bool) {
	ended := Attempt{Outcome: op.Outcome, EndedAt: s.w, FailureCode: op.FailureCode}
	if op.Stopped == StopMaxHold {
		ended.Outcome, ended.FailureCode = OutcomeExpired, FailureMaxHold
		s.emitExpired(ref, FailureMaxHold)
		if s.permits.isLast(ref) {
			ref.permit.flow.tenant.pool.expired++
		}
	}
	switch {
	case ref.cancelled() || ref.entry() == "":
	case op.Stopped.interrupts():
		s.unclaim(s.due.claimed(ref))
	default:
		s.finishClaim(ref, ended, claimEnd{!op.Miss, keyOverloaded})
	}
}
