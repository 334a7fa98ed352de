package admission

import "slices"

// Attempt is an attempt at an entry that failed.
type Attempt struct {
	// Number counts from 1.
	Number int32
	// Outcome is OutcomeFailed, OutcomeDead, OutcomeExpired or OutcomeDeadlineExceeded.
	Outcome Outcome
	EndedAt Wall
	// WorkerID is who held the claim, as the worker called itself.
	WorkerID string
}

// keptAttempts is how many failed attempts of an entry are remembered.
const keptAttempts = 8

// entryExtra is what failed attempts left of an entry: most entries have none. It is
// never changed, only replaced, so that rows may share it.
type entryExtra struct {
	// attempts are the latest ones, in their order. They outlive a redrive, not an
	// occurrence.
	attempts []Attempt
	// diedAt and deadSince are when it died, by either clock, while it is dead.
	diedAt    Wall
	deadSince Instant
	// redriven says that its place in line is that of its redrive; firstDue is
	// then when it first came due.
	redriven bool
	firstDue Wall
	// rerun is as rare as a failure, and is kept here so that dueEntry stays small.
	rerun *rerun
	// terms are here for the same reason.
	terms terms
}

// noteFailure remembers an attempt that failed. The row must be writable.
func (e *dueEntry) noteFailure(a Attempt) {
	next := entryExtra{}
	if e.extra != nil {
		next = *e.extra
	}
	kept := next.attempts[max(0, len(next.attempts)+1-keptAttempts):]
	next.attempts = slices.Concat(kept, []Attempt{a})
	e.extra = &next
}

// history returns the latest failed attempts. It must not be changed.
func (e *dueEntry) history() []Attempt {
	if e.extra == nil {
		return nil
	}
	return e.extra.attempts
}

// firstDue returns when the entry, or this occurrence of it, first came due.
func (e *dueEntry) firstDue() Wall {
	if e.extra != nil && e.extra.redriven {
		return e.extra.firstDue
	}
	return e.first
}
