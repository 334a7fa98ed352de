package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/reserve"
)

// flow is one tenant's work in one track of a lane (the work that takes from the same buckets; see track). It is
// the unit of fair queueing. The pointer is stable while the tenant is registered. Its replicated part is in row.
type flow struct {
	tenant *tenant
	lane   *lane
	track  *track
	row    *flowRow // nil until registered; see tenant.flowOn

	num    uint64 // local to this process; assigned at registration
	active int64
	slots  collection.Heap[*slot] // its permits' slots, by expiry
	ring   ring                   // routes with due jobs to serve, in round-robin order
	heads  collection.Heap[*route]
	due    int64 // jobs counted as due, except those of paused groups and parked queues
	// pausedQueues is a heap of the ready queues of paused groups, by their heads; pausedDue counts their
	// jobs that are counted as due.
	pausedQueues collection.Heap[*queue]
	pausedDue    int64
	// parkedQueues and parkedDue are the same for parked queues.
	parkedQueues collection.Heap[*queue]
	parkedDue    int64
	// queued counts the queued waiters: those that need a slot, then the rate-only ones. locked counts the
	// waiters that wait on a lock.
	queued [2]int64
	locked int64
	// parked counts the parked waiters. Of those, parkedOnPool wait for a POOL bucket, parkedOnTenant for a
	// TENANT bucket, and parkedOnLock for a lock that is set aside for jobs.
	parked, parkedOnPool, parkedOnTenant, parkedOnLock int64
	// inCapLines counts the parked waiters that wait for a concurrent KEY bucket, and onPausedKeys those
	// among them whose key is paused.
	inCapLines, onPausedKeys int64
	// firstQueued is the head of each of the two waiter queues, or nil.
	firstQueued [2]*waiter
	// aside holds, by source, the asideLine items of the flow's jobs and waiters while a long permit keeps them
	// out of the fair queue; see fair_step_aside.go.
	aside [2]*asideSource
	// unserved is its wait for a grant, which only reads use; see fair_unserved.go. unservedAs selects its list, or is
	// notQueued. grantsAtWait is grantsElsewhere when the wait began. Those two share a word with the flags below, so that a
	// flow stays within flowBytes.
	unserved     unservedWait
	grantsAtWait int32
	unservedAs   queueState
	// dirty means that it is marked for requeueDirty.
	dirty bool
	// skipped means that its due jobs are left out for the rest of a dispatch.
	skipped bool
	// granting is set while it is out of the fair queue only to be charged for a grant.
	granting bool
	// pending is its pending Acquires during a dispatch, or nil.
	pending *pendingQueue
}

// oldestDue returns when the flow's oldest due job first came due, ignoring paused groups and parked queues.
func (f *flow) oldestDue() (due Wall, ok bool) {
	if len(f.heads) == 0 {
		return 0, false
	}
	return f.heads[0].head.first, true
}

// oldestPaused is oldestDue for the jobs of paused groups.
func (f *flow) oldestPaused() (due Wall, ok bool) {
	if len(f.pausedQueues) == 0 {
		return 0, false
	}
	return f.pausedQueues[0].head.first, true
}

// headPlace returns the sort key that orders sources which enter a fair queue together. It is the position of the
// source's first job or waiter, except that jobs go behind the flow's waiters for which givesWay is true.
func (f *flow) headPlace(src source) place {
	if src != fromJobs {
		return f.headWaiter(src).place()
	}
	at := f.ring.front.head
	for _, w := range f.firstQueued {
		if w != nil && f.givesWay(w) && w.place().compare(at) > 0 {
			at = w.place()
		}
	}
	return at
}

// givesWay reports whether the flow's jobs go behind waiter w. Waiters normally go first, because a caller is
// blocked on them. But once one waiter has been served ahead of a job, waiters that arrive later no longer
// pass that job.
func (f *flow) givesWay(w *waiter) bool {
	return f.lane.pool.featureLevel.has(orderWithinTenant) && (!f.row.passedOver || w.seq <= f.row.jobArrival)
}

// headUsage returns the usage of the source's next waiter or due job. Without one, it returns the track's
// smallest usage.
func (f *flow) headUsage(src source) limit.Usage {
	if w := f.headWaiter(src); w != nil {
		return w.Usage
	}
	switch {
	case src != fromJobs || !f.lane.pool.weighsJobs():
	case !f.ring.empty():
		return f.firstJob().usage()
	case len(f.parkedQueues) > 0:
		return f.parkedQueues[0].first.usage()
	}
	u := *f.track.oneItem()
	if src == fromJobs {
		u.Role = f.lane.jobRole()
	}
	return u
}

// firstJob returns the flow's next job. Unlike dispatch.head, it does not check the wall clock and changes
// nothing. The ring must not be empty.
func (f *flow) firstJob() *dueJob { return f.firstQueue().first }

func (f *flow) firstQueue() *queue { return f.ring.front.ready[0] }

// flowRow is the replicated part of a flow.
type flowRow struct {
	version uint32
	*flow
	tags    [classCount]int64
	rems    [classCount]int64 // remainders of the division by weight
	weight  int64             // the weight that rems were computed with
	sources [sourceCount]sourceState
	// backlog is the reported demand, which expires at reportedUntil.
	backlog       int64
	reportedUntil Instant
	// totals is derived from the other state. It is in the row so that a View can read it.
	totals flowTotals
	// lingersUntil is when its due jobs stop waiting for a full batch, or 0.
	lingersUntil Wall
	// uncappedAt is when a limit last stopped holding the flow out of the fair queue, or 0. It is recorded only in
	// pools where a lane can yield (see fair_yield.go), which measure the backlog's age from then.
	uncappedAt Wall
	// jobArrival orders the flow's first due job among the waiters. It is a sequence number taken when that job
	// reached the front or, if passedOver is set, when a waiter was first served ahead of it. See givesWay.
	jobArrival uint64
	passedOver bool
	repeated   repeatedWait
	// lease is the poll lease from polls that are restricted to this tenant.
	lease reserve.Lease
	// laneTags is the tenant's total over all tracks of the lane; see addToTotal. FlowRow describes credit,
	// estimate and marks. Snapshots share marks, so it is replaced, never modified.
	laneTags         [classCount]int64
	credit, estimate int64
	marks            []mark
}

// sourceState is the queue state and position of one source of a flow.
type sourceState struct {
	state queueState
	// key and seq are its position in the fair queue. key is its tag there, as converted by
	// fairqueue.Queue.Key. In the state steppedAside, key is the index of a POOL bucket instead; see asideLine.
	key int64
	seq uint64
	// wakeAt is when a held source is checked again, or 0. It is its key in the index from pool.wakeupsOf.
	wakeAt Instant
	// tokensDue is when the source's first job or waiter was expected to get the pool's tokens, or 0.
	// slotGranted may record it when the tenant takes a slot in this lane or a lower one while this work waits. It
	// then stays until the source is served or has no work left, or the pool is reconfigured. See fair_aside_cap.go.
	tokensDue Instant
}

// source is one kind of a flow's demand: jobs, waiters, rate-only waiters or a reported backlog. Each is queued
// separately, because a limit can hold one and not another. All share the flow's tags.
type source = fairqueue.Source

const (
	fromJobs source = iota // must be fairqueue.Polled
	fromWaiters
	fromRateWaiters // rate-only waiters
	fromReports     // never served, only counted
	sourceCount
	queuedSources = fairqueue.Sources // all but reports
)

func (f *flow) key() flowKey { return flowKey{f.tenant.num, f.lane.name, f.track.name} }

// flowItem is a flow's item in scheduler.flows.
type flowItem struct {
	tenant uint64
	row    *flowRow
}

func (row *flowRow) item() flowItem { return flowItem{row.tenant.num, row} }

func flowItemLess(a, b flowItem) bool {
	if a.tenant != b.tenant {
		return a.tenant < b.tenant
	}
	return a.row.track.compare(b.row.track) < 0
}

func flowLess(a, b *flow) bool {
	if a.tenant.num != b.tenant.num {
		return a.tenant.num < b.tenant.num
	}
	return a.track.compare(b.track) < 0
}

func (tr *track) compare(o *track) int {
	if tr.lane != o.lane {
		return cmp.Compare(tr.lane.name, o.lane.name)
	}
	return cmp.Compare(tr.name, o.name)
}

// flow returns the tenant's flow in the lane's default track.
func (t *tenant) flow(l *lane) *flow { return t.flowOn(&l.track) }

// flowOn returns the tenant's flow in a track. If there is none, it returns a temporary flow, which leaves
// no trace unless it is registered.
func (t *tenant) flowOn(tr *track) *flow {
	flows := t.flows
	if len(flows) > fewFlows {
		i := t.flowIndex(tr)
		flows = flows[i:min(i+1, len(flows))]
	}
	for _, f := range flows {
		if f.track == tr {
			return f
		}
	}
	return &flow{tenant: t, lane: tr.lane, track: tr}
}

// flowIndex returns where the flow of a track is in tenant.flows, or would be.
func (t *tenant) flowIndex(tr *track) int {
	i, _ := slices.BinarySearchFunc(t.flows, tr, func(f *flow, tr *track) int { return f.track.compare(tr) })
	return i
}

// registerFlow adds a temporary flow, and its tenant, to the state.
func (s *State) registerFlow(f *flow) {
	if f.row != nil {
		return
	}
	s.register(f.tenant)
	s.fair.addNewFlow(f)
}

// registeredFlow returns a registered tenant's flow in a track, and registers it if needed.
func (s *scheduler) registeredFlow(t *tenant, tr *track) *flow {
	f := t.flowOn(tr)
	if f.row == nil {
		s.addNewFlow(f)
	}
	return f
}

func (s *scheduler) addNewFlow(f *flow) {
	s.addFlow(f, &flowRow{version: s.version, flow: f, weight: f.tenant.config.weight})
}

// addFlow adds a flow and its row to the state and its indexes.
func (s *scheduler) addFlow(f *flow, row *flowRow) {
	s.locals++
	f.num, f.row = s.locals, row
	t := f.tenant // its flows are sorted so that positions do not depend on registration order
	f.track.addFlows(1)
	t.pool.tenantBytes += flowBytes
	t.flows = slices.Insert(t.flows, t.flowIndex(f.track), f)
	f.indexLease(1)
	s.flows.Set(row.item())
}

// writeFlow returns the flow's row for writing, copied first if a snapshot may hold it.
func (s *scheduler) writeFlow(f *flow) *flowRow {
	if f.row.version != s.version {
		row := *f.row
		row.version = s.version
		f.row = &row
		s.flows.Set(row.item())
	}
	return f.row
}

// kind returns the class in which the flow would be served now.
func (f *flow) kind() classKind {
	t := f.tenant
	if t.config.preferred > t.active.UpTo(f.lane.rank) {
		return entitled
	}
	return borrowing
}

// queueState is the state of one source of a flow: not queued, in the fair queue of a class, or held for a
// reason that is specific to the flow, such as its tenant's cap.
type queueState uint8

const (
	notQueued queueState = iota
	queuedEntitled
	queuedBorrowing
	heldBase // plus the reason
)

func queuedAs(k classKind) queueState { return queuedEntitled + queueState(k) }
func heldFor(r Reason) queueState     { return heldBase + queueState(r) }
func (s queueState) queued() bool     { return s == queuedEntitled || s == queuedBorrowing }
func (s queueState) class() classKind { return classKind(s - queuedEntitled) }
func (s queueState) reason() Reason {
	if s < heldBase {
		return ReasonNone
	}
	return Reason(s - heldBase)
}

// capped reports whether a limit holds the source for a reason other than Paused.
func (s queueState) capped() bool { return s.reason() != ReasonNone && s.reason() != Paused }

// hasServableJobs reports whether the flow has due jobs to serve that are not waiting for a full batch.
func (f *flow) hasServableJobs() bool { return !f.ring.empty() && !f.lingers() }

// hasHead reports whether a source other than the reports has work that could be served next.
func (f *flow) hasHead(src source) bool {
	if src == fromJobs {
		return f.hasServableJobs()
	}
	return f.has(src)
}

// has reports whether the source has any demand.
func (f *flow) has(src source) bool {
	switch src {
	case fromJobs: // including those that are paused or parked
		return len(f.pausedQueues)+len(f.parkedQueues) > 0 || f.hasServableJobs()
	case fromReports:
		return f.row.backlog > 0
	}
	return f.queued[src-fromWaiters] > 0
}

// removeFlow deletes the row of a flow without demand. It clears the dirty mark, because requeueDirty would
// otherwise write the row back.
func (s *scheduler) removeFlow(f *flow) {
	f.dirty = false
	f.indexLease(-1)
	f.track.addFlows(-1)
	f.tenant.pool.tenantBytes -= flowBytes
	s.flows.Delete(f.row.item())
}
