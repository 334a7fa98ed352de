package admission

import (
	"math"
	"time"

	"github.com/admitd/admit/admission/internal/adaptive"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file counts the provider's 429 responses for a claimed job, and delays the job's retry. A throttled
// claim does not use up an attempt.

// maxThrottleDoublings is enough doublings of limit.FirstBackoff to exceed the largest allowed max_pause.
const maxThrottleDoublings = 17

// countThrottle records a 429 of a claimed job.
func (x *dueIndex) countThrottle(ref permitRef) {
	if e := x.claimed(ref); e.throttled < math.MaxUint16 && x.featureLevel.has(countThrottles) {
		x.writeJob(e).throttled++
	}
}

// totalThrottles returns all the 429s of the job's current run, or 0 without the recordDelays rule. Like firstDue, the
// count lasts through retries, snoozes and redrives.
func (e *dueJob) totalThrottles() uint16 {
	if !e.flow().lane.pool.featureLevel.has(recordDelays) {
		return 0
	}
	return uint16(min(int(e.throttledEarlier)+int(e.throttled), math.MaxUint16))
}

// endThrottleStreak restarts the count of consecutive 429s, and keeps the total. The row must be writable.
func (e *dueJob) endThrottleStreak() { e.throttledEarlier, e.throttled = e.totalThrottles(), 0 }

// defaultMaxRetryAfter is the longest retry_after that a job waits for, unless the policy states a max_pause.
const defaultMaxRetryAfter = 24 * time.Hour

// throttleJob counts a claimed job's 429 and may delay its retry, depending on which buckets the 429 has paused. byKey means
// that the 429 is attributed to one of its adaptive KEY buckets.
func (x *dueIndex) throttleJob(ref permitRef, retryAfter time.Duration, paused pauseExtent, byKey bool) {
	x.countThrottle(ref)
	if !x.featureLevel.has(retriesFitJob) {
		x.legacyThrottleJob(ref, retryAfter, paused, byKey)
		return
	}
	e, p := x.writeJob(x.claimed(ref)), ref.permit.flow.lane.pool
	// The retry_after of a shared bucket says nothing about this job, and an operator may end the pause early.
	longest := p.maxRetryAfter
	if paused == poolPause || retryAfter == Absent {
		longest = p.maxPause
	}
	asked := max(retryAfter, 0)
	switch {
	case byKey: // the key's other jobs are a better test of whether it has recovered
		e.doubleBackoff()
		e.waitWithin(x.w, asked, adaptive.Backoff(x.t.Sub(ref.permit.granted), int64(e.throttles)), longest)
		e.losePlace()
	case paused == noPause && retryAfter == Absent: // nothing else keeps workers from retrying it in a hot loop
		e.waitWithin(x.w, limit.FirstBackoff, limit.FirstBackoff<<e.throttles-limit.FirstBackoff, longest)
		e.doubleBackoff()
	case paused == noPause:
		e.waitWithin(x.w, max(asked, limit.FirstBackoff), 0, longest)
	case paused == poolPause && ref.permit.flow.lane.accountThrottling: // the job waits only for the pause
	case e.throttles > 0:
		// From the second 429 in a row the job itself may be the cause, so it waits beyond the pause. Otherwise it would
		// run first when each pause ends, and trigger the next.
		e.doubleBackoff()
		e.waitWithin(x.w, min(asked, longest), limit.FirstBackoff<<e.throttles, longest+p.maxPause)
	default:
		e.doubleBackoff()
		if min(asked, longest) > p.maxPause { // the pause ends sooner
			e.waitWithin(x.w, asked, 0, longest)
		}
	}
}

func (e *dueJob) doubleBackoff() { e.throttles = min(e.throttles+1, maxThrottleDoublings) }

// waitWithin delays a throttled job by at most longest: by least, and then by backoff, give or take a quarter. Without a
// backoff it adds up to a quarter of least, so that jobs which were refused together come back apart. Neither addition exceeds
// max_pause. The row must be writable.
func (e *dueJob) waitWithin(now Wall, least, backoff, longest time.Duration) {
	if least > longest { // it is cut anyway, so leave room for jitter
		least = longest - longest/10
	}
	room := min(longest-least, e.flow().lane.pool.maxPause)
	more := e.jitter(min(least/4, room))
	if backoff > 0 {
		backoff = min(backoff, room-room/5)
		more = backoff - backoff/4 + e.jitter(backoff/2)
	}
	from := now.Add(least)
	e.due = max(e.due, from.Add(e.beforeDeadline(from, min(more, room))))
}

// losePlace moves a job that was throttled or overloaded its key behind the jobs that are due before its
// retry. The job itself may be the cause, so another job is a better test of whether the key has recovered.
// Ordered jobs keep their position, as do recurring ones, whose position is the time of the current
// occurrence.
func (e *dueJob) losePlace() {
	if e.recur != nil || e.terms().ordered {
		return
	}
	next := e.copyExtra()
	next.sentBack, next.firstDue = true, e.firstDue()
	e.first, e.extra = e.due, &next
}

// untriedLook bounds the jobs that aheadOfUntried visits.
const untriedLook = 64

// aheadOfUntried reports whether a claimed job is a retry, and its queue has a due job that has not failed yet
// among its first untriedLook. It is false for a route's plain queue.
func (x *dueIndex) aheadOfUntried(e *dueJob) bool {
	if e.attempts <= 1 {
		return false
	}
	name := e.queue.name()
	name.keys = queueKeys{lock: e.terms().lock, keys: name.flow.tenant.pool.keysRead(e.category, e.terms().keys), follows: e.hasPredecessor()}
	q, left := x.otherQueues.Get(name), untriedLook
	if q == nil {
		return false
	}
	for next := range x.queued.from(q.front, q.start()) {
		if left--; left < 0 || next.at.first > x.w {
			break
		}
		if x.jobs.job(next.ref).attempts == 0 {
			return true
		}
	}
	return false
}

func (e *dueJob) sentBack() bool { return e.extra != nil && e.extra.sentBack }
