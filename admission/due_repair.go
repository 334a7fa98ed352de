package admission

import (
	"time"
)

// This file repairs due times that were computed while the wall clock was ahead. If a job's time is further
// in the future than its delay can explain, the delay is counted again from the time of the repair. Other
// times are left alone, so a repair is safe to repeat.

// repairDueTimes starts or continues the repair. One call stops once it has used up sweepBudget.
func (x *dueIndex) repairDueTimes(c *ClockRow) {
	if c.RepairAt != 0 && c.RepairAt <= x.t {
		c.RepairAt, c.Sweep, c.Since, c.Seq = 0, SweepRow{Running: true}, x.w, x.seq
	}
	if !c.Sweep.Running {
		return
	}
	var repaired []dueJob
	budget, from := sweepBudget, jobName{tenant: c.Sweep.Tenant, key: c.Sweep.Key, occurrence: c.Sweep.Occurrence}
	c.Sweep = SweepRow{}
	var room dueJob
	for v := range x.jobs.from(from) {
		was := v.jobIn(&room)
		if budget--; budget < 0 {
			c.Sweep = SweepRow{true, v.tenant.num, was.key, was.occurrence}
			break
		}
		r := timeRepair{now: x.w, origin: x.w, back: c.Back}
		if was.seq <= c.Seq {
			r.origin = c.Since
		}
		if e := r.job(*was); e != *was || x.countedAhead(was) {
			repaired, budget = append(repaired, e), budget-sweepMoveCost
		}
	}
	for i := range repaired {
		x.retime(&repaired[i])
	}
	if !c.Sweep.Running {
		*c = ClockRow{Ahead: c.Ahead, JumpedAt: c.JumpedAt}
	}
}

// countedAhead reports whether the job's queue has counted jobs as due that, after the clock went back, are
// in the future.
func (x *dueIndex) countedAhead(e *dueJob) bool {
	return e.state == jobQueued && e.queue.row != nil && e.queue.row.countedTo.first > x.w
}

// retime copies the times from to, a repaired copy of a job, into the stored job.
func (x *dueIndex) retime(to *dueJob) {
	e := x.occurrence(to.flow().tenant, to.key, to.occurrence)
	if x.countedAhead(e) {
		x.unready(e.queue)
	}
	queued := e.state == jobQueued
	if queued {
		x.unlink(e)
	}
	e = x.writeJob(e)
	e.first, e.due, e.recur, e.extra = to.first, to.due, to.recur, to.extra
	if queued {
		e.delayed = e.delayed && e.due > e.first
		x.link(e)
		x.refresh(e.queue)
		x.fair.markDirty(e.flow())
	}
}

// timeRepair computes a job's repaired times.
type timeRepair struct {
	// Delays are counted from origin. It is the same for all jobs that existed when the repair started, so
	// that they keep their order.
	now, origin Wall
	back        time.Duration
}

func (r timeRepair) job(e dueJob) dueJob {
	if e.state == jobDead {
		return e
	}
	retries := e.due > e.first
	if e.first > r.now {
		e.first = min(e.first, r.first(&e))
	}
	if came := max(r.origin, e.scheduledAt(r.origin)); e.sentBack() && e.firstDue() > max(came, r.now) {
		next := *e.extra
		next.firstDue, e.extra = came, &next
	}
	if e.named() == namedBySnooze && e.firstDue() > r.now {
		begun := e
		begun.first, begun.attempts, begun.extra = e.firstDue(), 1, nil
		if came := r.first(&begun); came < e.firstDue() {
			next := *e.extra
			next.firstDue, e.extra = came, &next
		}
	}
	if e.namedInThePast() && !e.extra.redriven && !e.sentBack() && e.firstDue() > e.first {
		next := *e.extra
		next.firstDue, e.extra = 0, &next
	}
	if retries {
		e.due = max(e.first, r.retry(&e))
	} else {
		e.due = e.first
	}
	if was := e.recur; was != nil && was.behind > 0 && was.resume > r.now.Add(was.every) && !r.awaitsFirstTick(&e) {
		next := *was
		next.behind, next.resume = 0, 0 // its next claim recounts the missed occurrences
		e.recur = &next
	}
	if again := e.pendingRerun(); again != nil && again.due > again.spec.due(r.now) {
		e.extra = e.withRerun(rerun{again.spec, again.spec.due(r.now), again.cadence, again.seq})
	}
	latest := e.scheduledAt(r.now) // that its deadline can count from
	if e.named() != 0 && e.flow().lane.pool.featureLevel.has(keepNamedTimes) {
		latest = max(latest, r.now)
		if e.named() == namedByDone {
			latest = max(latest, e.first)
		}
	}
	if t := e.terms(); t.deadlineIn > 0 && t.deadlineAt > latest.Add(t.deadlineIn) {
		next := *e.extra
		next.terms.startDeadline(latest)
		e.extra = &next
	}
	return e
}

// awaitsFirstTick reports whether RunNow has put an occurrence before the one that Schedule asked for, which may be far off.
func (r timeRepair) awaitsFirstTick(e *dueJob) bool {
	return e.flow().lane.pool.featureLevel >= Level9 && e.recur.behind == 1 && e.recur.resume <= e.scheduledAt(r.origin)
}

// longestThrottle bounds the delay that a 429 may have given the job. A provider's retry_after is not stored.
func (e *dueJob) longestThrottle() time.Duration {
	p := e.flow().lane.pool
	if e.throttled > 0 && p.featureLevel.has(retriesFitJob) {
		return p.maxRetryAfter + p.maxPause
	}
	return p.maxPause
}

// scheduledAt returns the due time that the job would get if it were scheduled at that time.
func (e *dueJob) scheduledAt(now Wall) Wall {
	if e.relative {
		return now.Add(time.Duration(e.given))
	}
	return Wall(e.given)
}

// first returns the latest first due time that the job, or its current occurrence, could have under a correct
// clock.
func (r timeRepair) first(e *dueJob) Wall {
	scheduled := max(r.origin, e.scheduledAt(r.origin))
	switch rec := e.recur; {
	case e.sentBack(): // its delay is not stored
		return r.origin.Add(e.longestThrottle())
	case e.named() != 0 && e.extra.delay == fixedTime:
		return e.first
	case e.named() != 0:
		return r.origin.Add(time.Duration(e.extra.delay) * time.Second)
	case e.extra != nil && e.extra.redriven: // its delay from Redrive.PerSecond is not stored
		return max(r.origin, e.first.Add(-r.back))
	case rec == nil:
		return scheduled
	case !e.relative:
		return max(r.occurrence(e), Wall(e.given))
	case rec.repeated:
		return r.occurrence(e)
	case r.occurrence(e) < e.first: // otherwise it may have recurred before rec.repeated existed
		return scheduled
	}
	return e.first
}

// occurrence returns the latest plausible due time for a recurring job's second or later occurrence. An
// occurrence that has already been attempted is due now, unless it is at a fixed boundary at most one period ahead.
func (r timeRepair) occurrence(e *dueJob) Wall {
	rec, begun := e.recur, e.attempts > 0
	switch {
	case rec.cadence != nil && begun:
		return r.origin
	case rec.cadence != nil:
		return r.origin.Add(cadenceDelay(rec.cadence, rec.misses))
	}
	excess := (e.first.Sub(r.now) - 1) / rec.every
	if begun {
		excess++
	}
	if excess <= 1 { // if just one occurrence ran early, do not repeat it
		return e.first
	}
	return e.first.Add(-excess * rec.every)
}

// retry returns when a failed or throttled job is due again.
func (r timeRepair) retry(e *dueJob) Wall {
	if e.state != jobQueued || !e.delayed { // it has waited already
		return min(e.due, r.now)
	}
	latest := r.now.Add(max(e.backoff(max(e.attempts, 1)), e.longestThrottle()))
	if shifted := e.due.Add(-r.back); e.due > latest {
		return min(max(shifted, r.now), latest)
	}
	return e.due
}
