package admission

import "slices"

// level3Dispatch is dispatch at feature level 3. There, jobs that are skipped because their tenant has reached
// tenant_cycle_limit in a poll keep their tokens and slots set aside for the next poll.
type level3Dispatch struct {
	dispatch
	// skipped has, for each fair queue, the first such job that has a poll lease (see due_lease.go).
	skipped []head
	// pollsDone means that a waiter is next, and cannot be served until the skipped jobs are back in their queue.
	// It ends the first call of run; dispatch then calls run again without the polls.
	pollsDone bool
}

func (level3Rule) dispatch(s *State, p *pool, acquires []*pendingAcquire, polls []*poll) {
	d := level3Dispatch{dispatch: dispatch{s: s, pool: p, polls: polls}}
	d.prepare(acquires)
	d.run()
	for _, q := range polls {
		s.finishPoll(q)
		s.renewLeases(q, q.level3Lease)
	}
	if d.skipped != nil { // the work behind them gets what is not set aside for the next poll
		d.polls, d.skipped, d.pollsDone = nil, nil, false
		d.run()
	}
}

// run makes passes until one changes nothing or sets pollsDone.
func (d *level3Dispatch) run() {
	for ; !d.pollsDone && d.pass(); d.parkHeld() {
		d.shedExhausted(d.pool)
	}
	d.s.fair.passed.clear()
	d.s.fair.requeueDirty() // the skipped flows
}

// pass goes through the fair order until it changes the state, and reports whether it did. Any change can
// unblock work that the pass has already gone by, so the next pass starts from the top.
func (d *level3Dispatch) pass() bool {
	d.beginPass()
	for _, l := range d.pool.lanes {
		pending := d.orderPending(l)
		if !pending && d.skipped == nil && !l.hasHeads(d.polls, d.s.t) {
			continue
		}
		d.notePolled(l)
		for k := range classCount {
			if (pending || l.positions[k] > 0) && d.serve(l, k) {
				return true
			}
			for i := range d.skipped {
				if d.skipped[i].turn == l.turn(k) {
					d.passSkipped(&d.skipped[i])
				}
			}
		}
	}
	return false
}

// serve goes through one class of a lane in fair order, merging the first queued work (see head) with this log
// entry's new Acquires. It reports whether it changed something.
func (d *level3Dispatch) serve(l *lane, k classKind) bool {
	queues := &d.pool.pending[l.rank]
	d.s.fair.heads = d.s.appendHeads(d.s.fair.heads[:0], l, l.place, k, d.polls, d.s.t)
	for heads, i := d.s.fair.heads, 0; ; {
		var next *headAt
		if i < len(heads) {
			next = nextHead(heads, i)
		}
		switch pq := queues.first(l.turn(k)); {
		case pq != nil && (next == nil || pq.before(next.position)):
			a := pq.first
			a.flow = pq.flow
			changed := d.decideAcquire(a)
			queues.advance()
			if changed {
				return true
			}
		case next == nil:
			return false
		case d.serveHead(new(next.head(d.s.t))):
			return true
		default:
			i++
		}
	}
}

// serveHead tries to serve h, the first waiter or job of a fair queue. It reports true if the pass must end, as
// after granting or parking h. Otherwise it sets h's cost aside, so that later work leaves it.
func (d *level3Dispatch) serveHead(h *head) bool {
	f := h.Flow
	if h.polled && d.skipIfUnservable(f) {
		d.noteSkipped(h)
		return true
	}
	if d.stale(h) {
		d.requeueNow(f.tenant)
		return true
	}
	d.s.examine(h, &d.s.fair.passed, &d.s.fair.sums, d.s.t)
	switch {
	case h.misfit && d.parked < parkLimit:
		d.park(f, h.Source)
		return true
	case !h.ready() || (h.jobs() && !h.polled) || d.carriesOver:
	case d.awaitsSkipped(h):
		d.pollsDone = true
		return true
	case h.jobs():
		d.serveDue(f, &h.usage)
		return true
	case d.served < serveLimit:
		d.serveWaiter(h.position)
		return true
	default:
		d.carriesOver = true
	}
	d.s.fair.passed.add(h, d.s.t)
	return false
}

// awaitsSkipped reports whether h is a waiter that is behind a job in d.skipped of the same lane and class.
func (d *level3Dispatch) awaitsSkipped(h *head) bool {
	return !h.jobs() && slices.ContainsFunc(d.skipped, func(o head) bool { return o.turn == h.turn && o.before(h.rank) })
}

// noteSkipped adds the job h to d.skipped if tenant_cycle_limit stopped it and it has a poll lease, so that its
// cost stays set aside for the next poll. It adds at most one job for each fair queue. Other jobs of h's lane and
// class may take what is set aside, but waiters and later classes and lanes may not.
func (d *level3Dispatch) noteSkipped(h *head) {
	sameQueue := func(o head) bool { return o.turn == h.turn && o.Flow.track == h.Flow.track }
	cycled := slices.ContainsFunc(d.polls, func(q *poll) bool { return q.capped(h.Flow) })
	if cycled && h.lease.Until != 0 && !slices.ContainsFunc(d.skipped, sameQueue) {
		d.s.examine(h, &d.s.fair.passed, &d.s.fair.sums, d.s.t)
		d.skipped = append(d.skipped, *h)
		d.paceForSkipped(h)
	}
}

func (d *level3Dispatch) passSkipped(h *head) {
	h.unqueued = 0
	if h.Flow.skipped {
		h.unqueued = h.Flow.due
	}
	d.s.fair.passed.add(h, d.s.t)
}
