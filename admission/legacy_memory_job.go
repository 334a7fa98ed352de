package admission

import "slices"

// This file has what jobs are charged without the packJobs rule, when each was a row.
const (
	jobRowBytes = 320
	// retryBytes is charged from the start, for the history that a job keeps even when memory is short.
	retryBytes   = 304
	attemptBytes = 48
	termsBytes   = 128
	recurBytes   = 48
)

func (spec *JobSpec) legacyBytes() int64 {
	return legacyJobBytes(spec.Key, spec.Category, spec.Route, spec.Group, spec.terms(), spec.recurs()) + retryBytes
}

func legacyJobBytes(key, category, route, group string, t terms, recurs bool) int64 {
	bytes := jobRowBytes + textBytes(key, category, route, group)
	if t != (terms{}) {
		bytes += termsBytes + textBytes(t.lock, string(t.keys), string(t.costs))
	}
	if t.ordered {
		bytes += orderBytes
	}
	if recurs {
		bytes += recurBytes
	}
	return bytes
}

func (e *dueJob) legacyBytes() int64 {
	bytes := legacyJobBytes(e.key, e.category, e.queue.route.name, e.queue.group, e.terms(), e.recur != nil) + legacyHistoryBytes(e.history())
	if r := e.pendingRerun(); r != nil {
		bytes += rerunBytes + r.spec.legacyBytes()
	}
	return bytes
}

func legacyHistoryBytes(attempts []Attempt) int64 {
	bytes := int64(extraBytes)
	for _, a := range attempts {
		bytes += attemptBytes + textBytes(a.WorkerID, a.FailureCode)
	}
	return max(bytes, retryBytes)
}

// legacyKeptHistory returns the attempts that the job keeps. Without room for all, they are the last few, with as many worker IDs
// as fit retryBytes.
func (e *dueJob) legacyKeptHistory(attempts []Attempt) []Attempt {
	if f := e.flow(); f.tenant.pool.memory.hasRoom(f.tenant.id, f.lane, jobTable, legacyHistoryBytes(attempts)-legacyHistoryBytes(e.history())) {
		return attempts
	}
	attempts = slices.Clone(attempts[max(0, len(attempts)-leastAttempts):])
	for i := range attempts {
		if legacyHistoryBytes(attempts) > retryBytes {
			attempts[i].WorkerID = ""
		}
	}
	return attempts
}
