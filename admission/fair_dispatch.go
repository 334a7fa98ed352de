package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
)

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

// serveHead grants a head or takes it out of its fair queue, and reports true because the state has changed. If the
// head must keep waiting, serveHead records its set-asides, starts pacing those of them that it lacks (see
// Bucket.Pace), and reports false.
func (d *dispatch) serveHead(h *head) bool {
	f := h.Flow
	if h.polled && d.skipIfUnservable(f) {
		d.skipSiblings(f)
		return true
	}
	if d.parked >= parkLimit && h.jobs() && f.firstNeedsLine(d.s.t) { // every flow behind it may, too
		return false
	}
	if d.requeueIfStale(h) {
		return true
	}
	usage := h.usage
	if h.polled && d.pollFilling(f) != nil {
		h.usage.Role = limit.Rides
	}
	over := !h.aside && d.overBudget(h)
	if over && d.deferIfReady(*h) {
		return false
	}
	d.s.examine(h, &d.s.fair.passed, &d.s.fair.sums, d.s.t)
	switch {
	case h.misfit && d.parked < parkLimit:
		d.park(f, h.Source)
		return true
	case h.stepsAside && d.steppedAside < stepAsideLimit && d.parked < parkLimit:
		d.stepAside(h)
		return true
	case !h.ready() || h.aside || (h.jobs() && !h.polled) || d.carriesOver || over:
	case !f.tenant.current():
		if d.catchUp(f.tenant) {
			return true
		}
	case h.jobs():
		d.lastCall = nil
		d.serveDue(f, &usage)
		d.spend(&d.budget.claims, f)
		d.fillSeat(h)
		return true
	case d.served < serveLimit:
		d.serveWaiter(h.position)
		d.spend(&d.budget.waiters, f)
		return true
	default:
		d.carriesOver = true
	}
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
	return false
}

// requeueIfStale checks whether a head still belongs in the fair queue. If not, it requeues the tenant and
// reports true. That happens, for example, when a new poll lease sets the tenant's tokens or slots aside, or when
// another grant has taken the head's lock or dedupe key.
func (d *dispatch) requeueIfStale(h *head) bool {
	f := h.Flow
	if f.has(h.Source) && (!f.tenant.competesWithItself() || d.s.fair.stillHead(&h.headAt, &d.s.fair.sums)) {
		return false
	}
	d.s.fair.requeueTenant(f.tenant)
	d.reorderPending(f.tenant)
	return true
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

// reorderPending reorders the tenant's pending queues after its tags or classes have changed.
func (d *dispatch) reorderPending(t *tenant) {
	for _, f := range t.flows {
		if f.pending != nil {
			t.pool.pending[f.lane.rank].fixOrder(f.pending)
		}
	}
}
