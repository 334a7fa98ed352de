package admission

// This file gives a recurring job the fields of a new Schedule, and keeps its next run. A replacement would start again
// from the first due time, and so repeat the occurrences that have run.

// keepsRunFor reports whether the job recurs, and the spec has the same timing: its first due time and its interval.
func (e *dueJob) keepsRunFor(spec *JobSpec) bool {
	return e.recur != nil && e.state != jobDead && e.flow().lane.pool.featureLevel.has(keepNamedTimes) &&
		e.sameInterval(spec) && e.relative == spec.Relative && e.given == spec.given()
}

// takeChange removes a claimed job's rerun and returns it, if that only changes its fields. The claim then ends as if there
// were none, and changeFields follows.
func (x *dueIndex) takeChange(e *dueJob) (*dueJob, *rerun) {
	r := e.pendingRerun()
	if r == nil || !e.keepsRunFor(&r.spec) {
		return e, nil
	}
	e = x.writeJob(e)
	e.dropRerun()
	return e, r
}

// changeFields replaces a queued recurring job by one with the rerun's fields, and with its own times and attempts.
func (s *State) changeFields(old *dueJob, r *rerun) {
	was, extra, recur := *old, old.copyExtra(), *old.recur
	extra.terms, recur.latest = r.spec.terms(), r.spec.CatchUpLatest && recur.every > 0
	if recur.latest && recur.behind > 1 { // its next claim skips the rest of the catch-up
		recur.behind, recur.resume = 0, 0
	}
	switch had := old.terms(); {
	case old.named() != 0 && had.deadlineIn > 0:
		extra.terms.startDeadline(had.deadlineAt.Add(-had.deadlineIn))
	case old.named() == namedByDone:
		extra.terms.startDeadline(old.first)
	case old.named() == namedBySnooze:
		extra.terms.startDeadline(old.firstDue())
	}
	e := s.queueRerun(old, r, was.first, s.replace(old, &r.spec))
	s.due.dequeue(e)
	e = s.due.writeJob(e)
	e.recur, e.attempts, e.unstarted = &recur, was.attempts, was.unstarted
	e.throttles, e.throttled, e.throttledEarlier = was.throttles, was.throttled, was.throttledEarlier
	e.setExtra(extra.orPlain())
	e.adoptPolicy()
	s.due.queueAgain(e, was.due)
}

// applyChange calls changeFields once the job's claim has ended, unless r is nil.
func (s *State) applyChange(t *tenant, r *rerun) {
	if r != nil {
		s.changeFields(s.due.jobToWrite(t, r.spec.Key, 0), r)
	}
}
