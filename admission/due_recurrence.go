package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/policy"
)

// This file computes when a recurring job is due next.

// recur queues the next occurrence of a recurring job whose current occurrence ended at that time.
func (x *dueIndex) recur(e *dueJob, hit bool, at Wall) {
	next, due := e.recur.following(e.firstDue(), hit, at)
	next.repeated = x.featureLevel.has(surviveClockJumps)
	e.recur = &next
	x.seq++
	e.seq = x.seq
	e.attempts, e.unstarted, e.throttled, e.throttledEarlier = 0, 0, 0, 0
	e.setExtra(extraOf(e.terms()))
	e.first = due
	x.queueAgain(e, due)
}

// overtaken reports whether an occurrence gives up its default attempts, because the next one would be due by the time of its
// retry. It has a few attempts in any case, or a short interval or a catch-up would leave it only one.
func (e *dueJob) overtaken(retry Wall) bool {
	l := e.flow().lane
	if e.recur == nil || e.attempts < policy.LeastRecurringAttempts || e.statedAttempts() != 0 || !l.pool.featureLevel.has(retryUntilOvertaken) {
		return false
	}
	_, next := e.recur.following(e.firstDue(), false, e.firstDue())
	return next <= retry
}

// outwaitsCadence reports whether a job waits for its next occurrence for longer than the max that its cadence now has.
func (x *dueIndex) outwaitsCadence(e *dueJob) bool {
	r := e.recur
	if r == nil || r.cadence == nil || !r.repeated || e.state != jobQueued || e.named() != 0 || !x.featureLevel.has(jobsFollowCadence) {
		return false
	}
	c := e.flow().lane.pool.cadences[r.cadence.Name]
	return c != nil && c.Max < r.cadence.Max && e.first.Sub(x.w) > c.Max
}

// followCadence moves such a job to a pseudo-random time within the new max, so that the jobs do not all come due together.
func (x *dueIndex) followCadence(e *dueJob) {
	x.dequeue(e)
	e = x.writeJob(e)
	e.adoptPolicy()
	e.first = x.w.Add(e.jitter(e.recur.cadence.Max))
	x.queueAgain(e, e.first)
}

// recurrence is how a job repeats: at fixed boundaries (every), or after a delay from each outcome (cadence).
// It is immutable once stored in a row.
type recurrence struct {
	every   time.Duration
	cadence *CadencePolicy
	// latest means that only the most recent of the missed occurrences runs.
	latest bool
	// repeated means that the job has recurred at least once, so its due time is no longer the one that Schedule
	// gave it. Recurrences below feature level 4 do not set it.
	repeated bool

	// behind counts the missed occurrences left to catch up on, including the current one, and is 0 outside a
	// catch-up. It is 1 for the extra occurrence that RunNow adds. Afterwards the schedule continues at resume.
	behind int32
	resume Wall
	// misses counts a cadence's consecutive occurrences that found no work or failed. It sets the delay.
	misses int32
}

// catchUp is how many missed occurrences of a recurring job are run, oldest first. The rest are skipped and counted.
const catchUp = 64

// skipMissed handles the missed occurrences of a recurring job that leaves its queue to be claimed or
// dead-lettered: it starts a catch-up or, with CatchUpLatest, jumps to the most recent one. A retry, a snooze or a run that was
// named in the past stays on its occurrence. The row must be writable.
func (x *dueIndex) skipMissed(e *dueJob) {
	p := e.flow().tenant.pool
	switch r := e.recur; {
	case r == nil:
	case !r.latest:
		next, skipped := r.startCatchUp(e.firstDue(), x.w)
		e.recur = &next
		p.skipped += skipped
	case e.attempts == 0 && r.behind == 0 && e.named() != namedBySnooze && !e.namedInThePast():
		skipped := max(x.w.Sub(e.first), 0) / r.every
		e.first = e.first.Add(skipped * r.every)
		e.due = max(e.due, e.first)
		p.skipped += int64(skipped)
	}
}

// startCatchUp starts a catch-up if later occurrences are already due when the one at boundary is claimed. It
// returns the new recurrence and how many occurrences are skipped permanently. It does nothing during a
// catch-up.
func (r recurrence) startCatchUp(boundary, now Wall) (next recurrence, skipped int64) {
	if r.every == 0 || r.behind > 0 {
		return r, 0
	}
	missed := int64(max(now.Sub(boundary), 0)/r.every) + 1
	if missed == 1 {
		return r, 0 // no catch-up yet; a retry of this occurrence checks again
	}
	r.resume = boundary + Wall(missed)*Wall(r.every)
	r.behind = int32(min(missed, catchUp))
	return r, missed - int64(r.behind)
}

// following returns the recurrence and the next due time after the occurrence at boundary has ended. hit
// and at are that occurrence's result and end time.
func (r recurrence) following(boundary Wall, hit bool, at Wall) (next recurrence, due Wall) {
	if r.cadence != nil {
		r.misses++
		if hit {
			r.misses = 0
		}
		return r, at.Add(cadenceDelay(r.cadence, r.misses))
	}
	if r.behind == 1 {
		return recurrence{every: r.every, latest: r.latest}, r.resume
	}
	r.behind = max(r.behind-1, 0)
	return r, boundary.Add(r.every)
}

// cadenceDelay returns base·factor^misses, capped at max. misses is 0 after an occurrence that found work.
func cadenceDelay(c *CadencePolicy, misses int32) time.Duration {
	d := c.Base
	for range misses {
		if d >= c.Max/time.Duration(c.Factor) {
			return c.Max
		}
		d *= time.Duration(c.Factor)
	}
	return min(d, c.Max)
}
