package admission

import (
	"cmp"
	"fmt"
	"strconv"
)

// This file applies Schedule and Unschedule, which add, replace and remove jobs.

// reruns reports whether a spec that equals a running or dead job starts another run.
func (c *counters) reruns(spec *JobSpec) bool {
	return spec.Rerun || (c.featureLevel.has(rerunByDefault) && !spec.NoRerun && !spec.Dedupe && !spec.recurs())
}

func (spec *JobSpec) recurs() bool { return spec.Every > 0 || spec.Cadence != "" }

// schedule upserts jobs. Each has its own result, but a refused ordered job can fail its successors; see
// scheduleInOrder.
func (s *State) schedule(op *Schedule) *ScheduleResult {
	p := s.pools.open(op.Pool)
	if p == nil {
		return &ScheduleResult{Err: s.moves.notServed(op.Pool)}
	}
	if op.RequestID != "" {
		return s.scheduleOnce(p, op)
	}
	res := &ScheduleResult{Jobs: make([]ScheduledJob, len(op.Jobs))}
	refused := refusedOrders{}
	for i := range op.Jobs {
		res.Jobs[i] = s.scheduleInOrder(p, &op.Jobs[i], refused)
	}
	return res
}

func (s *State) scheduleOne(p *pool, spec *JobSpec) ScheduledJob {
	if err := p.beingDeleted(spec.Tenant); err != nil { // also a repeat: the job that it names is about to go
		return ScheduledJob{Status: ScheduleError, Err: err}
	}
	t := p.tenant(spec.Tenant)
	old := s.due.jobToWrite(t, spec.Key, 0)
	if old != nil && old.willRecur() && !spec.recurs() && s.featureLevel.has(keepRecurrence) {
		return ScheduledJob{Status: ScheduleError, Err: endsRecurrence(spec.Key)}
	}
	running := old != nil && old.state == jobClaimed
	if running && old.pendingRerun() != nil && !spec.Dedupe && s.featureLevel.has(rerunByDefault) {
		if res, kept := s.keepPending(old, spec); kept {
			return res
		}
	} else if old != nil && old.sameAs(spec) {
		if res, kept := s.keepEqual(old, spec); kept {
			return res
		}
	}
	if spec.Dedupe && (running || p.seen.HasReceipt(spec.Tenant, spec.Key, s.t)) {
		return ScheduledJob{Status: ScheduleDuplicate}
	}
	lane, err := t.laneFor(spec.Category)
	if err != nil {
		return ScheduledJob{Status: ScheduleError, Err: err}
	}
	recur, err := t.recurrenceFor(spec)
	if err != nil {
		return ScheduledJob{Status: ScheduleError, Err: err}
	}
	f := t.flowOn(lane.trackFor(new(spec.terms().usage(spec.Category))))
	refused, ok := f.checkTerms(spec, s.t)
	// Shedding an oversized ordered job would let its successors run without it. So it is accepted, and
	// becomes a dead letter that blocks them.
	oversized := !ok && refused.Reason == NeverGrantable && spec.Ordered && p.stopAtDeadLetter
	if !ok && !oversized {
		return refused
	}
	if err := s.jobMemoryError(f, spec, old); err != nil {
		s.memory.refused++
		return ScheduledJob{Status: ScheduleShed, Reason: QueueFull, Err: err}
	}
	switch keepsRun := old != nil && old.keepsRunFor(spec); {
	case running && keepsRun:
		s.setPendingRerun(old, spec)
		return ScheduledJob{Status: ScheduleReplaced, dead: oversized || (spec.DeadlineAt != 0 && spec.DeadlineAt <= s.w)}
	case running && (spec.Rerun || s.featureLevel.has(rerunByDefault)):
		s.setPendingRerun(old, spec)
		return ScheduledJob{Status: ScheduleRerun, dead: oversized || s.tooLate(spec)}
	case spec.Dedupe && (old == nil || !old.dedupe) && t.jobDedupeKeysFull(lane):
		return ScheduledJob{Status: ScheduleShed, Reason: Cardinality}
	case keepsRun:
		s.changeFields(old, &rerun{spec: *spec})
		return ScheduledJob{Status: ScheduleReplaced, dead: oversized || (spec.DeadlineAt != 0 && spec.DeadlineAt <= s.w)}
	}
	status, seq := Scheduled, uint64(0)
	if old != nil {
		status, seq = ScheduleReplaced, s.replace(old, spec)
	} else if why := s.jobRefusal(t, lane); why != ReasonNone {
		return ScheduledJob{Status: ScheduleShed, Reason: why}
	}
	s.queueJob(f, spec, spec.due(s.w), recur, seq)
	return ScheduledJob{Status: status, dead: oversized || s.tooLate(spec)}
}

// willRecur reports whether the job recurs, or will once its pending rerun has replaced it.
func (e *dueJob) willRecur() bool {
	if r := e.pendingRerun(); r != nil {
		return r.spec.recurs()
	}
	return e.recur != nil
}

func endsRecurrence(key string) *Error {
	return &Error{Reason: InvalidField, Field: "key", Message: fmt.Sprintf("job %q recurs, and a one-time job would end that; "+
		"use RunNow (admitctl jobs run) for an extra run, or cancel the job first", key)}
}

// keepEqual handles a spec that is identical to an existing job's. If the existing job is kept, it returns
// the result and true. Otherwise the spec must be scheduled like any other.
func (s *State) keepEqual(old *dueJob, spec *JobSpec) (_ ScheduledJob, kept bool) {
	unchanged := ScheduledJob{Status: ScheduleUnchanged}
	switch {
	case s.reruns(spec) && old.state != jobQueued:
		return unchanged, false
	case old.state == jobClaimed || !s.featureLevel.has(scheduleMeansRun):
		return unchanged, true
	case old.state == jobDead: // a job that failed stays dead, or producers that repeat it would retry it for ever
		unchanged.dead = true
		return unchanged, !old.diedQueued() || s.tooLate(spec)
	case s.due.overdue(old), s.due.oversized(old):
		return unchanged, false
	case s.reruns(spec) && s.due.wakeFor(old, spec):
		s.due.extendDeadline(s.due.job(old.flow().tenant, old.key), spec.deadline(s.w))
		return ScheduledJob{Status: ScheduleReplaced, dead: s.tooLate(spec)}, true
	case s.reruns(spec) && spec.DeadlineIn > 0 && spec.deadline(s.w) <= old.due && s.featureLevel.has(rerunByDefault):
		return unchanged, false // its retry would come too late for this call
	case s.reruns(spec) && spec.DeadlineIn > 0 && s.due.extendDeadline(old, spec.deadline(s.w)):
		return ScheduledJob{Status: ScheduleReplaced}, true
	}
	unchanged.dead = old.deadline() != 0 && old.deadline() <= old.due
	return unchanged, true
}

// keepPending is keepEqual for a running job that has a pending rerun. Any spec replaces that rerun, except one
// that repeats the running job with NoRerun, and a recurring one that repeats the rerun or goes back to the running job's fields.
func (s *State) keepPending(old *dueJob, spec *JobSpec) (_ ScheduledJob, kept bool) {
	switch {
	case !spec.recurs():
		return ScheduledJob{Status: ScheduleUnchanged}, spec.NoRerun && old.sameAs(spec)
	case old.sameAs(spec):
		s.due.writeJob(old).dropRerun()
		return ScheduledJob{Status: ScheduleReplaced}, true
	}
	return ScheduledJob{Status: ScheduleUnchanged}, old.pendingRerun().spec == *spec
}

// queueJob adds a new job to the index and to its queue. seq is its order of arrival, or 0 to go last.
func (s *State) queueJob(f *flow, spec *JobSpec, due Wall, recur *recurrence, seq uint64) *dueJob {
	if s.featureLevel.has(jobsSkipTenantRate) {
		s.registerUncounted(f.tenant)
	}
	s.registerFlow(f)
	s.setIdle(f.tenant, 0, false)
	if seq == 0 {
		s.seq++
		seq = s.seq
	}
	e := s.due.newJob(f, spec, due, seq)
	e.recur = recur
	e.adoptPolicy()
	s.due.insertJob(e)
	s.due.enqueue(e)
	return e
}

// newJob builds a job from a spec.
func (x *dueIndex) newJob(f *flow, spec *JobSpec, due Wall, seq uint64) *dueJob {
	p := f.tenant.pool
	attempts := cmp.Or(spec.MaxAttempts, p.retry.MaxAttempts, legacyAttempts)
	return &dueJob{
		version: x.version, state: jobQueued,
		relative: spec.Relative, given: spec.given(), givenAttempts: int16(spec.MaxAttempts),
		maxAttempts: attempts, retry: p.retry, dedupe: spec.Dedupe, extra: extraOf(spec.terms()),
		queue: x.queueOf(queueName{flow: f, route: spec.Route, group: spec.Group, keys: x.queueKeys(f.tenant, spec.Key, spec.terms(), spec.Category, seq)}),
		key:   spec.Key, category: spec.Category,
		due: due, first: due, seq: seq,
	}
}

// due returns the due time of a spec that is scheduled now.
func (spec *JobSpec) due(now Wall) Wall {
	if spec.Relative {
		return now.Add(spec.DueIn)
	}
	return spec.DueAt
}

// given returns the due time or the delay as the caller sent it.
func (spec *JobSpec) given() int64 {
	if spec.Relative {
		return int64(spec.DueIn)
	}
	return int64(spec.DueAt)
}

// sameAs reports whether the job was last scheduled with this spec.
func (e *dueJob) sameAs(spec *JobSpec) bool {
	return e.category == spec.Category && e.queue.route.name == spec.Route && e.queue.group == spec.Group && e.dedupe == spec.Dedupe &&
		e.sameRecurrence(spec) && e.relative == spec.Relative && e.given == spec.given() && int32(e.givenAttempts) == spec.MaxAttempts &&
		e.terms().asScheduled() == spec.terms()
}

// recurrenceFor returns the spec's recurrence, or nil if it does not recur.
func (t *tenant) recurrenceFor(spec *JobSpec) (*recurrence, *Error) {
	switch {
	case spec.Every > 0:
		return &recurrence{every: spec.Every, latest: spec.CatchUpLatest}, nil
	case spec.Cadence == "":
		return nil, nil
	}
	if c := t.pool.cadences[spec.Cadence]; c != nil {
		return &recurrence{cadence: c}, nil
	}
	return nil, unknownCadence(t.pool.name, spec.Cadence)
}

func (e *dueJob) sameRecurrence(spec *JobSpec) bool {
	return e.sameInterval(spec) && (spec.Every == 0 || e.recur.latest == spec.CatchUpLatest)
}

func (e *dueJob) sameInterval(spec *JobSpec) bool {
	switch {
	case e.recur == nil:
		return spec.Every == 0 && spec.Cadence == ""
	case e.recur.cadence != nil:
		return e.recur.cadence.Name == spec.Cadence
	}
	return e.recur.every == spec.Every
}

// jobRefusal returns why the tenant cannot add a job to the lane, or ReasonNone.
func (s *State) jobRefusal(t *tenant, l *lane) Reason {
	p := t.pool
	switch {
	case l.fullFor(t.jobs, p.jobs, p.limits.Entries, &p.mostJobs) || t.jobs >= l.allowance(p.limits.EntriesPerTenant):
		return QueueFull
	case !t.mayRegister(l, s.t) && (t.crowdedOut(0, l) || !s.featureLevel.has(jobsSkipTenantRate)):
		return Cardinality
	}
	return ReasonNone
}

// withdraw removes a job in any state. A claim on it stays live, marked as cancelled.
func (s *State) withdraw(e *dueJob) (wasClaimed bool) {
	wasClaimed = e.state == jobClaimed
	s.stopJob(e)
	s.removeJob(e)
	return wasClaimed
}

// stopJob takes a job out of its queue, or cancels its claim.
func (s *State) stopJob(e *dueJob) {
	switch e.state {
	case jobQueued:
		s.due.dequeue(e)
	case jobClaimed:
		s.cancelClaim(e)
	}
}

// unschedule removes a job in any state, and its failed occurrences. It refuses a dead letter that blocks ordered jobs;
// see checkUnschedule.
func (s *State) unschedule(op Unschedule) *UnscheduleResult {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return &UnscheduleResult{Err: s.moves.notServed(op.Pool)}
	}
	if err := s.due.checkUnschedule(p.tenant(op.Tenant), op.Key); err != nil {
		return &UnscheduleResult{Err: err}
	}
	res, found := &UnscheduleResult{}, false
	for _, e := range s.due.occurrences(p.tenant(op.Tenant), op.Key) {
		if e.occurrence == 0 || e.state != jobDead || s.featureLevel.has(cancelIsFinal) {
			found = true
			s.recordCancelled(e)
			res.WasClaimed = s.withdraw(e) || res.WasClaimed
		}
	}
	switch {
	case found:
	case s.featureLevel.has(recordDelays):
		res.Err = s.jobGone(s.w, op.Pool, op.Tenant, op.Key)
	default:
		res.Err = jobNotFound(op.Pool, op.Tenant, op.Key)
	}
	return res
}

// Split divides a request into consecutive parts that can be logged separately. end
// returns the end of the part that starts at from. A retry may be split differently.
func (op *Schedule) Split(end func(jobs []JobSpec, from int) int) []*Schedule {
	var parts []*Schedule
	digest := op.digest()
	for from := 0; from < len(op.Jobs); {
		to := end(op.Jobs, from)
		part := &Schedule{Pool: op.Pool, Jobs: op.Jobs[from:to]}
		if op.RequestID != "" {
			part.RequestID, part.Offset, part.Digest = op.RequestID, op.Offset+uint16(from), digest
		}
		parts, from = append(parts, part), to
	}
	return parts
}

// digest identifies the jobs of the whole request. It is 0 without a request ID.
func (op *Schedule) digest() uint64 {
	if op.RequestID == "" || op.Digest != 0 {
		return op.Digest
	}
	var sum uint64
	for i := range op.Jobs {
		e := &op.Jobs[i]
		sum = digestOf(
			strconv.FormatUint(sum, 16), e.Tenant, e.Key, e.Category, e.Route, e.Group,
			strconv.FormatBool(e.Relative), strconv.FormatInt(e.given(), 10), strconv.Itoa(int(e.MaxAttempts)),
			e.Every.String(), e.Cadence, strconv.FormatBool(e.Dedupe), strconv.FormatBool(e.Rerun),
		)
		if e.Cost != 0 || e.Costs != "" || e.DeadlineAt != 0 || e.DeadlineIn != 0 { // stored digests of other requests must stay valid
			sum = digestOf(
				strconv.FormatUint(sum, 16), strconv.FormatInt(e.Cost, 10), string(e.Costs),
				strconv.FormatInt(int64(e.DeadlineAt), 10), e.DeadlineIn.String(),
			)
		}
		if e.LockKey != "" || e.Ordered || e.Keys != "" || e.MaxHold != 0 || e.CatchUpLatest {
			sum = digestOf(
				strconv.FormatUint(sum, 16), e.LockKey, string(e.Keys), e.MaxHold.String(),
				strconv.FormatBool(e.Ordered), strconv.FormatBool(e.CatchUpLatest),
			)
		}
	}
	return max(sum, 1)
}

// scheduleOnce applies the jobs that no earlier call with this request ID had accepted, and replays the
// status of the others.
func (s *State) scheduleOnce(p *pool, op *Schedule) *ScheduleResult {
	digest, before := op.digest(), ""
	if r, ok := p.seen.Schedules.Get("", op.RequestID, s.t); ok {
		if r.Digest != digest {
			return &ScheduleResult{Err: requestMismatch()}
		}
		before = r.Result
	}
	statuses := make([]byte, max(len(before), int(op.Offset)+len(op.Jobs)))
	copy(statuses, before)
	part, accepted, refused := statuses[op.Offset:], false, refusedOrders{}
	res := &ScheduleResult{Jobs: make([]ScheduledJob, len(op.Jobs))}
	for i := range op.Jobs {
		if part[i] != 0 {
			res.Jobs[i] = ScheduledJob{Status: ScheduleStatus(part[i]), Replayed: true}
			continue
		}
		res.Jobs[i] = s.scheduleInOrder(p, &op.Jobs[i], refused)
		if r := res.Jobs[i]; r.Status != ScheduleShed && r.Status != ScheduleError && !r.dead { // a replay could not report r.dead
			part[i], accepted = byte(r.Status), true
		}
	}
	if accepted {
		s.noteSchedule(p, op, digest, statuses)
	}
	return res
}
