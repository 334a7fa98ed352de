package admission

import (
	"cmp"
	"math"
	"time"
)

// This file lets a release name its job's next run, in one of two forms.
//
//	                 OutcomeSnoozed          OutcomeDone
//	attempts         as before the claim     start afresh
//	occurrence       the same                a new one, and the grid restarts
//	place in order   kept                    last
//	deadline_in      the same deadline       counts from the new run
//
// Both move the job's queue position (dueJob.first) to that time, so the wait is not counted as backlog. A snooze keeps the
// time of its occurrence in jobExtra.firstDue, and so does a new run whose named time is past. OutcomeNotStarted with a
// next run is a snooze that refunds its buckets.

// namedBy is the kind of release that set a job's queue position, or 0.
type namedBy uint8

const (
	namedBySnooze namedBy = iota + 1
	namedByDone
)

// nextRun is when a release asks for its job to run next. The zero value names no time.
type nextRun struct {
	at Wall
	// seconds is the delay that at was computed from, rounded up, or fixedTime. A repair of the clock needs it.
	seconds int32
	// past is the time that was asked for, if that is before at.
	past Wall
}

// fixedTime marks a time that the caller gave, which is right even if the cluster's clock was wrong. A recurring job's is
// stored as a delay, because its handler may have computed it from a due time that the wrong clock chose.
const fixedTime = -1

// runIn returns the next run after a delay.
func runIn(now Wall, d time.Duration) nextRun {
	return nextRun{at: now.Add(d), seconds: int32((d + time.Second - 1) / time.Second)}
}

// runAt returns the next run at a time. A time in the past gains no place in the queue.
func runAt(now, at Wall) nextRun {
	switch {
	case at > now:
		return nextRun{at: at, seconds: fixedTime}
	case at > NextRunNow && at < now:
		return nextRun{at: now, past: at}
	}
	return runIn(now, 0)
}

// NextRunNow is a Release.NextRunAt that means at once, since a NextRunIn of 0 names no run.
const NextRunNow Wall = 1

func (op *Release) namesNextRun() bool {
	return op.Outcome == OutcomeSnoozed || op.NextRunAt != 0 || op.NextRunIn != 0
}

func (op *Release) nextRun(now Wall) nextRun {
	switch {
	case !op.namesNextRun():
		return nextRun{}
	case op.NextRunAt != 0:
		return runAt(now, op.NextRunAt)
	}
	return runIn(now, op.NextRunIn)
}

// snooze queues the current run again, and refunds its attempt. The row must be writable.
func (x *dueIndex) snooze(e *dueJob, next nextRun) {
	extra := e.pinnedExtra()
	extra.firstDue, extra.sentBack = e.firstDue(), false
	e.attempts--
	x.queueNamed(e, extra, namedBySnooze, next)
}

// runAgain queues a new run of a job that is done. The row must be writable.
func (x *dueIndex) runAgain(e *dueJob, hit bool, next nextRun) {
	was := e.pinnedExtra()
	extra := jobExtra{terms: was.terms}
	if x.featureLevel.has(keepNamedTimes) {
		extra.firstDue = next.past
		extra.terms.startDeadline(next.at)
	}
	if was.redriven && (was.terms.deadlineIn == 0 || !x.featureLevel.has(keepNamedTimes)) { // a deadline_at stays removed
		extra.redriven, extra.firstDue = true, cmp.Or(extra.firstDue, next.at)
	}
	if e.recur != nil {
		r, _ := e.recur.following(e.firstDue(), hit, x.w)
		r.behind, r.resume, r.repeated = 0, 0, true
		e.recur = &r
	}
	x.leaveOrder(e)
	x.seq++
	e.seq, e.attempts, e.unstarted, e.throttledEarlier = x.seq, 0, 0, 0
	e.joinOrder()
	x.queueNamed(e, extra, namedByDone, next)
}

// pinnedExtra returns a copy of the job's extra fields in which a deadline_in is a fixed time, because the due time
// that it counts from is about to change.
func (e *dueJob) pinnedExtra() jobExtra {
	extra := e.copyExtra()
	if extra.terms.deadlineIn > 0 {
		extra.terms.deadlineAt = e.deadline()
	}
	return extra
}

func (x *dueIndex) queueNamed(e *dueJob, extra jobExtra, by namedBy, next nextRun) {
	if delay := next.at.Sub(x.w); e.recur != nil && delay < math.MaxInt32*time.Second {
		next = runIn(x.w, delay)
	}
	extra.named, extra.delay = by, next.seconds
	e.setExtra(&extra)
	e.first = next.at
	x.queueAgain(e, next.at)
}

// named returns the kind of release that set the position of the job's current run.
func (e *dueJob) named() namedBy {
	if e.extra == nil {
		return 0
	}
	return e.extra.named
}

// namedInThePast reports whether the job's run counts as due from before the DONE that named it.
func (e *dueJob) namedInThePast() bool { return e.named() == namedByDone && e.extra.firstDue != 0 }

// asleep reports whether a queued job has neither failed nor been throttled since a release named its time.
func (e *dueJob) asleep() bool {
	return e.named() != 0 && e.due == e.first && e.throttled == 0 && !e.extra.sentBack
}

// wake brings a named time forward, for a Schedule or a RunNow. The job must be writable and in no queue.
func (e *dueJob) wake(next nextRun) {
	if e.named() == 0 || next.at >= e.first {
		return
	}
	extra := *e.extra
	extra.delay, extra.firstDue = next.seconds, min(extra.firstDue, next.at)
	e.first, e.extra = next.at, &extra
}

// wakeFor has a job that sleeps beyond the due time of an equal Schedule run at that time instead, and reports whether it
// moved. Unlike a replacement, the job keeps its attempts and its place in an order.
func (x *dueIndex) wakeFor(e *dueJob, spec *JobSpec) bool {
	next := runAt(x.w, spec.DueAt)
	if spec.Relative {
		next = runIn(x.w, spec.DueIn)
	}
	if !e.asleep() || next.at >= e.first {
		return false
	}
	x.dequeue(e)
	e = x.writeJob(e)
	e.wake(next)
	x.queueAgain(e, next.at)
	return true
}

// hurry records a RunNow for a claimed job, so that a next run that its release names does not postpone it.
func (x *dueIndex) hurry(e *dueJob) {
	extra := e.copyExtra()
	extra.hurried = true
	x.writeJob(e).extra = &extra
}

// canHurry reports whether a RunNow must be recorded for the job.
func (x *dueIndex) canHurry(e *dueJob) bool {
	return e.state == jobClaimed && x.featureLevel.has(nameNextRun)
}

// endHurry clears the record of a RunNow when the claim ends, and reports whether there was one. The row must be writable.
func (e *dueJob) endHurry() bool {
	if e.extra == nil || !e.extra.hurried {
		return false
	}
	extra := *e.extra
	extra.hurried = false
	e.extra = extra.orPlain()
	return true
}
