package reference

import "github.com/admitd/admit/admission"

func namesNextRun(op *admission.Release) bool { return op.NextRunAt != 0 || op.NextRunIn != 0 }

// finishes reports whether a release says that nothing is left to do.
func finishes(op *admission.Release) bool {
	return op.Outcome == admission.OutcomeDone && !namesNextRun(op)
}

// runNext queues an entry for the time that its release names, and reports whether it did.
func (n *naive) runNext(e *naiveEntry, op *admission.Release) bool {
	snoozed, by := op.Outcome != admission.OutcomeDone, op.Outcome
	if !namesNextRun(op) || !snoozed && e.letter {
		return false
	}
	at := max(op.NextRunAt, n.w.Add(op.NextRunIn))
	e.extended = e.deadline()
	if snoozed {
		e.cameDue, by = e.dueAt(), admission.OutcomeSnoozed
		e.attempts--
	} else {
		if e.recurs() {
			n.recur(e, !op.Miss, n.w) // which counts a miss
			e.left = 0
		} else {
			n.seq++
			e.seq, e.attempts, e.unstarted, e.history = n.seq, 0, 0, nil
		}
		e.cameDue, e.extended, e.redriven = 0, at.Add(e.spec.DeadlineIn), e.redriven && e.spec.DeadlineIn == 0
		if op.NextRunAt > admission.NextRunNow && op.NextRunAt < n.w {
			e.cameDue = op.NextRunAt
		} else if e.redriven {
			e.cameDue = at
		}
	}
	e.claim, e.namedBy, e.due, e.first, e.waits = nil, by, at, at, false
	if e.hurried && at > n.w {
		n.makeDue(e)
	}
	return true
}

// sleeps reports whether a queued entry waits for nothing but the time that a release named.
func (e *naiveEntry) sleeps() bool { return e.namedBy != 0 && e.due == e.first && e.throttled == 0 }

// wake gives an entry the place in line of a time, if that is earlier.
func (e *naiveEntry) wake(at admission.Wall) {
	if e.namedBy != 0 && at < e.first {
		e.cameDue = min(e.cameDue, at)
	}
	e.first = min(e.first, at)
}
