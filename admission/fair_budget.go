package admission

import "slices"

// A grant costs a visit to each flow that it requeues and each head that it passes, so a count of grants does not bound a
// log entry. This file counts the visits. Once they are spent, ready work is *deferred* to the next log entry. Its
// backlog is set aside meanwhile, so later calls get what it would have left them.

const (
	// visitLimit bounds the visits of a dispatch's grants to waiters, and again those of its claims. Each poll still gets
	// its first claim.
	visitLimit = 1000
	// freeVisits of each grant are covered by serveLimit and by the size of a poll.
	freeVisits = 16
)

// visitBudget is what a dispatch has spent of visitLimit.
type visitBudget struct {
	waiters, claims int
	// deferred has the tenants whose work the current pass has deferred, with the slots that it would take.
	deferred map[*tenant]int64
}

// spend adds the visits of a grant to the flow. Listing a track is a quarter of one.
func (d *dispatch) spend(visits *int, f *flow) {
	*visits += max(d.s.fair.requeued+len(d.s.fair.passed.ahead)+len(f.lane.busy)/4-freeVisits, 0)
	d.s.fair.requeued = 0
}

// affords reports whether the poll may claim more.
func (b *visitBudget) affords(q *poll) bool { return b.claims < visitLimit || len(q.tokens) == 0 }

// overBudget reports whether a head cannot be granted in this log entry, even if it is ready.
func (d *dispatch) overBudget(h *head) bool {
	if !h.entries() {
		return d.budget.waiters >= visitLimit
	}
	return h.polled && d.budget.claims >= visitLimit && d.pollFor(h.Flow) == nil
}

// defers sets the backlog behind a head aside and reports true, unless the pool's own limits refuse the head.
func (d *dispatch) defers(h head) bool {
	if d.s.examine(&h, &setAsides{}, &d.s.fair.sums, d.s.t); !h.ready() {
		return false
	}
	f, t := h.Flow, h.Flow.tenant
	if d.budget.deferred == nil {
		d.budget.deferred = map[*tenant]int64{}
	}
	own, slots := min(f.size(h.Source), f.headroom(f.headNeed(h.Source), d.s.t)), d.budget.deferred[t]
	if !h.usage.Slotless {
		own = max(min(own, t.config.caps.Room(&t.active, f.lane.rank)-slots), 0)
		slots, h.slots = slots+own, MaxSlots
	}
	d.budget.deferred[t] = slots
	queue := f.track.depth - f.track.dueDepth
	if h.entries() {
		queue, h.slots = f.track.dueDepth, d.cutPolls(f)
	}
	if h.deferred = queue - f.size(h.Source) + own; h.deferred > 0 {
		h.lease.Lacked, h.lease.Slots = h.keeps, h.slots
		d.s.fair.passed.add(&h, d.s.t)
	}
	return true
}

// cutPolls marks the polls that would have claimed more of the flow, and returns their room.
func (d *dispatch) cutPolls(f *flow) (room int64) {
	for _, q := range d.polls {
		if d.accepts(q, f) {
			q.cut = true
			room += int64(q.op.MaxItems - len(q.tokens))
		}
	}
	return room
}

// behindDeferred reports whether a call could take a turn, a slot or tokens from its own tenant's deferred work.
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

// accepted reports whether any poll takes the flow's next entry, whatever the budget.
func (d *dispatch) accepted(f *flow) bool {
	return slices.ContainsFunc(d.polls, func(q *poll) bool { return d.accepts(q, f) })
}
