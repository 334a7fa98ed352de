package admission

// This file moves queued work to the queues that the current policy gives it. For example, a bucket that is added for
// one category during a backlog must not block the other categories, which shared its queue until then.
//
// Waiters move at once. There can be millions of jobs, so a sweep moves them over several log entries. The sweep
// also has the jobs that wait for a KEY bucket checked again, because the key's capacity may have changed.
// A pool's sweep checks that each job still fits the buckets, and waits no longer than its cadence allows.
// A policy starts a sweep of the pool, and a change to one tenant's settings a sweep of that tenant.

// track returns the track that the current policy gives a job. A job stays where it is if its lane drains, or if the
// policy would not accept it any more.
func (e *dueJob) track() *track {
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

// keysRead returns the request keys that select a job's queue: those that a KEY bucket reads. A key that only the usage
// ledger reads would needlessly multiply the queues.
func (p *pool) keysRead(category string, keys Keys) Keys {
	if keys == "" || !p.featureLevel.has(queuesByKeysRead) {
		return keys
	}
	return p.buckets.KeysRead(category, keys)
}

// staleKeys reports whether the keys of the job's queue differ from those that the current policy gives the job.
func (e *dueJob) staleKeys() bool {
	return e.queue.keys.keys != e.flow().lane.pool.keysRead(e.category, e.terms().keys)
}

// awaitsSweep reports whether the running sweep must move a ready queue's first job before the queue's keys can be
// checked.
func (q *queue) awaitsSweep() bool {
	return q.route.flow.lane.pool.sweep.Running && q.first.staleKeys()
}

// followPolicy moves a queued job to the track and the keys that the current policy gives it, and returns its queue.
func (x *dueIndex) followPolicy(e *dueJob) *queue {
	to := e.queue.name()
	to.flow = x.flowFor(e)
	to.keys.keys = to.flow.lane.pool.keysRead(e.category, e.terms().keys)
	x.fair.inheritLease(to.flow, e.flow())
	return x.move(e, to)
}

// flowFor returns the tenant's flow in the track that the current policy gives the job, and registers the flow if
// needed.
func (x *dueIndex) flowFor(e *dueJob) *flow {
	return x.fair.registeredFlow(e.flow().tenant, e.track())
}

// startSweep starts a sweep, in which the following log entries check that each of the pool's jobs is in the right
// queue.
func (p *pool) startSweep() {
	if p.jobs > 0 && p.featureLevel.has(queuesFollowPolicy) {
		p.sweep = SweepRow{Running: true}
	}
}

// sweepTenant starts a sweep of the tenant's jobs.
func (s *State) sweepTenant(t *tenant) {
	if s.featureLevel.has(sweepByTenant) {
		s.setSweep(t, SweepRow{Running: true, Tenant: t.num})
	} else {
		t.pool.startSweep()
	}
}

// setSweep records the progress of the tenant's sweep.
func (s *State) setSweep(t *tenant, at SweepRow) {
	row := s.writeTenant(t)
	row.sweep = nil
	if at.Running {
		row.sweep = &at
	}
	setOrDelete(t.pool.sweeping, t, at.Running)
}

func (r *tenantRow) sweepRow() SweepRow {
	if r.sweep == nil {
		return SweepRow{}
	}
	return *r.sweep
}

// sweepStep bounds the work of a pool's sweep in one log entry, and separately that of its tenants' sweeps.
// sweepBudget is the bound without the sweepByTenant rule. Checking a job costs 1. Moving it, or having its keys
// checked again, costs sweepMoveCost more, as does each turn of a tenant.
const (
	sweepStep     = 2500
	sweepBudget   = 25_000
	sweepMoveCost = 10
)

// sweepQueues continues the sweeps of the pool and its tenants. The first tenant rotates with the log index, so a small
// one does not wait for a large one to finish.
func (s *State) sweepQueues(p *pool) {
	budget := sweepBudget
	if s.featureLevel.has(sweepByTenant) {
		budget = sweepStep
	}
	for p.sweep.Running && budget > 0 {
		budget = s.due.sweepFrom(&p.sweep, p, nil, budget)
	}
	for budget = sweepStep; p.sweeping.Len() > 0 && budget > 0; budget -= sweepMoveCost {
		t, _ := p.sweeping.GetAt(int(s.index % uint64(p.sweeping.Len())))
		at := *t.row.sweep
		budget = s.due.sweepFrom(&at, p, t, budget)
		s.setSweep(t, at)
	}
}

// sweepFrom advances a sweep of the pool's jobs, or of one tenant's if only is set, and returns the remaining budget.
func (x *dueIndex) sweepFrom(at *SweepRow, p *pool, only *tenant, budget int) int {
	var misplaced, late []*dueJob
	signalled := map[*queue]bool{}
	from := jobName{tenant: at.Tenant, key: at.Key, occurrence: at.Occurrence}
	*at = SweepRow{}
	var room dueJob
	for v := range x.jobs.from(from) {
		budget--
		if only != nil && v.tenant != only {
			break
		}
		if only == nil && budget >= 0 && x.featureLevel.has(editInSteps) && v.queuedWith(flagCostly) && v.tenant.pool == p {
			x.indexSize(v.job(), true)
		}
		switch e := v.jobIn(&room); {
		case v.tenant.pool != p:
			*at = SweepRow{Running: true, Tenant: v.tenant.num + 1}
		case budget < 0:
			*at = SweepRow{true, v.tenant.num, e.key, e.occurrence}
		case x.outwaitsCadence(e): // queueing it again also moves it
			late, budget = append(late, v.job()), budget-sweepMoveCost
		case e.state == jobQueued && (e.track() != e.flow().track || e.staleKeys()):
			misplaced, budget = append(misplaced, v.job()), budget-sweepMoveCost
		case x.featureLevel.has(keyCapacities) && e.waitsForKey() && !signalled[e.queue]:
			v.tenant.signalKeys(e.queue.keys.keys)
			signalled[e.queue] = true
			budget -= sweepMoveCost
		}
		if at.Running {
			break
		}
	}
	for _, e := range misplaced {
		x.followPolicy(e)
	}
	for _, e := range late {
		x.followCadence(e)
	}
	return budget
}

// waitsForKey reports whether the job's queue is parked, waiting for room in a KEY bucket.
func (e *dueJob) waitsForKey() bool {
	return e.state == jobQueued && e.queue.row != nil && e.queue.row.parking.key != ""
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
		row.ticket = row.ticket.ended() // its new source may have a ticket already
		s.insertWaiter(&moved, &row)
	}
}

// adoptSetAside rebuilds a pool's queues on the upgrade to feature level 3, which adds the setAside rule.
func (s *State) adoptSetAside(p *pool) {
	p.legacy = legacyPool{}
	s.configurePool(p)
}
