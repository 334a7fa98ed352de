package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// scheduler keeps every flow in the right state: in a fair queue, or held with a reason and a wakeup. It
// grants nothing itself; dispatch does.
//
// A source's queue state is derived from the rest of the state by classify. Whatever changes a flow must
// requeue it or mark it dirty. Dirty flows are requeued together before dispatch, so that ties depend on the
// waiting work and not on the order of the log entry's operations.
type scheduler struct {
	*counters
	flows collection.Tree[flowItem]
	// dirty are the flows to requeue. entering are the sources that are about to enter a fair queue.
	dirty    []*flow
	entering []entrant
	// requeued counts the flows that requeueFlows has visited since a dispatch's start or last grant to queued work.
	// Visits for new Acquires do not count.
	requeued int
	// inRound are the fair queues that beginRound has registered in this log entry. endRounds finishes updating
	// them at its end.
	inRound []*class
	// polled means that the jobs of the lane being served are wanted by a poll in this log entry that names no
	// tenant, or by a poll lease of the lane that waits for the pool's limits. legacyDispatch counts polls that
	// name a tenant too, and no leases.
	polled bool
	// polls are those of the running dispatch; see polledIn.
	polls []*poll
	// passed is what is set aside ahead of the work that is being served. heads, lags and sums are reusable memory.
	passed setAsides
	heads  []headAt
	lags   []int64
	sums   ownSums
	// turn is the lane and class that a legacyDispatch serves. overtaken means that a flow has entered an
	// earlier turn.
	turn      int
	overtaken bool
}

func newScheduler(c *counters) scheduler {
	return scheduler{counters: c, flows: collection.NewTree(flowItemLess)}
}

// newSums resets and returns the scheduler's reusable ownSums. That invalidates the result of any earlier call.
func (s *scheduler) newSums() *ownSums {
	s.sums = ownSums{}
	return &s.sums
}

// markDirty marks the flow for requeueDirty.
func (s *scheduler) markDirty(f *flow) {
	if !f.dirty {
		f.dirty = true
		s.dirty = append(s.dirty, f)
	}
}

// markTenantDirty marks the tenant's live flows dirty.
func (s *scheduler) markTenantDirty(t *tenant) {
	for _, f := range t.flows {
		if !f.dirty && f.live() {
			s.markDirty(f)
		}
	}
}

// markPoolDirty is markTenantDirty for every tenant that has demand.
func (s *scheduler) markPoolDirty(p *pool) {
	collection.Scan(p.wanting, func(key wantKey) bool {
		s.markTenantDirty(key.tenant)
		return true
	})
}

// classify returns the queue state that a source should have. It also returns when to check the source again:
// Never if it needs no timer, and parkNow if its first job or waiter must be parked.
func (s *scheduler) classify(f *flow, src source, sums *ownSums) (queueState, Instant) {
	if !f.has(src) {
		return notQueued, logtime.Never
	}
	p := f.lane.pool
	why, at := p.reservation().ownHold(f, src, sums, s.t)
	switch {
	case why == Paused:
		return heldFor(Paused), logtime.Never
	case src == fromJobs && !f.hasServableJobs():
		return heldFor(cmp.Or(f.parkedJobsReason(), Paused)), logtime.Never // or only paused groups have jobs
	case src == fromJobs && f.firstQueue().awaitsPause(): // pausing that queue requeues the flow
		return heldFor(Paused), logtime.Never
	case src == fromJobs && p.costlyJobs > 0 && !f.grantable(new(f.headUsage(src)), s.t): // it would block all behind it
		return heldFor(NeverGrantable), logtime.Never
	case src == fromJobs:
		if byKey := f.keyReason(sums, s.t); byKey != ReasonNone {
			return heldFor(byKey), parkNow
		}
	case why == ReasonNone && len(p.values.byValue) > 0:
		if byValue := s.ticketLost(f.headWaiter(src)); byValue != ReasonNone {
			return heldFor(byValue), parkNow
		}
	}
	if why != ReasonNone {
		return heldFor(why), at
	}
	if f.row.sources[src].state == steppedAside && f.pastBound(src, s.t) {
		return steppedAside, nextAsideCheck(s.t)
	}
	return queuedAs(f.kind()), logtime.Never
}

// stillHead reports whether a head's source still belongs in a fair queue or, if it had stepped aside (see
// fair_step_aside.go), still belongs in that state.
func (s *scheduler) stillHead(at *headAt, sums *ownSums) bool {
	to, _ := s.classify(at.Flow, at.Source, sums)
	return to.queued() || (at.aside && to == steppedAside)
}

// requeueTenant requeues the tenant's flows. Jobs that skipIfUnservable removed stay out of the fair queue until
// the dispatch ends.
func (s *scheduler) requeueTenant(t *tenant) { s.requeueFlows(t, requeueAll) }

// requeueServed is requeueTenant after a decision in a dispatch. To save time for a tenant with many flows, it
// leaves flows that are already queued alone until the dispatch ends. That is safe because dispatch.requeueIfStale
// checks each at its turn.
func (s *scheduler) requeueServed(t *tenant) {
	if t.wanting > freeVisits && s.featureLevel.has(boundedWork) {
		s.requeueFlows(t, deferQueued)
	} else {
		s.requeueFlows(t, requeueAll)
	}
}

// requeueClaimed is requeueServed after a claim from f. If no limit of the tenant can hold its other kinds of job, those
// that are queued stay queued, so they need no visit.
func (s *scheduler) requeueClaimed(f *flow) {
	t, p := f.tenant, f.lane.pool
	if p.workerCategories == "" || t.keyedJobs > 0 || p.buckets.Len(ScopeTenant) > 0 || !t.unbound(s.t) {
		s.requeueServed(t)
		return
	}
	s.markDirty(f)
	s.requeueFlows(t, skipQueued)
}

// requeueMode is what requeueFlows does with flows that are not dirty and already queued.
type requeueMode uint8

const (
	requeueAll  requeueMode = iota
	deferQueued             // requeue them when the dispatch ends
	skipQueued
)

func (s *scheduler) requeueFlows(t *tenant, mode requeueMode) {
	if !s.featureLevel.has(oldestBreaksTies) {
		s.legacyRequeueTenant(t)
		return
	}
	s.updateLingers(t)
	sums := s.newSums()
	var left *flow
	for _, f := range t.flows {
		switch {
		case !f.live():
		case mode != requeueAll && !f.dirty && f.onlyQueued():
			left = f
		default:
			s.requeued++
			s.reclassify(f, sums)
			f.dirty = f.dirty && (f.skipped || !s.featureLevel.has(boundedWork))
		}
	}
	s.enqueueEntrants(sums)
	if left != nil && mode == deferQueued {
		s.markDirty(left) // requeueDirty then marks the tenant's other flows too
	}
}

// onlyQueued reports whether every source with demand is in the fair queue of the flow's class, no other
// source is queued or held, and the flow has no reported backlog.
func (f *flow) onlyQueued() bool {
	queued := queuedAs(f.kind())
	for src := range sourceCount {
		if state := f.row.sources[src].state; f.has(src) != (state == queued) || state.reason() != ReasonNone {
			return false
		}
	}
	return !f.has(fromReports)
}

// updateLingers updates which of the tenant's flows are waiting for a full batch. It must run before any of them
// is reclassified, because jobs that wait for a batch set nothing aside from the tenant's other work.
func (s *scheduler) updateLingers(t *tenant) {
	if len(t.flows) == 1 || !t.competesWithItself() {
		return
	}
	for _, f := range t.flows {
		s.updateLinger(f)
	}
}

// live reports whether the flow has demand, or a queue state or totals that may need clearing.
func (f *flow) live() bool {
	for src := range sourceCount {
		if f.row.sources[src].state != notQueued || f.has(src) {
			return true
		}
	}
	return f.row.totals.wants || f.lingers()
}

// entrant is a source that is about to enter a fair queue.
type entrant struct {
	at     place
	source source
	flow   *flow
	// from is the state that it leaves.
	from queueState
}

// requeueDirty requeues the dirty flows. Sources enter a fair queue in the order of their head's due or
// request time, then of its arrival.
func (s *scheduler) requeueDirty() {
	if len(s.dirty) == 0 {
		return
	}
	sums := s.newSums()
	for _, f := range s.dirty {
		if f.dirty && !f.tenant.requeuing && f.tenant.competesWithItself() {
			f.tenant.requeuing = true
			s.markTenantDirty(f.tenant)
			s.updateLingers(f.tenant)
		}
	}
	for _, f := range s.dirty {
		if !f.dirty { // removed or requeued since it was marked
			continue
		}
		f.dirty, f.skipped, f.tenant.requeuing = false, false, false
		s.reclassify(f, sums)
	}
	s.enqueueEntrants(sums)
	clear(s.dirty)
	s.dirty = s.dirty[:0]
}

// requeue requeues the flow immediately, instead of marking it for requeueDirty. Flows that enter a fair queue
// with equal tags are then served in the order of these calls.
func (s *scheduler) requeue(f *flow) {
	s.reclassify(f, nil)
	s.enqueueEntrants(nil)
}

// reclassify updates the queue states of the flow's sources. Those that enter a fair queue are only
// collected; the caller must then call enqueueEntrants.
func (s *scheduler) reclassify(f *flow, sums *ownSums) {
	s.updateLinger(f)
	for src := range sourceCount {
		if own := &f.row.sources[src]; own.state == notQueued && own.wakeAt == 0 && own.tokensDue == 0 && !f.has(src) {
			continue
		}
		if f.row.sources[src].tokensDue != 0 && !f.hasHead(src) {
			s.setTokensDue(f, src, 0)
		}
		if src == fromJobs && f.skipped {
			continue
		}
		to, wakeAt := s.classify(f, src, sums)
		if to.queued() && f.row.sources[src].state != to && src < queuedSources {
			s.noteUncapped(f, src)
			s.entering = append(s.entering, entrant{f.headPlace(src), src, f, f.row.sources[src].state})
			s.dequeue(f, src)
			if w := f.headWaiter(src); w != nil && f.givesWay(w) && f.row.sources[fromJobs].state.queued() {
				s.dequeue(f, fromJobs)
				s.entering = append(s.entering, entrant{f.headPlace(fromJobs), fromJobs, f, notQueued})
			}
			continue
		}
		s.setState(f, src, to, wakeAt)
		if to == steppedAside {
			s.fileAside(f, src)
		}
	}
	s.updateTotals(f)
}

// enqueueEntrants adds the collected sources to their fair queues, oldest first.
func (s *scheduler) enqueueEntrants(sums *ownSums) {
	if len(s.entering) == 0 {
		return
	}
	slices.SortFunc(s.entering, func(a, b entrant) int { return cmp.Or(a.at.compare(b.at), cmp.Compare(b.source, a.source)) })
	for _, e := range s.entering {
		to, wakeAt := queuedAs(e.flow.kind()), logtime.Never // as reclassify found
		if !s.featureLevel.has(boundedWork) {
			to, wakeAt = s.classify(e.flow, e.source, sums)
		}
		if e.from == steppedAside {
			s.stepBackIn(e.flow, e.source, to)
		} else if e.from.capped() && to.queued() {
			s.resume(e.flow, e.source, to)
		}
		s.setState(e.flow, e.source, to, wakeAt)
		s.updateTotals(e.flow)
	}
	clear(s.entering)
	s.entering = s.entering[:0]
}

// resume requeues a source that missed its turn while a limit of its tenant blocked it. It applies only with
// fairness.protect, which serves tenants in bursts: as a new arrival at the back, the source would miss every
// burst. So it gets the lowest possible tag (the queue's virtual time), and keeps its old position among equal
// tags.
func (s *scheduler) resume(f *flow, src source, to queueState) {
	k := to.class()
	if !f.lane.pool.protected.Any() || f.row.sources[src].seq == 0 || f.keepsTag(k) || !s.featureLevel.has(cappedWorkKeepsTurns) {
		return
	}
	s.queueAt(f, src, to, f.class(k).Floor())
}

// queueAt queues a source with a tag, at its old place among equal tags.
func (s *scheduler) queueAt(f *flow, src source, to queueState, tag int64) {
	k, row := to.class(), s.writeFlow(f)
	row.tags[k] = tag
	row.sources[src].state, row.sources[src].key = to, f.class(k).Key(f.storedAs(src), row.tags[k])
	s.insertPosition(f, src)
}

// setState changes a source's queue state and wakeup. A source that enters a fair queue goes behind those
// with an equal tag; one that stays keeps its position.
func (s *scheduler) setState(f *flow, src source, to queueState, wakeAt Instant) {
	if to != f.row.sources[src].state {
		s.dequeue(f, src)
		s.enqueue(f, src, to)
	}
	s.setWake(f, src, wakeAt)
}

// dequeue sets a source to notQueued, and removes it from its fair queue if it is in one.
func (s *scheduler) dequeue(f *flow, src source) {
	from := f.row.sources[src].state
	if from == notQueued {
		return
	}
	if from.queued() && src < queuedSources {
		c := f.class(from.class())
		s.raiseTag(f, from.class())
		c.Remove(f.position(src))
		f.track.queued[c.kind]--
		f.track.addDemand(-1)
		f.lane.positions[c.kind]--
		s.beginRound(c)
	}
	s.writeFlow(f).sources[src].state = notQueued
}

// dequeueAll removes all of the flow's sources from their fair queues, before a grant changes its tag.
func (s *scheduler) dequeueAll(f *flow) {
	if f.row == nil {
		return
	}
	f.granting = f.queuedIn(f.kind())
	for src := range queuedSources {
		if f.row.sources[src].state.queued() {
			s.dequeue(f, src)
		}
	}
}

// enqueue sets the queue state of a source, which must be notQueued.
func (s *scheduler) enqueue(f *flow, src source, to queueState) {
	if to == notQueued {
		return
	}
	if !to.queued() || src >= queuedSources {
		s.writeFlow(f).sources[src].state = to
		return
	}
	s.seq++
	s.raiseTag(f, to.class())
	own := &s.writeFlow(f).sources[src]
	own.state, own.key, own.seq = to, f.class(to.class()).Key(f.storedAs(src), f.row.tags[to.class()]), s.seq
	s.insertPosition(f, src)
}

// insertPosition inserts a queued source into its fair queue, at the position stored in its row.
func (s *scheduler) insertPosition(f *flow, src source) {
	k := f.row.sources[src].state.class()
	f.class(k).Insert(f.position(src))
	f.track.queued[k]++
	f.track.addDemand(1)
	f.lane.positions[k]++
	s.overtaken = s.overtaken || f.track.turn(k) < s.turn
}

// position returns a queued source's key in its fair queue.
func (f *flow) position(src source) position {
	own := &f.row.sources[src]
	return position{Tag: own.key, Seq: own.seq, Flow: f, Source: f.storedAs(src)}
}

// front returns a queued source's position as fairqueue.Queue.Front would.
func (f *flow) front(src source) position {
	at, c := f.position(src), f.class(f.row.sources[src].state.class())
	at.Tag, at.Source = c.Shared(c.Tag(at.Source, at.Tag)), src
	return at
}

// wakeup is a held source's timer, a key in pool.wakeups or pool.waiterWakeups.
type wakeup struct {
	at     Instant
	flow   *flow
	source source
}

func wakeupLess(a, b wakeup) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	if a.flow != b.flow {
		return flowLess(a.flow, b.flow)
	}
	return a.source < b.source
}

// wakeupsOf returns the wakeup index for a source. Waiters have their own, because they need no poll and so
// their wakeups count towards State.Deadline.
func (p *pool) wakeupsOf(src source) collection.Tree[wakeup] {
	if src == fromWaiters || src == fromRateWaiters {
		return p.waiterWakeups
	}
	return p.wakeups
}

// setWake sets a source's wakeup time. Never removes the wakeup.
func (s *scheduler) setWake(f *flow, src source, at Instant) {
	if at == logtime.Never {
		at = 0
	}
	if at == f.row.sources[src].wakeAt {
		return
	}
	own := &s.writeFlow(f).sources[src]
	tree := f.tenant.pool.wakeupsOf(src)
	if own.wakeAt != 0 {
		tree.Delete(wakeup{own.wakeAt, f, src})
	}
	own.wakeAt = at
	if at != 0 {
		tree.Set(wakeup{at, f, src})
	}
}

// wakeLimit bounds the wakeups that one log entry takes from each index; the rest carries over.
const wakeLimit = 2000

// wake marks the flows dirty whose wakeup time has come.
func (s *scheduler) wake(p *pool) {
	for _, tree := range []collection.Tree[wakeup]{p.waiterWakeups, p.wakeups} {
		for range wakeLimit {
			next, ok := tree.Min()
			if !ok || next.at > s.t {
				break
			}
			s.setWake(next.flow, next.source, logtime.Never)
			s.markDirty(next.flow)
		}
	}
}
