package admission

import (
	"github.com/admitd/admit/admission/internal/finished"
	"github.com/admitd/admit/admission/internal/idempotency"
)

// This file decides what follows a claim: removal, a retry, a dead letter, the next occurrence or a rerun.

// claimEnd holds extra facts from a claim's release. hit means that Release.Miss is not set; with DONE, that resets
// a cadence's backoff. keyOverloaded means that the release reported overload to an adaptive KEY bucket.
type claimEnd struct{ hit, keyOverloaded bool }

// finishClaim applies the outcome of a claim that was released or has expired. ended has the attempt's
// outcome, time and failure code.
func (s *State) finishClaim(ref permitRef, ended Attempt, how claimEnd) {
	e, outcome, at := s.due.claimed(ref), ended.Outcome, ended.EndedAt
	if outcome == OutcomeDone {
		s.recordFinished(e, finished.Done, ref.permit)
	}
	if outcome == OutcomeDone && e.dedupe {
		t := e.flow().tenant
		s.issueReceipt(t.pool, &idempotency.Receipt{Tenant: t.id, Key: e.key})
	}
	if r := e.pendingRerun(); r != nil {
		s.startRerun(e, r, outcome == OutcomeDone)
		return
	}
	if outcome == OutcomeDone && e.recur == nil {
		s.removeEntry(e)
		return
	}
	e = s.due.writeEntry(e)
	e.claim = permitKey{}
	e.adoptPolicy()
	if outcome != OutcomeThrottled {
		e.throttles, e.throttled = 0, 0
	}
	if outcome == OutcomeNotStarted {
		if e.unstarted < freeReturns {
			e.unstarted++
			e.attempts--
			s.due.queueAgain(e, e.due)
			return
		}
		outcome = OutcomeFailed
	}
	switch {
	case outcome == OutcomeDone:
		s.due.recur(e, how.hit, at)
	case outcome == OutcomeThrottled:
		e.attempts--
		s.due.queueAgain(e, e.due)
	default:
		e.noteFailure(Attempt{Number: e.attempts, Outcome: outcome, EndedAt: at, WorkerID: ref.permit.worker, FailureCode: ended.FailureCode})
		s.retry(e, ref.permit, outcome, at, how)
	}
}

// retry queues a job whose attempt failed at that time, or dead-letters it.
func (s *State) retry(e *dueEntry, by *permitRow, outcome Outcome, at Wall, how claimEnd) {
	if outcome == OutcomeDead || e.attempts >= e.maxAttempts {
		s.recordFinished(e, finished.Dead, by)
		s.deadLetter(e, at)
		return
	}
	e.due = at.Add(e.beforeDeadline(at, max(e.backoff(e.attempts), s.crashDelay(e, by))))
	if how.keyOverloaded && s.featureLevel.has(sendThrottledBack) {
		e.losePlace()
	}
	s.due.queueAgain(e, e.due)
}

// freeReturns is how many times a job may be released as NOT_STARTED without using up an attempt. Later ones count
// as failures.
const freeReturns = 3

func (x *dueIndex) queueAgain(e *dueEntry, due Wall) {
	e.state, e.due = entryQueued, due
	x.enqueue(e)
}

// rerun is a Schedule that takes effect when the job's current claim ends.
type rerun struct {
	spec EntrySpec
	due  Wall
	// cadence is the spec's cadence at the time of the call, or nil. The policy may lose it before the claim ends.
	cadence *CadencePolicy
}

// pendingRerun returns the job's rerun, or nil. Only a claimed job has one.
func (e *dueEntry) pendingRerun() *rerun {
	if e.extra == nil {
		return nil
	}
	return e.extra.rerun
}

// setRerun replaces the job's rerun. The row must be writable.
func (e *dueEntry) setRerun(r rerun) {
	var next entryExtra
	if e.extra != nil {
		next = *e.extra
	}
	next.rerun = &r
	e.extra = &next
}

// dropRerun removes the job's rerun. The row must be writable.
func (e *dueEntry) dropRerun() {
	next := *e.extra
	next.rerun = nil
	e.extra = &next
	if len(next.attempts) == 0 && !next.sentBack {
		e.extra = extraOf(next.terms)
	}
}

// startRerun replaces a job whose claim has ended with its rerun. The rerun was already accepted, so it stays
// in the old lane if the policy would now reject it.
func (s *State) startRerun(old *dueEntry, r *rerun, done bool) {
	f := old.flow()
	if lane, err := f.tenant.laneFor(r.spec.Category); err == nil {
		f = f.tenant.flowOn(lane.trackFor(new(r.spec.terms().usage(r.spec.Category))))
	}
	recur, err := f.tenant.recurrenceFor(&r.spec)
	if err != nil {
		recur = &recurrence{cadence: r.cadence}
	}
	due := r.due
	if old.due > s.w { // THROTTLED delayed the job
		due = max(due, old.due)
	}
	if was := old.terms(); !done && was.ordered && r.spec.Ordered && was.lock == r.spec.LockKey && s.featureLevel.has(rerunKeepsOrder) {
		s.dropEntry(old) // the rerun is also its retry, so it keeps its place in the order
		s.queueEntry(f, &r.spec, due, recur, old.seq)
		return
	}
	s.removeEntry(old)
	s.queueEntry(f, &r.spec, due, recur, 0)
}

// unclaim undoes a claim. A pending rerun replaces the job, as after any other outcome.
func (s *State) unclaim(e *dueEntry) {
	if r := e.pendingRerun(); r != nil {
		s.startRerun(e, r, false)
		return
	}
	e = s.due.writeEntry(e)
	e.claim = permitKey{}
	e.attempts--
	s.due.queueAgain(e, e.due)
}
