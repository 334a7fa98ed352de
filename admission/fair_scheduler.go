package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// scheduler keeps every flow where it belongs: in a fair queue, or held with a reason and a wakeup.
// It grants nothing itself; dispatch does.
type scheduler struct {
	*counters
	flows collection.Tree[flowItem]
	// queued is the dueIndex's. It is read here for the cost of a flow's first entry.
	queued entryTree
	// dirty are the flows to be requeued, and entering their sources that enter a fair queue.
	dirty    []*flow
	entering []entrant
	// inRound are the fair queues that are in a round.
	inRound []*class
	// polled means that the current dispatch serves polls.
	polled bool
	// turn is the lane and class that the current dispatch serves. overtaken means that a flow
	// has entered an earlier one.
	turn      int
	overtaken bool
}

func newScheduler(c *counters, line entryTree) scheduler {
	return scheduler{counters: c, flows: collection.NewTree(flowItemLess), queued: line}
}

// markDirty marks the demand to be seated anew.
func (s *scheduler) markDirty(f *flow) {
	if !f.dirty {
		f.dirty = true
		s.dirty = append(s.dirty, f)
	}
}

// markTenantDirty marks every demand of the tenant that has or wants a seat.
func (s *scheduler) markTenantDirty(t *tenant) {
	for _, f := range t.flows {
		if f.live() {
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

// classify says where a source belongs, and for one that waits for tokens, when
// they come.
func (s *scheduler) classify(f *flow, src source) (queueState, Instant) {
	if !f.has(src) {
		return notQueued, logtime.Never
	}
	t := f.tenant
	u := s.headUsage(f, src)
	why, at := t.rateReason(&u, s.t)
	switch {
	case t.paused() || f.lane.paused, src == fromEntries && !f.serves(): // all of paused groups
		return heldFor(Paused), logtime.Never
	case src == fromEntries && t.pool.costlyEntries > 0 && !f.grantable(&u, s.t): // or it would hold up all behind it
		return heldFor(NeverGrantable), logtime.Never
	case why == Blocked || why == Exhausted:
		return heldFor(why), logtime.Never
	case src != fromRateWaiters && f.capReason() != ReasonNone:
		return heldFor(f.capReason()), logtime.Never
	case why != ReasonNone:
		return heldFor(why), at
	}
	if before := s.shortBefore(f, src); before != nil {
		why, at = t.rateReason(&before.Usage, s.t)
		return heldFor(why), at
	}
	return queuedAs(f.kind()), logtime.Never
}

// shortBefore returns the head of the demand's other queue, if it came before the
// source's own and lacks tokens of the tenant: both need them.
func (s *scheduler) shortBefore(f *flow, src source) *waiter {
	own := f.headWaiter(src)
	if own == nil {
		return nil
	}
	return f.shortWaiter(own.seq, s.t)
}

// headUsage returns the usage of what the source wants first.
func (s *scheduler) headUsage(f *flow, src source) limit.Usage {
	if w := f.headWaiter(src); w != nil {
		return w.Usage
	}
	if src == fromEntries && f.lane.pool.weighsEntries() && !f.ring.empty() {
		return s.firstEntry(f).usage()
	}
	return limit.Usage{Cost: 1, Category: f.track.category}
}

// firstEntry is head without a look at the wall clock. The ring must not be empty.
func (s *scheduler) firstEntry(f *flow) *dueEntry {
	first, _ := f.ring.front.ready[0].firstIn(s.queued)
	return first.entry
}

// requeueTenant queues the tenant's flows again after a grant. Entries that were set aside wait
// for the end of the dispatch.
func (s *scheduler) requeueTenant(t *tenant) {
	if !s.featureLevel.has(oldestBreaksTies) {
		s.legacyRequeueTenant(t)
		return
	}
	for _, f := range t.flows {
		if f.live() {
			s.reclassify(f)
		}
	}
	s.enqueueEntrants()
}

// Seats follow from the state: a source of demand is in an order exactly when its
// class says so. Whatever changes a demand marks it; the marked are seated
// together before anything is dispatched, so that their places among equals
// depend on what waits and not on the order in which the entry's operations were
// named.

// live says whether the demand has or wants a seat.
func (f *flow) live() bool {
	for src := range sourceCount {
		if f.row.sources[src].state != notQueued || f.has(src) {
			return true
		}
	}
	return f.row.totals.wants || f.lingers()
}

// entrant is a source that enters an order.
type entrant struct {
	at     place
	source source
	flow   *flow
}

// requeueDirty seats the marked demands: those that enter an order by their
// head's due or asked time, then by its place in line.
func (s *scheduler) requeueDirty() {
	if len(s.dirty) == 0 {
		return
	}
	for _, f := range s.dirty {
		if !f.dirty { // forgotten since
			continue
		}
		f.dirty, f.skipped = false, false
		s.reclassify(f)
	}
	s.enqueueEntrants()
	clear(s.dirty)
	s.dirty = s.dirty[:0]
}

// requeue seats the demand at once; within a dispatch the order of grants decides
// who comes first among equals.
func (s *scheduler) requeue(f *flow) {
	s.reclassify(f)
	s.enqueueEntrants()
}

// reclassify seats what of the demand is in no order, and lines up what enters one.
func (s *scheduler) reclassify(f *flow) {
	s.relinger(f)
	for src := range sourceCount {
		if src == fromEntries && f.skipped {
			continue
		}
		to, wakeAt := s.classify(f, src)
		if to.queued() && f.row.sources[src].state != to && src < queuedSources {
			s.noteUncapped(f, src)
			s.dequeue(f, src)
			s.entering = append(s.entering, entrant{f.headPlace(src), src, f})
			continue
		}
		s.setState(f, src, to, wakeAt)
	}
	s.updateTotals(f)
}

// enqueueEntrants seats those that enter an order.
func (s *scheduler) enqueueEntrants() {
	slices.SortFunc(s.entering, func(a, b entrant) int { return a.at.compare(b.at) })
	for _, e := range s.entering {
		to, wakeAt := s.classify(e.flow, e.source)
		s.setState(e.flow, e.source, to, wakeAt)
		s.updateTotals(e.flow)
	}
	clear(s.entering)
	s.entering = s.entering[:0]
}

// setState moves a source to a seat. One that enters an order gets a place behind
// its equals; one that stays keeps its place.
func (s *scheduler) setState(f *flow, src source, to queueState, wakeAt Instant) {
	if to != f.row.sources[src].state {
		s.dequeue(f, src)
		s.enqueue(f, src, to)
	}
	s.setWake(f, src, wakeAt)
}

// dequeue takes a source out of wherever it sits.
func (s *scheduler) dequeue(f *flow, src source) {
	from := f.row.sources[src].state
	if from == notQueued {
		return
	}
	if from.queued() && src < queuedSources {
		c := f.class(from.class())
		s.raiseTag(f, from.class())
		c.Remove(f.position(src))
		s.beginRound(c)
	}
	s.writeFlow(f).sources[src].state = notQueued
}

// dequeueAll takes every source of the demand out of its order: its tag is about
// to change.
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

// enqueue seats a source that has no seat.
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
	own.state, own.key, own.seq = to, f.class(to.class()).Key(src, f.row.tags[to.class()]), s.seq
	s.insertPosition(f, src)
}

// insertPosition puts an ordered source at the position that its row says.
func (s *scheduler) insertPosition(f *flow, src source) {
	k := f.row.sources[src].state.class()
	f.class(k).Insert(f.position(src))
	s.overtaken = s.overtaken || f.lane.turn(k) < s.turn
}

// position returns the key of an ordered source.
func (f *flow) position(src source) position {
	own := &f.row.sources[src]
	return position{Tag: own.key, Seq: own.seq, Flow: f, Source: src}
}

// wakeup is the place in a pool's wakeups of a source that waits for tokens.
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

// wakeups are those of the source: what waits for nobody's poll is kept apart,
// since time must move on for it.
func (p *pool) wakeups(src source) collection.Tree[wakeup] {
	if src == fromWaiters || src == fromRateWaiters {
		return p.waiterRates
	}
	return p.rates
}

// setWake keeps the wakeups true; never takes the source out.
func (s *scheduler) setWake(f *flow, src source, at Instant) {
	if at == logtime.Never {
		at = 0
	}
	if at == f.row.sources[src].wakeAt {
		return
	}
	own := &s.writeFlow(f).sources[src]
	tree := f.tenant.pool.wakeups(src)
	if own.wakeAt != 0 {
		tree.Delete(wakeup{own.wakeAt, f, src})
	}
	if own.wakeAt = at; at != 0 {
		tree.Set(wakeup{at, f, src})
	}
}

// wakeLimit bounds the sources woken in one entry; the next goes on.
const wakeLimit = 2000

// wake marks the demands whose tokens have come.
func (s *scheduler) wake(p *pool) {
	for _, tree := range []collection.Tree[wakeup]{p.waiterRates, p.rates} {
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
