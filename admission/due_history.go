package admission

import (
	"slices"
	"strings"
)

// This file keeps the history of a job's failed attempts.

// Attempt is a failed attempt at a job.
type Attempt struct {
	// Number counts from 1.
	Number int32
	// Outcome is OutcomeFailed, OutcomeDead, OutcomeExpired, OutcomeDeadlineExceeded or OutcomeNeverGrantable.
	Outcome Outcome
	EndedAt Wall
	// WorkerID is the ID that the claim's holder supplied.
	WorkerID string
	// FailureCode is the Release's failure code. With OutcomeExpired it is FailureMaxHold, FailureRevoked or
	// empty.
	FailureCode string
}

// keptAttempts is the number of failed attempts kept per job.
const keptAttempts = 8

// leastAttempts is the number kept when the tenant is short of memory. Retry delays depend on the last two.
const leastAttempts = 2

// noteFailure records a failed attempt after the earlier ones. The row must be writable.
func (e *dueJob) noteFailure(earlier []Attempt, a Attempt) {
	next, l := e.copyExtra(), e.flow().lane
	next.attempts = slices.Concat(earlier[max(0, len(earlier)+1-keptAttempts):], []Attempt{a})
	size := historyBytes
	if !l.pool.featureLevel.has(packJobs) {
		size = legacyHistoryBytes
	}
	if !l.pool.memory.hasRoom(e.flow().tenant.id, l, jobTable, size(next.attempts)-size(e.history())) {
		next.attempts = l.pool.shortHistory(slices.Clone(next.attempts[max(0, len(next.attempts)-leastAttempts):]))
	}
	e.setExtra(&next)
}

// shortHistory removes the worker IDs from attempts. Nobody can refuse a failure, so when the backlog has used up its part of
// the budget, it also removes the workers' failure codes.
func (p *pool) shortHistory(attempts []Attempt) []Attempt {
	if !p.featureLevel.has(packJobs) {
		return legacyShortHistory(attempts)
	}
	all := p.memory.totals(firstHistoryTable)
	full := all.in(backlogPart) > belowTopLane(all.room(backlogPart, p.memory.Budget))
	for i := range attempts {
		a := &attempts[i]
		a.WorkerID = ""
		if full && !strings.HasPrefix(a.FailureCode, ReservedFailurePrefix) {
			a.FailureCode = ""
		}
	}
	return attempts
}

// history returns the latest failed attempts. The caller must not modify them.
func (e *dueJob) history() []Attempt {
	if e.extra == nil {
		return nil
	}
	return e.extra.attempts
}
