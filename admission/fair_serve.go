package admission

import "github.com/admitd/admit/admission/internal/limit"

// This file gives a head its turn in a dispatch. judge decides what becomes of it, and serveHead does that.

// A verdict is what a dispatch does with a head.
type verdict uint8

const (
	// These change the state, so the dispatch starts a new pass.
	claimJob      verdict = iota // a poll gets the flow's next job
	grantWaiter                  // the waiter gets its permit
	skipFlow                     // no poll can take the flow's jobs in this log entry
	requeueStale                 // the head no longer belongs in the fair queue
	parkHead                     // it waits outside the queue, so that smaller work behind it moves up
	stepHeadAside                // likewise, because a long permit is in its way
	updateTenant                 // it fits, but a policy edit must reach its tenant first

	// With these the head stays in its queue, and the pass goes on.
	keepWaiting  // it sets aside what it may
	carryOver    // it fits, but the log entry may grant no more; nothing behind it is granted either
	deferBacklog // it fits, but visitLimit is spent; its whole backlog is set aside
	ignoreHead   // it must be parked, but parkLimit is spent; it sets nothing aside
)

// judge returns the verdict on a head, and records in h what blocks it and what it may set aside. It changes no state.
// All of a dispatch's budgets for heads are checked here.
func (d *dispatch) judge(h *head) verdict {
	f, mayPark := h.Flow, d.parked < parkLimit
	switch {
	case h.polled && d.unservable(f):
		return skipFlow
	case !mayPark && h.jobs() && f.firstNeedsLine(d.s.t): // every flow behind it may, too
		return ignoreHead
	case d.stale(h):
		return requeueStale
	}
	if h.polled && d.pollFilling(f) != nil {
		h.usage.Role = limit.Rides
	}
	overBudget := !h.aside && d.overBudget(h)
	if overBudget {
		alone := *h // as if no work were ahead of it
		d.s.examine(&alone, &setAsides{}, &d.s.fair.sums, d.s.t)
		if alone.ready() {
			*h = alone
			return deferBacklog
		}
	}
	d.s.examine(h, &d.s.fair.passed, &d.s.fair.sums, d.s.t)
	switch {
	case h.misfit && mayPark:
		return parkHead
	case h.stepsAside && mayPark && d.steppedAside < stepAsideLimit:
		return stepHeadAside
	case !h.ready() || h.aside || (h.jobs() && !h.polled) || d.carriesOver || overBudget:
		return keepWaiting
	case !f.tenant.current() && d.caughtUp < max(editBatch, 1):
		return updateTenant
	case !f.tenant.current():
		return carryOver
	case h.jobs():
		return claimJob
	case d.served < serveLimit:
		return grantWaiter
	}
	return carryOver
}

// stale reports whether a head no longer belongs in the fair queue. That happens, for example, when a new poll lease
// sets the tenant's tokens or slots aside, or when another grant has taken the head's lock or dedupe key.
func (d *dispatch) stale(h *head) bool {
	f := h.Flow
	return !f.has(h.Source) || (f.tenant.competesWithItself() && !d.s.fair.stillHead(&h.headAt, &d.s.fair.sums))
}

// serveHead acts on the verdict on a head, and reports whether the pass must start again.
func (d *dispatch) serveHead(h *head) (changed bool) {
	f, usage := h.Flow, h.usage
	v := d.judge(h)
	switch v {
	case claimJob:
		d.lastCall = nil
		d.serveDue(f, &usage)
		d.spend(&d.budget.claims, f)
		d.fillSeat(h)
	case grantWaiter:
		d.serveWaiter(h.position)
		d.spend(&d.budget.waiters, f)
	case skipFlow:
		d.skip(f)
		d.skipSiblings(f)
	case requeueStale:
		d.requeueNow(f.tenant)
	case parkHead:
		d.park(f, h.Source)
	case stepHeadAside:
		d.stepAside(h)
	case updateTenant:
		d.caughtUp++
		d.s.catchUp(f.tenant)
		d.requeue(f.tenant)
	case keepWaiting:
		d.passOver(h)
	case carryOver:
		d.carriesOver = true
		d.passOver(h)
	case deferBacklog:
		d.setBacklogAside(h)
	case ignoreHead:
	}
	return v < keepWaiting
}

// passOver records the set-asides of a head that keeps waiting, and starts pacing those that it lacks (see Bucket.Pace).
func (d *dispatch) passOver(h *head) {
	f := h.Flow
	if h.polled && h.lacks.Any() {
		for _, q := range d.polls {
			q.passed[f.lane.rank] = q.passed[f.lane.rank] || q.takes(f)
		}
	}
	paced := h.lacks
	if d.s.featureLevel.has(paceWhenReserved) {
		paced = paced.And(h.keeps.Or(h.keepsBelow))
	}
	d.pool.buckets.Pace(paced, d.s.t)
	d.s.fair.passed.add(h, d.s.t)
}

// requeueNow classifies all of the tenant's queued work again, and reorders its pending Acquires.
func (d *dispatch) requeueNow(t *tenant) {
	d.s.fair.requeueTenant(t)
	d.reorderPending(t)
}

// serveWaiter grants the first waiter at the position.
func (d *dispatch) serveWaiter(at position) {
	f := at.Flow
	w := f.headWaiter(at.Source)
	d.s.fair.dequeueAll(f)
	d.served++
	d.s.fair.notePassedOver(f)
	d.s.fair.setTokensDue(f, at.Source, 0)
	d.s.fair.endRepeatedWait(f)
	w.work().useTicket()
	result := d.s.endWait(w, Decision{})
	d.s.recordGrant(d.s.grant(f, grantSpec{requestTerms: w.requestTerms}), w.requestID, w.digest, &result.Decision)
	d.reorderPending(f.tenant)
}
