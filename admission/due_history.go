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

// leastCodes is the number of distinct failure codes that a tenant's jobs may have when it is short of memory.
const leastCodes = 32

// noteFailure records a failed attempt after the earlier ones. The row must be writable.
//
// Nobody can refuse a failure. So if the tenant has no room, the history is cut to what the job was charged from the start.
func (e *dueJob) noteFailure(earlier []Attempt, a Attempt) {
	next, t, l := e.copyExtra(), e.flow().tenant, e.flow().lane
	next.attempts = slices.Concat(earlier[max(0, len(earlier)+1-keptAttempts):], []Attempt{a})
	code := t.newCodeBytes(a.FailureCode)
	switch {
	case !l.pool.featureLevel.has(packJobs):
		next.attempts = e.legacyKeptHistory(next.attempts)
	case !l.pool.memory.hasRoom(t.id, l, jobTable, historyBytes(next.attempts)-historyBytes(e.history())+code):
		next.attempts = next.attempts[max(0, len(next.attempts)-leastAttempts):]
		for i := range next.attempts {
			next.attempts[i].WorkerID = ""
		}
		if code > 0 && t.failureCodes >= leastCodes && !strings.HasPrefix(a.FailureCode, ReservedFailurePrefix) {
			next.attempts[len(next.attempts)-1].FailureCode = ""
		}
	}
	e.setExtra(&next)
}

// tenantCode is a failure code that some of a tenant's jobs have. An outage gives millions of them the same few.
type tenantCode struct {
	tenant *tenant
	code   string
}

// newCodeBytes returns the size of a failure code that none of the tenant's jobs has, and otherwise 0.
func (t *tenant) newCodeBytes(code string) int64 {
	if code == "" || t.pool.store.codes.Find(tenantCode{t, code}) != 0 {
		return 0
	}
	return codeBytes + textBytes(code)
}

// holdCodes adds n, which is 1 or -1, to the users of the failure codes in the job's history.
func (e *dueJob) holdCodes(n int64) {
	t := e.flow().tenant
	for _, a := range e.history() {
		if a.FailureCode == "" {
			continue
		}
		codes, code, changed := &t.pool.store.codes, tenantCode{t, a.FailureCode}, false
		if n > 0 {
			_, changed = codes.Hold(code)
		} else {
			changed = codes.Release(codes.Find(code))
		}
		if changed {
			t.failureCodes += n
			t.chargeJobs(n*(codeBytes+textBytes(a.FailureCode)), 0)
		}
	}
}

// history returns the latest failed attempts. The caller must not modify them.
func (e *dueJob) history() []Attempt {
	if e.extra == nil {
		return nil
	}
	return e.extra.attempts
}
