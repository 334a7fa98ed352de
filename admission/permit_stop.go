package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file handles permits whose work should stop.
//
// A permit that is renewed with Renew.UntilReleased ends only when it is released, revoked or no longer renewed. A
// cancel or max_hold only asks the holder to stop, because work that is still running must keep its lock.
//
//	State     Entered                    Slot  Lock, order and dedupe key
//	running   at the grant               held  held
//	stopping  at a cancel or max_hold    held  held
//	overdue   StopGrace after max_hold   free  held
//
// For example, a job with a max_hold of 10 s is asked to stop at 10 s, and another job gets its slot at 15 s. If it
// finishes at 20 s it is DONE, and only then does the next job of its lock key start.
//
// A renewal without UntilReleased does not extend a cancelled claim or a permit at its max_hold, because that holder
// would not know to stop.

// StopGrace is how long after its max_hold a permit keeps its slot and its concurrent tokens.
const StopGrace = 5 * time.Second

// StopReason is why work was asked to stop, or 0.
type StopReason uint8

// The reasons to stop. The engine reports the first two to the holder. The others arise in the holder, which reports
// them in its Release.
const (
	StopCancelled StopReason = iota + 1
	StopMaxHold
	StopShutdown
	// StopUnconfirmed means that the holder could not renew in time to be sure of its permit.
	StopUnconfirmed
)

// interrupts reports whether the stop is not the job's fault, so that it does not use up an attempt. That includes
// StopCancelled, because a job can be stopped when another job in its batch is cancelled.
func (r StopReason) interrupts() bool { return r != 0 && r != StopMaxHold }

// pastMaxHold reports whether the permit's max_hold has ended at now, which is on the clock of counters.lease.
func (p *permitRow) pastMaxHold(now Instant) bool { return p.holdUntil != 0 && p.holdUntil <= now }

// stopReason returns why the holder should stop, or 0. now is on the clock of counters.lease.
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

// graceEnd returns the permit's key in pool.graceEnds. The bool reports whether it belongs in that index: it is not
// overdue yet, but will be before it expires.
func (p *permitRow) graceEnd() (expiry, bool) {
	end := expiry{p.holdUntil.Add(StopGrace), p.token.key()}
	return end, p.holdUntil != 0 && !p.overdue && end.at < p.expires
}

// endGraces calls makeOverdue for up to budget permits whose StopGrace has ended, earliest first, and returns how
// many.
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

// makeOverdue marks a permit as overdue and frees its slot and its concurrent tokens, so that hung work cannot fill a
// pool.
func (s *State) makeOverdue(p *permitRow) {
	s.permits.removeExpiry(p)
	s.recordSlotTime(p)
	s.returnAllHeld(p)
	s.uncount(p)
	s.freeIdleCall(p.call)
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

// asGranted returns a read-only ref in which an overdue permit has its slot again, as at its grant. The release's
// feedback must still reach the concurrent buckets, which a Slotless permit skips. Otherwise a 429 that is meant
// for one adaptive key would find no such bucket, and pause the pool instead.
func (ref permitRef) asGranted() permitRef {
	if ref.permit.lostSlot {
		ref.permit = new(*ref.permit)
		ref.permit.Slotless = false
	}
	return ref
}

// withCall returns a read-only ref that also covers the buckets of the job's shared call, if it is in one. The
// provider's feedback is about those too.
func (ref permitRef) withCall() permitRef {
	if ref.permit.call != nil {
		ref.permit = new(*ref.permit)
		ref.permit.Role = limit.Opens
	}
	return ref
}

// cancelClaim asks the holder of a job that is being removed to stop. If the job is ordered, its successor must not
// start until the holder has stopped. The removed job can no longer block the successor, so its claim takes the lock
// exclusively, whatever lock_max_active is.
func (s *State) cancelClaim(e *dueJob) {
	s.permits.cancel(e.claim, e.dedupe && s.featureLevel.has(rememberCancelledDone))
	s.due.countCancelledRun(e.flow().tenant, e.key, 1)
	if e.terms().ordered && s.featureLevel.has(cancelledClaimsKeepOrder) {
		p := s.permits.writePermit(s.permits.get(e.claim))
		p.exclusive = true
		l := p.flow.tenant.lockFor(p.lock)
		l.exclusive++
		s.waiters.balanceLock(l)
		s.fair.markTenantDirty(p.flow.tenant)
	}
}

// endAttempt applies a release's outcome to the claimed job, if there is one. Work that stopped for its max_hold is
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
	postponed := ended.Outcome == OutcomeNotStarted && op.namesNextRun()
	if postponed { // only its buckets treat it differently from a snooze
		ended.Outcome = OutcomeSnoozed
	}
	switch {
	case ref.cancelled() && ended.Outcome == OutcomeDone && !op.namesNextRun():
		s.finishCancelled(ref)
	case ref.cancelled() || ref.job() == "":
	case op.Stopped.interrupts() && !postponed:
		s.unclaim(s.due.claimed(ref))
	default:
		s.finishClaim(ref, ended, claimEnd{!op.Miss, keyOverloaded, op.nextRun(s.w)})
	}
}
