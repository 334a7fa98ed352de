package admission

import "github.com/admitd/admit/admission/internal/collection"

// Queued work follows the current policy: a bucket that is added for one category during a backlog must not
// hold the other categories, which share its queue. Waiters move at once. Due entries can be millions, so a
// sweep moves them over several log entries.

// track returns the track that the current policy gives an entry. An entry stays where it is if its lane
// drains, or if the policy would not accept it any more.
func (e *dueEntry) track() *track {
	f := e.flow()
	if !f.lane.pool.featureLevel.has(queuesFollowPolicy) || f.lane.draining {
		return f.track
	}
	l, err := f.tenant.laneFor(e.category)
	if err != nil {
		return f.track
	}
	return l.trackFor(new(e.usage()))
}

// flowFor returns the entry's flow in that track, and registers it if needed.
func (x *dueIndex) flowFor(e *dueEntry) *flow {
	return x.fair.registeredFlow(e.flow().tenant, e.track())
}

// startSweep makes the following log entries check the queue of each of the pool's due entries.
func (p *pool) startSweep() {
	if p.entries > 0 && p.featureLevel.has(queuesFollowPolicy) {
		p.sweep = SweepRow{Running: true}
	}
}

// sweepBudget bounds a sweep's work in one log entry. Checking an entry costs 1, and moving it sweepMoveCost.
const (
	sweepBudget   = 25_000
	sweepMoveCost = 10
)

// sweepQueues continues the pool's sweep.
func (x *dueIndex) sweepQueues(p *pool) {
	for budget := sweepBudget; p.sweep.Running && budget > 0; {
		var misplaced []*dueEntry
		from := entryItem{tenant: p.sweep.Tenant, key: p.sweep.Key, occurrence: p.sweep.Occurrence}
		p.sweep = SweepRow{}
		collection.Ascend(x.entries, from, func(i entryItem) bool {
			switch budget--; {
			case i.row.flow().tenant.pool != p:
				p.sweep = SweepRow{Running: true, Tenant: i.tenant + 1}
			case budget < 0:
				p.sweep = SweepRow{true, i.tenant, i.key, i.occurrence}
			case i.row.state == entryQueued && i.row.track() != i.row.flow().track:
				misplaced, budget = append(misplaced, i.row), budget-sweepMoveCost
			}
			return !p.sweep.Running
		})
		for _, e := range misplaced {
			to := e.queue.name()
			to.flow = x.flowFor(e)
			x.fair.inheritLease(to.flow, e.flow())
			x.move(e, to)
		}
	}
}

// retrackWaiters moves the pool's waiters to the tracks that the current policy gives them. They keep their lane.
func (s *State) retrackWaiters(p *pool) {
	if !s.featureLevel.has(queuesFollowPolicy) {
		return
	}
	for _, at := range p.deadlines.Items() {
		w := at.waiter
		tr := w.flow.lane.trackFor(&w.Usage)
		if tr == w.flow.track {
			continue
		}
		n, row := w.need(), *w.row
		s.removeWaiter(w)
		moved, t := *w, w.flow.tenant // a snapshot may share w
		moved.flow, moved.lock, moved.dedupe = s.fair.registeredFlow(t, tr), t.lockFor(n.lock), t.dedupeKeyFor(n.dedupeKey)
		row.version, row.waiter = s.version, &moved
		s.insertWaiter(&moved, &row)
	}
}

// adoptSetAside rebuilds a pool's queues when the setAside rule comes into force.
func (s *State) adoptSetAside(p *pool) {
	p.legacy = legacyPool{}
	s.configurePool(p)
}
