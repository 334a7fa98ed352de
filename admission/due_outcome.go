package admission

import (
	"github.com/admitd/admit/admission/internal/finished"
	"github.com/admitd/admit/admission/internal/idempotency"
)

// This file decides what follows a claim: removal, a retry, a dead letter, the next occurrence or a rerun.

// claimEnd holds extra facts from a claim's release. hit means that Release.Miss is not set; with DONE, that resets
// a cadence's backoff. keyOverloaded means that the release reported overload to an adaptive KEY bucket.
type claimEnd struct {
	hit, keyOverloaded bool
	next               nextRun
}

// finishClaim applies the outcome of a claim that was released or has expired. ended has the attempt's
// outcome, time and failure code.
func (s *State) finishClaim(ref permitRef, ended Attempt, how claimEnd) {
	e, outcome, at := s.due.jobToWrite(ref.permit.flow.tenant, ref.job(), ref.occurrence()), ended.Outcome, ended.EndedAt
	if outcome == OutcomeDone {
		s.recordFinished(e, finished.Done, ref.permit)
		s.reportLateness(e, StageDone)
	}
	if outcome == OutcomeDone && e.dedupe && how.next.at == 0 { // with a next run, the job has not finished
		t := e.flow().tenant
		s.issueReceipt(t.pool, &idempotency.Receipt{Tenant: t.id, Key: e.key})
	}
	e, change := s.due.takeChange(e)
	defer s.applyChange(ref.permit.flow.tenant, change)
	if r := e.pendingRerun(); r != nil {
		var failed *Attempt
		if outcome == OutcomeFailed || outcome == OutcomeExpired || outcome == OutcomeDead {
			failed = e.attemptOf(ref.permit, ended)
		}
		s.startRerun(e, r, outcome == OutcomeDone, failed)
		return
	}
	again := how.next.at != 0 && e.occurrence == 0 // a redriven occurrence must not start a second schedule
	if outcome == OutcomeDone && e.recur == nil && !again {
		s.removeJob(e)
		return
	}
	e = s.due.writeJob(e)
	e.claim = permitKey{}
	e.adoptPolicy()
	hurried := e.endHurry()
	if outcome != OutcomeThrottled {
		e.throttles = 0
		e.endThrottleStreak()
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
	case outcome == OutcomeSnoozed:
		s.due.snooze(e, how.next)
	case outcome == OutcomeDone && again:
		s.due.runAgain(e, how.hit, how.next)
	case outcome == OutcomeDone:
		s.due.recur(e, how.hit, at)
	case outcome == OutcomeThrottled:
		e.attempts--
		s.due.queueAgain(e, e.due)
	default:
		ended.Outcome = outcome
		e.noteFailure(e.history(), *e.attemptOf(ref.permit, ended))
		s.retry(e, ref.permit, outcome, at, how)
	}
	if hurried && how.next.at > s.w && e.waitsAt(s.w) {
		s.due.makeDue(e)
	}
}

// finishCancelled applies DONE to a claim whose job was cancelled. The work has happened, so a job with Dedupe leaves its
// receipt. A job with Dedupe that was scheduled under the key meanwhile is that same work, and ends as well.
func (s *State) finishCancelled(ref permitRef) {
	t := ref.permit.flow.tenant
	if !ref.leavesReceipt() || t.pool.beingDeleted(t.id) != nil {
		return
	}
	s.issueReceipt(t.pool, &idempotency.Receipt{Tenant: t.id, Key: ref.job()})
	if e := s.due.job(t, ref.job()); e != nil && e.dedupe && e.state == jobQueued {
		s.recordFinished(e, finished.Done, ref.permit)
		s.withdraw(e)
	}
}

// attemptOf completes the record of the job's current attempt.
func (e *dueJob) attemptOf(by *permitRow, ended Attempt) *Attempt {
	return &Attempt{Number: e.attempts, Outcome: ended.Outcome, EndedAt: ended.EndedAt, WorkerID: by.worker, FailureCode: ended.FailureCode}
}

// retry queues a job whose attempt failed at that time, or dead-letters it.
func (s *State) retry(e *dueJob, by *permitRow, outcome Outcome, at Wall, how claimEnd) {
	due := at.Add(e.beforeDeadline(at, max(e.backoff(e.attempts), s.crashDelay(e, by))))
	if outcome == OutcomeDead || e.attempts >= e.maxAttempts || e.overtaken(due) {
		s.recordFinished(e, finished.Dead, by)
		s.deadLetter(e, at)
		return
	}
	e.due = due
	if how.keyOverloaded && s.featureLevel.has(sendThrottledBack) {
		e.losePlace()
	}
	s.due.queueAgain(e, e.due)
}

// freeReturns is how many times a job may be released as NOT_STARTED without using up an attempt. Later ones count
// as failures.
const freeReturns = 3

func (x *dueIndex) queueAgain(e *dueJob, due Wall) {
	e.state, e.due = jobQueued, due
	x.enqueue(e)
}

// unclaim undoes a claim. A pending rerun replaces the job, as after any other outcome.
func (s *State) unclaim(e *dueJob) {
	e, change := s.due.takeChange(e)
	defer s.applyChange(e.flow().tenant, change)
	if r := e.pendingRerun(); r != nil {
		s.startRerun(e, r, false, nil)
		return
	}
	e = s.due.writeJob(e)
	e.claim = permitKey{}
	e.endHurry()
	e.attempts--
	s.due.queueAgain(e, e.due)
}
