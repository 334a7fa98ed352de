package admission

import "slices"

// dispatch serves one pool's pending Acquires, waiters and polled due entries in a single order: lanes by
// rank, within a lane entitled tenants before borrowers, and within a class the lowest tag.
//
// Each grant costs a few tree operations. Flows that their tenant's own limits hold are not in the fair
// queue and are never scanned, so the cost depends on neither the backlog nor the number of blocked flows.
type dispatch struct {
	*State
	polls []*poll
	// reserved means that reserver lacks only the pool's tokens, or that its turn comes in the next log
	// entry. Nothing behind it is granted.
	reserved bool
	reserver position
	// served counts the waiters that were granted.
	served int
	// short means that the due entries of the current class lack tokens. passedOver are its tracks whose
	// due entries are blocked by a category's bucket.
	short      bool
	passedOver []*track
	gate       entryGate
	// deadLettered counts the due entries that polls found past their deadline.
	deadLettered int
}

// serveLimit bounds the grants to a pool's waiters in one log entry; the rest carries over. Many waiters
// can become eligible at once, for example when a provider's pause ends.
const serveLimit = 250

// dispatch decides the pending Acquires and serves the waiters and polls of one pool.
func (s *State) dispatch(p *pool, acquires []*pendingAcquire, polls []*poll) {
	s.updateYields(p, acquires)
	d := dispatch{State: s, polls: polls}
	s.fair.polled = len(polls) > 0
	p.groupPending(acquires, s.seq)
	d.serveAll(p)
	p.reserved, p.reserver = d.reserved, d.reserver
	s.fair.requeueDirty() // the skipped flows
	for _, q := range polls {
		s.finishPoll(q)
	}
}

// serveAll serves each lane and class in turn. A grant can unblock a waiter whose turn has passed, by
// making room on its lock; the pass then restarts from the first turn.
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

// serve serves one class of one lane until its pending Acquires are decided and nothing else can be
// granted, or until a flow enters an earlier turn.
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

// serveNext serves the work at a position, or records why it is blocked. due means that the position is
// that of due entries, even if a waiter of the same flow takes the turn.
func (d *dispatch) serveNext(next position, due bool) {
	f, entries := next.Flow, next.Source == fromEntries
	u := d.fair.headUsage(f, next.Source)
	short := f.lane.shortage(f, &u, d.t)
	switch {
	case u.Keys != "" && d.parks(next):
	case due && d.gate.passesOver(next, &u, short, d.t):
		d.passedOver = append(d.passedOver, f.track)
	case short != 0 && entries:
		d.short = true // later due entries must not overtake it
		d.gate.lacksCommon(&u)
	case entries:
		d.serveDue(f, &u)
	case short != 0 || d.served == serveLimit:
		d.reserver, d.reserved = next, true
	default:
		d.serveWaiter(next)
	}
}

// next returns the position to serve next: the first waiter, or the first due entry that a poll has room
// for, unless due entries lack tokens.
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

// waiterOr gives the turn of the flow's due entries to its first waiter in the class, if it has one. It
// returns due with the source that is to be served.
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

// nextDue returns the first position in the class with due entries that a poll has room for.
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

// serveWaiter grants the first waiter at the position.
func (d *dispatch) serveWaiter(at position) {
	f := at.Flow
	w := f.headWaiter(at.Source)
	if w == nil { // another grant took its lock or dedupe key
		d.fair.requeue(f)
		return
	}
	d.fair.dequeueAll(f)
	n := w.need()
	spec := grantSpec{
		Usage: w.Usage, ttl: w.ttl, nonce: w.nonce, worker: w.worker,
		lock: n.lock, dedupeKey: n.dedupeKey, rateOnly: w.rateOnly, settle: w.settle,
	}
	d.served++
	result := d.endWait(w, Decision{})
	d.recordGrant(d.grant(f, spec), w.requestID, w.digest, &result.Decision)
	d.moved(f.tenant)
}

// moved reorders the tenant's pending queues after its tags or classes have changed.
func (d *dispatch) moved(t *tenant) {
	for _, f := range t.flows {
		if f.pending != nil {
			t.pool.pending[f.lane.rank].moved(f.pending)
		}
	}
}
