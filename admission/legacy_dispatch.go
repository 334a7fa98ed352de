package admission

import "slices"

// legacyDispatch is dispatch at feature levels 1 and 2. legacy_reservation.go describes its reservations.
type legacyDispatch struct {
	dispatch
	// reserved means that nothing behind the waiter at reserver is granted, because that waiter lacks only the
	// pool's tokens, or must wait for the next log entry. flow.exempt has the exception.
	reserved bool
	reserver position
	// short means that the jobs of the class being served (see classKind) lack tokens. passedOver are the tracks
	// whose jobs in that class are blocked by a category's bucket.
	short      bool
	passedOver []*track
	gate       jobGate
}

func (level2Rule) dispatch(s *State, p *pool, acquires []*pendingAcquire, polls []*poll) {
	s.updateYields(p, acquires)
	d := legacyDispatch{dispatch: dispatch{s: s, pool: p, polls: polls}}
	s.fair.polled = len(polls) > 0
	p.groupPending(acquires, s.seq)
	d.serveAll(p)
	p.legacy.reserved, p.legacy.reserver = d.reserved, d.reserver
	s.fair.requeueDirty() // the skipped flows
	for _, q := range polls {
		s.finishPoll(q)
	}
}

// serveAll serves the lanes by priority, and in each the entitled class before the borrowing one. It starts over if
// a flow enters a class that was served already, as when a waiter gets room on its lock.
func (d *legacyDispatch) serveAll(p *pool) {
	ordered := 0
	for d.s.fair.turn = 0; d.s.fair.turn < len(p.lanes)*int(classCount); d.s.fair.turn++ {
		l, k := p.lanes[d.s.fair.turn/int(classCount)], classKind(d.s.fair.turn%int(classCount))
		if l.rank == ordered {
			p.pending[l.rank].init()
			ordered++
		}
		if p.featureLevel.has(pollsCountByLane) {
			d.s.fair.polled = slices.ContainsFunc(d.polls, func(q *poll) bool { return q.lanes[l.rank] })
		}
		d.s.fair.overtaken = false
		d.serve(l, k)
		if d.s.fair.overtaken {
			d.s.fair.turn = -1
		}
	}
	d.s.fair.turn = 0
}

// serve serves one class of one lane until its pending Acquires are decided and nothing else can be granted, or
// until a flow enters the fair queue of a lane or class that was served already.
func (d *legacyDispatch) serve(l *lane, k classKind) {
	queues := &l.pool.pending[l.rank]
	d.short, d.passedOver = d.gate.closed, d.passedOver[:0]
	for !d.s.fair.overtaken {
		pq := queues.first(l.turn(k))
		next, due, ok := d.next(l, k)
		switch {
		case pq == nil && !ok:
			return
		case pq != nil && (!ok || pq.before(next)):
			a := pq.first
			a.flow = pq.flow
			d.decideAcquire(a)
			queues.advance()
		default:
			d.serveNext(next, due)
		}
		d.shedExhausted(l.pool)
	}
}

// serveNext serves the work at a position, or records why it is blocked. due means that it is the turn of the
// flow's due jobs, even if waiterOr has given that turn to one of the flow's waiters.
func (d *legacyDispatch) serveNext(next position, due bool) {
	f, jobs := next.Flow, next.Source == fromJobs
	u := f.headUsage(next.Source)
	short := f.lane.shortage(f, &u, d.s.t)
	switch {
	case u.Keys != "" && d.parkIfKeyShort(next):
	case due && d.gate.passesOver(next, &u, short, d.s.t):
		d.passedOver = append(d.passedOver, f.track)
	case short.Any() && jobs:
		d.short = true // later jobs must not overtake it
		d.gate.lacksCommon(&u)
	case jobs && d.skipIfUnservable(f):
	case jobs:
		d.serveDue(f, &u)
	case short.Any() || d.served == serveLimit:
		d.reserver, d.reserved = next, true
	case f.headWaiter(next.Source) == nil: // another grant took its lock or dedupe key
		d.s.fair.requeue(f)
	default:
		d.serveWaiter(next)
	}
}

// next returns the position to serve next: the first waiter, or the first job that a poll has room for,
// unless jobs lack tokens.
func (d *legacyDispatch) next(l *lane, k classKind) (first position, due, ok bool) {
	if d.reserved {
		return first, false, false
	}
	first, ok = l.firstWaiter(k, d.s.t)
	if len(d.polls) > 0 && !d.short && !l.yielding && l.slotFor(k) {
		if at, found := d.nextDue(l, k); found && (!ok || at.Before(first)) {
			return at.Flow.waiterOr(at, k), true, true
		}
	}
	return first, false, ok
}

// waiterOr gives the turn of the flow's jobs to its first waiter in the class, if it has one. due is the position
// of the jobs. The result is that position, with Source naming the work to serve.
func (f *flow) waiterOr(due position, k classKind) position {
	own := due
	for src := fromWaiters; src < queuedSources; src++ {
		if f.row.sources[src].state == queuedAs(k) && (own == due || f.position(src).Before(own)) {
			own = f.position(src)
		}
	}
	due.Source = own.Source
	return due
}

// nextDue returns the first position in the class with jobs that a poll has room for.
func (d *legacyDispatch) nextDue(l *lane, k classKind) (first position, found bool) {
	for _, q := range d.polls {
		if !q.wants(l) {
			continue
		}
		for _, tr := range l.tracks {
			if at, ok := q.first(tr, k); ok && (!found || at.Before(first)) && !slices.Contains(d.passedOver, tr) {
				first, found = at, true
			}
		}
	}
	return first, found
}

// parkIfKeyShort takes the waiter at a position out of its queue (see parking) if an earlier grant has taken the
// tokens of its KEY bucket. It reports whether it did.
func (d *legacyDispatch) parkIfKeyShort(at position) bool {
	w := at.Flow.headWaiter(at.Source)
	if w == nil || !d.s.waiters.parkingOf(w, d.s.t).parked() {
		return false
	}
	d.s.waiters.park(w, d.s.waiters.parkingOf(w, d.s.t))
	d.s.fair.requeueTenant(at.Flow.tenant)
	d.reorderPending(at.Flow.tenant)
	return true
}

func (d *legacyDispatch) decideAcquire(a *pendingAcquire) {
	if d.replayIfRetry(a) {
		return
	}
	f := a.flow
	reserved := d.reserved && !f.exempt(a.op.MaxWait == 0, d.reserver, d.s.t)
	if !reserved && f.tenant.mayRegister(f.lane, d.s.t) && a.hasRoom(d.s.t) && d.s.legacyFits(f, a.op.need(), d.s.t) {
		d.s.grantAcquire(a)
		return
	}
	var c limitCheck
	c.begin(d.s, f, a.op.need(), d.s.t)
	if reserved {
		c.legacy.reserver = new(d.reserver)
	}
	c.legacyRun()
	c.checkTables(a)
	d.s.refuse(a, &c)
	if a.result.Decision.Waiter != (WaiterKey{}) && !d.reserved && c.legacy.onlyPoolTokens {
		d.reserved = true
		d.reserver = position{Flow: a.flow, Source: d.s.waiters.get(a.result.Decision.Waiter).source()}
	}
}
