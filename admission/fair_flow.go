package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/fairqueue"
)

// flow is what one tenant wants in one track of a lane. Its identity is stable while the
// tenant is known; what is replicated of it stands in row.
type flow struct {
	tenant *tenant
	lane   *lane
	track  *track
	row    *flowRow // nil while only looked at, see tenant.demand

	num    uint64 // only of this process, given when it is registered
	active int64
	slots  collection.Heap[*slot] // of its permits, by when they end
	ring   ring                   // routes with due entries that may be served, in turn
	heads  collection.Heap[*route]
	due    int64 // entries counted as due, but those of paused groups
	// pausedQueues is a heap of the ready queues of paused groups, by their heads; pausedDue
	// counts their entries that are counted as due.
	pausedQueues collection.Heap[*queue]
	pausedDue    int64
	// queued counts the waiters in line, by whether they take tokens only; locked
	// those that wait for a lock first.
	queued [2]int64
	locked int64
	// parked counts those that are parked for a KEY bucket.
	parked int64
	// firstQueued is the first of each of the two queues, or nil.
	firstQueued [2]*waiter
	// dirty says whether it is marked to be seated anew.
	dirty bool
	// skipped says that it is set aside for the rest of a dispatch.
	skipped bool
	// granting is set while it is out of the order only to be charged for a grant.
	granting bool
	// pending is its line in a dispatch, if it has one.
	pending *pendingQueue
}

// oldestDue returns when the oldest of the demand's due entries first came due, those
// of paused groups aside.
func (f *flow) oldestDue() (due Wall, ok bool) {
	if len(f.heads) == 0 {
		return 0, false
	}
	return f.heads[0].head.first, true
}

// oldestPaused returns the same of the entries of paused groups.
func (f *flow) oldestPaused() (due Wall, ok bool) {
	if len(f.pausedQueues) == 0 {
		return 0, false
	}
	return f.pausedQueues[0].head.first, true
}

// headPlace returns the place in line of what the source wants first.
func (f *flow) headPlace(src source) place {
	if src == fromEntries {
		return f.ring.front.head
	}
	return f.headWaiter(src).place()
}

// flowRow is what is replicated of a demand.
type flowRow struct {
	version uint32
	*flow
	tags    [classCount]int64
	rems    [classCount]int64
	weight  int64 // by which rems were left
	sources [sourceCount]sourceState
	// backlog was reported, and holds until reported.
	backlog  int64
	reported Instant
	// totals follows from all else; it is here for pictures to show.
	totals flowTotals
	// lingers is until when its entries wait for a whole batch, else 0.
	lingers Wall
	// uncappedAt is when a limit of its tenant last stopped holding it, or 0. It is
	// recorded from level 2, in pools with a yield.
	uncappedAt Wall
	// totals, credit and estimate are as in FlowRow. marks is replaced, never changed.
	laneTags         [classCount]int64
	credit, estimate int64
	marks            []mark
}

// sourceState is where one source of a demand stands.
type sourceState struct {
	state queueState
	// key and seq are its place in the order: the tag with which it took its seat,
	// for entries less the shift of then.
	key int64
	seq uint64
	// wakeAt is its key among the wakeups while it waits for tokens, else 0.
	wakeAt Instant
}

// source is where a flow's demand comes from. Each is queued by itself, since what holds one
// need not hold another. All share the flow's tags.
type source = fairqueue.Source

const (
	fromEntries source = iota // must be fairqueue.Polled
	fromWaiters
	fromRateWaiters // they take tokens only
	fromReports     // never served, only counted
	sourceCount
	queuedSources = fairqueue.Sources // all but reports
)

func (f *flow) key() flowKey { return flowKey{f.tenant.num, f.lane.name, f.track.category} }

// flowItem keys a demand in State.demands.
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
	return cmp.Compare(tr.category, o.category)
}

// flow returns the tenant's demand in the lane's own track.
func (t *tenant) flow(l *lane) *flow { return t.flowOn(&l.track) }

// flowOn returns the tenant's demand in a track. One that is not known is made
// up for looking at and leaves no trace unless it is registered.
func (t *tenant) flowOn(tr *track) *flow {
	for _, f := range t.flows {
		if f.track == tr {
			return f
		}
	}
	return &flow{tenant: t, lane: tr.lane, track: tr}
}

// registerFlow makes the demand, and its tenant, known.
func (s *State) registerFlow(f *flow) {
	if f.row != nil {
		return
	}
	s.register(f.tenant)
	s.fair.addFlow(f, &flowRow{version: s.version, flow: f, weight: f.tenant.config.weight})
}

// addFlow enters a demand with its row into the state.
func (s *scheduler) addFlow(f *flow, row *flowRow) {
	s.locals++
	f.num, f.row = s.locals, row
	t := f.tenant // places in line must not depend on which lane was known first
	i, _ := slices.BinarySearchFunc(t.flows, f.track, func(other *flow, tr *track) int { return other.track.compare(tr) })
	f.track.flows++
	t.flows = slices.Insert(t.flows, i, f)
	s.flows.Set(row.item())
}

// writeFlow returns the demand's row for writing.
func (s *scheduler) writeFlow(f *flow) *flowRow {
	if f.row.version != s.version {
		row := *f.row
		row.version = s.version
		f.row = &row
		s.flows.Set(row.item())
	}
	return f.row
}

// kind returns the class in which the demand would be served.
func (f *flow) kind() classKind {
	t := f.tenant
	if t.config.preferred > t.activeUpTo(f.lane.rank) {
		return entitled
	}
	return borrowing
}

// queueState is where a source of demand stands: in the order of a class, or held for
// a reason of its tenant's own.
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

// serves says whether entries of the demand may be served that need not wait for
// more of them.
func (f *flow) serves() bool { return !f.ring.empty() && !f.lingers() }

// has says whether the source wants anything.
func (f *flow) has(src source) bool {
	switch src {
	case fromEntries: // of paused groups, too
		return len(f.pausedQueues) > 0 || f.serves()
	case fromReports:
		return f.row.backlog > 0
	}
	return f.queued[src-fromWaiters] > 0
}

// removeFlow drops the row of a demand that wants nothing, and any mark to be seated
// anew: it would be written again.
func (s *scheduler) removeFlow(f *flow) {
	f.dirty = false
	f.track.flows--
	s.flows.Delete(f.row.item())
}
