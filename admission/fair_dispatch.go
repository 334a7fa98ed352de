package admission

import "slices"

// dispatch serves one pool's pending Acquires, waiters and polled jobs in a single order: lanes as in pool.order, within a
// lane the tenants below their preferred_active before the others (see classKind), and within each of those
// classes the lowest tag (see fair_tag.go).
//
// A grant costs a few tree operations for each of its tenant's flows. Flows that their tenant's own limits hold are
// not in the fair queue, so the cost depends on neither the backlog nor the number of blocked tenants.
type dispatch struct {
	s     *State
	pool  *pool
	polls []*poll
	// ordered marks, by rank, the lanes whose pending Acquires have been put in order.
	ordered [2 * MaxLanes]bool
	// served counts the waiters that were granted, and parked what has been spent of parkLimit.
	served, parked int
	// tickets counts what has been spent of ticketLimit. acquires means that the log entry has new Acquires.
	tickets  int
	acquires bool
	// parkRuns counts what each tenant has spent of parkRunLimit since its last claim.
	parkRuns map[*tenant]int
	// steppedAside counts this dispatch's calls of stepAside; see fair_step_aside.go.
	steppedAside int
	// caughtUp counts the tenants that were behind at their turn; see policy_rollout.go.
	caughtUp int
	// deadLettered counts the jobs that polls found past their deadline, up to overdueLimit.
	deadLettered int
	// carriesOver means that a waiter's turn comes in the next log entry. Nothing behind it is granted.
	carriesOver bool
	budget      visitBudget
	// lastCall is the shared call that the latest job joined, if any. For openSeats, see due_call_fill.go.
	lastCall  *call
	openSeats []openSeat
}

// serveLimit bounds the grants to a pool's waiters in one log entry; the rest carries over. Many waiters
// can become eligible at once, for example when a provider's pause ends.
const serveLimit = 250

func (setAsideRule) dispatch(s *State, p *pool, acquires []*pendingAcquire, polls []*poll) {
	d := dispatch{s: s, pool: p, polls: polls, acquires: len(acquires) > 0}
	d.prepare(acquires)
	for _, q := range polls {
		q.notePassed()
	}
	changed := d.serveAll() || len(polls) > 0
	for _, q := range polls {
		s.finishPoll(q)
		s.renewLeases(q, q.nextLease)
	}
	// A new order may free a waiter. If nothing has changed, the order must stay: the leader need not log a refusal.
	d.polls = nil
	for p.sharing != nil && changed && s.noteScarcity(p) {
		changed = d.serveAll()
	}
}

// serveAll makes passes until one changes nothing, and reports whether any did.
func (d *dispatch) serveAll() (changed bool) {
	d.s.fair.polls = d.polls
	for d.pass() || d.fillLeftRoom() || d.issueTickets() {
		changed = true
		d.shedExhausted(d.pool)
		d.parkHeld()
		if d.issueNext() {
			d.parkHeld()
		}
	}
	d.s.fair.polls = nil
	d.s.fair.passed.clear()
	d.s.fair.requeueDirty() // the skipped flows
	return changed
}

// prepare runs before the first pass. It decides which lanes yield to higher ones (see fair_yield.go), groups the
// pending Acquires by flow and parks the work that cannot fit.
func (d *dispatch) prepare(acquires []*pendingAcquire) {
	d.s.fair.requeued = 0
	d.s.updateYields(d.pool, acquires)
	d.pool.groupPending(acquires, d.s.seq)
	d.parkHeld()
	for again := true; again && d.issueTickets(); again = d.acquires { // an Acquire is refused while a line has a ticket to issue
		d.parkHeld()
	}
	for d.parkMisfit() {
		d.parkHeld()
	}
}

// pass goes through the fair order until it changes the state, and reports whether it did. Any change can
// unblock work that the pass has already gone by, so the next pass starts from the top.
func (d *dispatch) pass() bool {
	d.beginPass()
	if d.pool.orderLanes() {
		clear(d.ordered[:])
	}
	for place, l := range d.pool.order {
		pending := d.orderPending(l)
		if !pending && !l.hasHeads(d.polls, d.s.t) {
			continue
		}
		d.notePolled(l)
		for k := range classCount {
			if (pending || l.hasHeadsIn(k)) && d.serve(l, place, k) {
				return true
			}
		}
	}
	return false
}

func (d *dispatch) beginPass() {
	d.s.fair.passed.clear()
	d.s.fair.sums, d.carriesOver, d.budget.deferred = ownSums{}, false, nil
}

// orderPending sorts a lane's pending Acquires when a pass first reaches it, and reports whether any are left.
func (d *dispatch) orderPending(l *lane) bool {
	if !d.ordered[l.rank] {
		d.pool.pending[l.rank].init()
		d.ordered[l.rank] = true
	}
	return len(d.pool.pending[l.rank]) > 0
}

func (d *dispatch) notePolled(l *lane) {
	d.s.fair.polled = l.lease.WaitsForPool(d.s.t) || slices.ContainsFunc(d.polls, func(q *poll) bool { return q.tenant == nil && q.tracks == nil && q.requests(l) })
}

// serve goes through one class of the lane at an index of pool.order, merging its heads (the first job or waiter of each fair
// queue) with its pending Acquires. It reports whether it changed something.
func (d *dispatch) serve(l *lane, place int, k classKind) bool {
	queues, turn := &d.pool.pending[l.rank], turnAt(place, k)
	d.s.fair.passed.reach(turn, d.s.t)
	d.s.fair.heads = d.s.appendHeads(d.s.fair.heads[:0], l, place, k, d.polls, d.s.t)
	for heads, i := d.s.fair.heads, 0; ; {
		var next *headAt
		if i < len(heads) {
			next = nextHead(heads, i)
		}
		switch pq := queues.first(turn); {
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

// reorderPending reorders the tenant's pending queues after its tags or classes have changed.
func (d *dispatch) reorderPending(t *tenant) {
	for _, f := range t.flows {
		if f.pending != nil {
			t.pool.pending[f.lane.rank].fixOrder(f.pending)
		}
	}
}
