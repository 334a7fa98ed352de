package admission

// This file keeps a Schedule of a running job until its claim ends.

// rerun is a Schedule that takes effect when the job's current claim ends.
type rerun struct {
	spec JobSpec
	due  Wall
	// cadence is the spec's cadence at the time of the call, or nil. The policy may lose it before the claim ends.
	cadence *CadencePolicy
	// seq is its place in the running job's order, or 0 if it is not in that order.
	seq uint64
}

// pendingRerun returns the job's rerun, or nil. Only a claimed job has one.
func (e *dueJob) pendingRerun() *rerun {
	if e.extra == nil {
		return nil
	}
	return e.extra.rerun
}

// withRerun returns the job's extra fields with another rerun.
func (e *dueJob) withRerun(r rerun) *jobExtra {
	next := e.copyExtra()
	next.rerun = &r
	return &next
}

// dropRerun removes the job's rerun. The row must be writable.
func (e *dueJob) dropRerun() {
	next := *e.extra
	next.rerun = nil
	e.setExtra(next.orPlain())
}

// setPendingRerun makes spec the rerun of a running job. An ordered one takes its place in the order now, and later calls
// keep that place.
func (s *State) setPendingRerun(running *dueJob, spec *JobSpec) {
	r := rerun{spec: *spec, due: spec.due(s.w), cadence: running.flow().lane.pool.cadences[spec.Cadence]}
	switch earlier := running.pendingRerun(); {
	case !running.inOrderOf(spec) || !s.featureLevel.has(rerunByDefault):
	case earlier != nil && earlier.seq != 0:
		r.seq = earlier.seq
	default:
		s.due.seq++
		r.seq = s.due.seq
	}
	s.due.writeJob(running).setExtra(running.withRerun(r))
}

// inOrderOf reports whether the job and the spec are ordered by the same lock key.
func (e *dueJob) inOrderOf(spec *JobSpec) bool {
	return e.terms().ordered && spec.Ordered && e.terms().lock == spec.LockKey
}

// startRerun replaces a job whose claim has ended with its rerun. failed is the attempt, if it failed.
func (s *State) startRerun(old *dueJob, r *rerun, done bool, failed *Attempt) {
	due := r.due
	if old.due > s.w { // THROTTLED delayed the job
		due = max(due, old.due)
	}
	first := due
	if r.spec.DeadlineIn > 0 && s.featureLevel.has(retriesFitJob) { // the delay must not move its deadline
		first = r.due
	}
	var e *dueJob
	switch {
	case !done && old.inOrderOf(&r.spec) && s.featureLevel.has(rerunKeepsOrder):
		s.dropJob(old) // the rerun is also its retry, so it keeps its place in the order
		e = s.queueRerun(old, r, first, old.seq)
	case r.seq != 0:
		s.dropJob(old)
		e = s.queueRerun(old, r, first, r.seq)
		s.due.leaveOrder(old) // only now, because the rerun may be next
	default:
		s.removeJob(old)
		e = s.queueRerun(old, r, first, 0)
	}
	if throttles := old.totalThrottles(); !done && throttles > 0 { // the rerun is also its retry
		s.due.unlink(e)
		e = s.due.writeJob(e)
		e.throttledEarlier = throttles
		s.due.link(e)
	}
	if due > first {
		s.due.dequeue(e)
		e = s.due.writeJob(e)
		s.due.queueAgain(e, due)
	}
	if failed != nil && s.featureLevel.has(rerunByDefault) {
		s.due.inheritFailures(e, old.history(), *failed)
	}
}

// queueRerun queues the rerun of a job that has been removed. The rerun was already accepted, so it stays in the old lane
// if the policy would now reject it.
func (s *State) queueRerun(old *dueJob, r *rerun, due Wall, seq uint64) *dueJob {
	f := old.flow()
	if lane, err := f.tenant.laneFor(r.spec.Category); err == nil {
		f = f.tenant.flowOn(lane.trackFor(new(r.spec.terms().usage(r.spec.Category))))
	}
	recur, err := f.tenant.recurrenceFor(&r.spec)
	if err != nil {
		recur = &recurrence{cadence: r.cadence}
	}
	return s.queueJob(f, &r.spec, due, recur, seq)
}

// inheritFailures gives a new rerun the history of the runs that failed before it, and a backoff from the second failure in a
// row. Without that, a handler that schedules its own key and then fails would run in a hot loop.
func (x *dueIndex) inheritFailures(e *dueJob, earlier []Attempt, last Attempt) {
	x.dequeue(e)
	e = x.writeJob(e)
	e.noteFailure(earlier, last)
	if n := int32(len(earlier)); n > 0 {
		e.due = max(e.due, last.EndedAt.Add(e.beforeDeadline(last.EndedAt, e.backoff(n))))
	}
	x.enqueue(e)
}
