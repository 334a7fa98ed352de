package admission

import "slices"

// dispatch is the one algorithm: it answers the asks of an entry, admits who
// waits in line, and serves the due entries that the polls have room for, in one
// order. Lanes go by rank; within a lane the entitled before those that borrow;
// within a class the lowest tag.
//
// Each grant costs a few tree operations. Demands that are held for a reason of
// their own are in no order and are never passed over: the cost depends neither
// on the backlog nor on how many are blocked.
type dispatch struct {
	*State
	polls []*poll
	// reserved says that holder lacks nothing but the pool's tokens, or that its turn
	// comes in the next entry: nothing that comes after it passes.
	reserved bool
	holder   position
	// served counts the waiters that were granted what they asked for.
	served int
	// short says that the entries of the present class lack tokens, and passedOver are its
	// tracks whose entries lack those of a category.
	short      bool
	passedOver []*track
	gate       entryGate
	// deadLettered counts the entries that polls found past their deadline.
	deadLettered int
}

// serveLimit bounds the waiters of a pool that one log entry grants what they asked for;
// the next goes on. More may be served at once where a provider's pause ends.
const serveLimit = 250

// dispatch answers the asks and serves the waiters and polls of one pool.
func (s *State) dispatch(p *pool, acquires []*pendingAcquire, polls []*poll) {
	s.updateYields(p, acquires)
	d := dispatch{State: s, polls: polls}
	s.fair.polled = len(polls) > 0
	p.groupPending(acquires, s.seq)
	d.serveAll(p)
	p.reserved, p.reserver = d.reserved, d.holder
	s.fair.requeueDirty() // those set aside
	for _, q := range polls {
		s.finishPoll(q)
	}
}

// serveAll serves the turns. A grant can let somebody in whose turn has passed, one
// who waits for the lock that it frees: then the first turn comes again.
func (d *dispatch) serveAll(p *pool) {
	ordered := 0
	for d.fair.turn = 0; d.fair.turn < len(p.lanes)*int(classCount); d.fair.turn++ {
		l, k := p.lanes[d.fair.turn/int(classCount)], classKind(d.fair.turn%int(classCount))
		if l.rank == ordered {
			p.pending[l.rank].init()
			ordered++
		}
		if p.featureLevel.has(pollsCountByLane) {
			d.fair.polled = slices.ContainsFunc(d.polls, func(q *poll) bool { return q.lanes[l.rank] })
		}
		d.fair.overtaken = false
		d.serve(l, k)
		if d.fair.overtaken {
			d.fair.turn = -1
		}
	}
	d.fair.turn = 0
}

// serve goes through one class of one lane until nothing in it can be served, every
// ask being answered, or until somebody comes before it.
func (d *dispatch) serve(l *lane, k classKind) {
	queues := &l.pool.pending[l.rank]
	d.short, d.passedOver = d.gate.closed, d.passedOver[:0]
	for !d.fair.overtaken {
		pq := queues.first(k)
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

// serveNext serves what stands at a position, or notes why it cannot be. due says that the
// position is that of due entries, even if a waiter of the same demand takes the turn.
func (d *dispatch) serveNext(next position, due bool) {
	f, entries := next.Flow, next.Source == fromEntries
	u := d.fair.headUsage(f, next.Source)
	short := f.lane.shortage(f, &u, d.t)
	switch {
	case u.Keys != "" && d.parks(next):
	case due && d.gate.passesOver(next, &u, short, d.t):
		d.passedOver = append(d.passedOver, f.track)
	case short != 0 && entries:
		d.short = true // and so are all after it
		d.gate.lacksCommon(&u)
	case entries:
		d.serveDue(f, &u)
	case short != 0 || d.served == serveLimit:
		d.holder, d.reserved = next, true
	default:
		d.serveWaiter(next)
	}
}

// next returns what is to be served next: the first waiter, or the first due
// entry that a poll has room for, unless entries are short of tokens.
func (d *dispatch) next(l *lane, k classKind) (first position, due, ok bool) {
	if d.reserved {
		return first, false, false
	}
	first, ok = l.firstWaiter(k, d.t)
	if len(d.polls) > 0 && !d.short && !l.yielding && l.slotFor(k) {
		if at, found := d.nextDue(l, k); found && (!ok || at.Before(first)) {
			return at.Flow.waiterOr(at, k), true, true
		}
	}
	return first, false, ok
}

// waiterOr returns the position of the demand's waiter, which goes before its
// entries, if it has one in the class; else that of its entries.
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

// nextDue returns the first due demand of the class that a poll has room for.
func (d *dispatch) nextDue(l *lane, k classKind) (first position, found bool) {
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

// serveWaiter grants what the first waiter at the position asked for.
func (d *dispatch) serveWaiter(at position) {
	f := at.Flow
	w := f.headWaiter(at.Source)
	if w == nil { // its lock was taken, or its job, by another grant
		d.fair.requeue(f)
		return
	}
	d.fair.dequeueAll(f)
	n := w.need()
	spec := grantSpec{
		Usage: w.Usage, ttl: w.ttl, nonce: w.nonce, worker: w.worker,
		lock: n.lock, job: n.job, rateOnly: w.rateOnly, settle: w.settle,
	}
	d.served++
	result := d.endWait(w, Decision{})
	d.recordGrant(d.grant(f, spec), w.requestID, w.digest, &result.Decision)
	d.moved(f.tenant)
}

// moved puts what the tenant asks for where its tags and classes are now.
func (d *dispatch) moved(t *tenant) {
	for _, f := range t.flows {
		if f.pending != nil {
			t.pool.pending[f.lane.rank].moved(f.pending)
		}
	}
}
