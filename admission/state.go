package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// State is everything that admission knows. It changes through Apply alone; its
// other methods look. It has no lock: one goroutine at a time may apply, and none
// may look meanwhile.
//
// What is replicated stands in rows, in copy-on-write trees. A row is written in
// place unless a snapshot still holds it: then it is copied first (see the
// version that each row carries, and the write methods). All else is index: it
// follows from the rows, and Restore builds it anew.
type State struct {
	index       uint64
	t           Instant
	w           Wall
	leaseOffset time.Duration
	epoch       uint16

	featureLevel FeatureLevel
	// grants counts permits, for fences; positions those of the present entry;
	// seq gives out places in line.
	grants    int64
	positions uint32
	seq       uint64

	policy    Policy
	draining  Policy // what else there is until it is empty
	revision  int64
	appliedAt Wall
	appliedBy string
	past      []RevisionRow // the policies before, oldest first
	pools     registry

	rows
	// version is that of rows that no snapshot holds.
	version uint32

	line, delayed spots
	nodes         collection.Tree[nodeHolding]
	queues        collection.Tree[queueSpot]
	waitersByID   collection.Map[requestKey, *waiter]
	routes        collection.Map[routeKey, *route]
	groupQueues   collection.Map[queueKey, *queue]
	// grouped are the queues of each named group.
	grouped collection.Map[groupKey, []*queue]
	// lastPut is where in puts the last row went: those of a call are often neighbours.
	lastPut collection.Hint
	// locals gives out numbers to what only this process knows.
	locals uint64
	// unsettled are the demands to be seated anew.
	unsettled []*demand
	// polled says that the present dispatch serves polls.
	polled bool
	// turn is whose it is in the present dispatch, and overtaken says that somebody
	// entered an order whose turn it was before.
	turn      int
	overtaken bool
	entering  []entrant
	// waitEnds are those of the last entry.
	waitEnds []WaitEnd
	// stirred are the classes marked for rest.
	stirred []*class
	// contests are those of the entry that is being applied.
	contests []contest
	// boundaries are those of the entry that is being applied.
	boundaries []Boundary
	// glances are those of the entry that is being applied.
	glances []glance
}

// rows are the copy-on-write trees, sorted by key. Where there are many rows the first
// part of a key stands beside the row: a search that read each row that it passes would
// miss the cache each time.
type rows struct {
	puts      collection.Tree[*putRow]
	tenants   collection.Tree[tenantItem]
	demands   collection.Tree[demandItem]
	dueQueues collection.Tree[queueItem]
	// pausedGroups are rows that never change.
	pausedGroups collection.Tree[pausedGroup]
	entries      collection.Tree[entryItem]
	permits      collection.Tree[permitItem]
	parts        collection.Tree[partItem]
	ended        collection.Tree[endedItem]
	waiters      collection.Tree[*waiterRow]
	dones        collection.Tree[*doneRow]
}

func newRows() rows {
	return rows{
		puts:         collection.NewTree(putLess),
		tenants:      collection.NewTree(tenantLess),
		demands:      collection.NewTree(demandItemLess),
		dueQueues:    collection.NewTree(queueLess),
		pausedGroups: collection.NewTree(pausedGroupLess),
		entries:      collection.NewTree(entryLess),
		permits:      collection.NewTree(permitLess),
		parts:        collection.NewTree(partLess),
		ended:        collection.NewTree(endedLess),
		waiters:      collection.NewTree(waiterLess),
		dones:        collection.NewTree(doneLess),
	}
}

// copy returns the trees as they are, without copying a row.
func (r *rows) copy() rows {
	return rows{
		puts:         collection.Clone(r.puts),
		tenants:      collection.Clone(r.tenants),
		demands:      collection.Clone(r.demands),
		dueQueues:    collection.Clone(r.dueQueues),
		pausedGroups: collection.Clone(r.pausedGroups),
		entries:      collection.Clone(r.entries),
		permits:      collection.Clone(r.permits),
		parts:        collection.Clone(r.parts),
		ended:        collection.Clone(r.ended),
		waiters:      collection.Clone(r.waiters),
		dones:        collection.Clone(r.dones),
	}
}

// registry is the pools, in the order of the policy.
type registry struct {
	list  []*pool
	names map[string]*pool
	// nums is the last number given to a pool.
	nums uint32
}

func (r *registry) byName(name string) *pool { return r.names[name] }

// New returns an empty state: no policy, no pools, at instant 0 and feature level 1.
func New() *State {
	return &State{
		featureLevel: Level1,

		pools:   registry{names: map[string]*pool{}},
		rows:    newRows(),
		line:    collection.NewTree(spotLess),
		delayed: collection.NewTree(spotLess),
		nodes:   collection.NewTree(nodeHoldingLess),
		queues:  collection.NewTree(queueSpotLess),
	}
}

// Index returns the index of the last entry that was applied.
func (s *State) Index() uint64 { return s.index }

// EntryCount returns how many due-work entries all pools hold, claimed and dead ones included.
func (s *State) EntryCount() int { return s.entries.Len() }

// Now returns the moment of the last entry that was applied.
func (s *State) Now() (Instant, Wall) { return s.t, s.w }

// Policy returns the policy in force, its revision (0 before the first), and
// when it was applied. It must not be changed.
func (s *State) Policy() (p Policy, revision int64, appliedAt Wall) {
	return s.policy, s.revision, s.appliedAt
}

// Deadline returns the earliest instant at which time alone changes something for
// somebody who holds or waits: a permit expires, a wait or a report ends, tokens
// come, or an event stream changes. Time must move on then, if only by an entry without operations.
func (s *State) Deadline() (at Instant, ok bool) {
	at = logtime.Never
	for _, p := range s.pools.list {
		at = min(at, s.deadline(p), s.streamDeadline(p))
	}
	return at, at != logtime.Never
}

func (s *State) deadline(p *pool) Instant {
	at := logtime.Never
	if first, any := p.expiries.Min(); any {
		at = first.at.Add(s.leaseOffset)
	}
	if first, any := p.deadlines.Min(); any {
		at = min(at, first.at.Add(s.leaseOffset))
	}
	if first, any := p.reports.Min(); any {
		at = min(at, first.at)
	}
	if first, any := p.waiterRates.Min(); any {
		at = min(at, first.at)
	}
	if p.waiting > 0 && p.yieldStale(s.t, s.w) {
		return s.t
	}
	if first, any := p.parked.Min(); any {
		at = min(at, first.at)
	}
	if first, waits := p.firstWaiter(s.t); waits { // what it waited behind may have ended
		at = min(at, tokensReadyAt(first, s.t))
	}
	return min(at, p.categoryTokensAt(s.t))
}

// Due returns when, by the wall clock, something comes due that is not known as
// due yet, entries have waited long enough for a batch, or one reaches its deadline: time must move on then
// as well, so that depths are true where nobody polls, and goes on until all that
// came due at once is known.
func (s *State) Due() (w Wall, ok bool) {
	for _, p := range s.pools.list {
		if first, any := p.comesDue(); any && (!ok || first < w) {
			w, ok = first, true
		}
		if first, any := p.lingering.Min(); any && (!ok || first.at < w) {
			w, ok = first.at, true
		}
		for c := range p.buckets.Windows() { // what waits for a window only has a prediction of its end
			if p.waiting+p.entries > 0 && c.End > s.w && (!ok || c.End < w) {
				w, ok = c.End, true
			}
		}
		if first, any := p.entryDeadlines.Min(); any && (!ok || first.at < w) {
			w, ok = first.at, true
		}
	}
	return w, ok
}

// comesDue returns when the next entry of the pool comes due that is not known as
// due yet.
func (p *pool) comesDue() (w Wall, ok bool) {
	for _, l := range p.lanes {
		for _, tree := range []queuesDue{l.dormant, l.ripening} {
			if first, any := tree.Min(); any && (!ok || first.at.first < w) {
				w, ok = first.at.first, true
			}
		}
	}
	return w, ok
}
