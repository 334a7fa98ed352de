package admission

import "slices"

// This file bounds the CPU time of one dispatch. Counting grants is not enough, because each grant also
// "visits" every flow that it requeues and every head that it passes. So the visits are counted too. Once
// they reach visitLimit, work that could be granted is "deferred" to the next log entry. Its backlog is set
// aside meanwhile, so later requests get only what would have been left after it.

const (
	// visitLimit bounds the visits that one dispatch spends on grants to waiters. Claims have a separate
	// budget of the same size. Each poll still gets its first claim.
	visitLimit = 1000
	// freeVisits is how many visits of each grant are not counted, because serveLimit and the size of a poll
	// already bound them.
	freeVisits = 16
)

// visitBudget is what a dispatch has spent of visitLimit.
type visitBudget struct {
	waiters, claims int
	// deferred has the tenants whose work the current pass has deferred, with the slots that it would take.
	deferred map[*tenant]int64
}

// spend adds to *visits the cost of a grant to the flow. Each busy track of the lane counts as a quarter of a visit.
func (d *dispatch) spend(visits *int, f *flow) {
	*visits += max(d.s.fair.requeued+len(d.s.fair.passed.ahead)+len(f.lane.busy)/4-freeVisits, 0)
	d.s.fair.requeued = 0
}

// affords reports whether the poll may claim more.
func (b *visitBudget) affords(q *poll) bool { return b.claims < visitLimit || len(q.tokens) == 0 }

// overBudget reports whether visitLimit keeps a head from being granted in this log entry, even if no limit blocks
// it.
func (d *dispatch) overBudget(h *head) bool {
	if !h.jobs() {
		return d.budget.waiters >= visitLimit
	}
	return h.polled && d.budget.claims >= visitLimit && d.pollFor(h.Flow) == nil
}

// setBacklogAside defers a head that fits the pool's limits, and the work behind it, to the next log entry.
func (d *dispatch) setBacklogAside(h *head) {
	f, t := h.Flow, h.Flow.tenant
	if d.budget.deferred == nil {
		d.budget.deferred = map[*tenant]int64{}
	}
	own, slots := min(f.size(h.Source), f.headroom(f.headNeed(h.Source), d.s.t)), d.budget.deferred[t]
	if h.usage.TakesTenantSlot() && !(h.jobs() && f.lane.batch.Shared) { // headroom has counted the jobs that fit its seats
		own = max(min(own, t.config.caps.Room(&t.active, f.lane.rank)-slots), 0)
		slots, h.slots = slots+own, MaxSlots
	}
	d.budget.deferred[t] = slots
	queue := f.track.depth - f.track.dueDepth
	if h.jobs() {
		queue, h.slots = f.track.dueDepth, d.cutPolls(f)
	}
	h.deferred = queue - f.size(h.Source) + own
	if h.deferred > 0 {
		h.lease.Lacked, h.lease.Slots = h.keeps, h.slots
		d.s.fair.passed.add(h, d.s.t)
	}
}

// cutPolls marks as ended early (poll.cut) the polls that would have claimed more of the flow's jobs, and returns
// their total remaining room.
func (d *dispatch) cutPolls(f *flow) (room int64) {
	for _, q := range d.polls {
		if d.accepts(q, f) {
			q.cut = true
			room += int64(q.op.MaxItems - len(q.tokens))
		}
	}
	return room
}

// behindDeferred reports whether a new request must wait because it could take a turn, a slot or tokens from work
// of its own tenant that visitLimit has deferred to the next log entry.
func (d *dispatch) behindDeferred(f *flow, n *need) bool {
	if _, deferred := d.budget.deferred[f.tenant]; !deferred {
		return false
	}
	backlog := int64(0)
	for _, own := range f.tenant.flows {
		if own.lane.rank <= f.lane.rank {
			backlog += own.row.totals.depth
		}
	}
	return f.has(n.source()) || f.ownHeadroom(*n, d.s.t) <= backlog
}

// accepted reports whether any poll accepts the flow's next job, ignoring the visit budget.
func (d *dispatch) accepted(f *flow) bool {
	return slices.ContainsFunc(d.polls, func(q *poll) bool { return d.accepts(q, f) })
}
