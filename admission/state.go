package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// State is the admission state machine. In a running cluster only Apply changes what it holds. It has no lock: one
// goroutine at a time may apply, and none may read meanwhile.
//
// Most replicated state is rows in copy-on-write trees. A row is written in place unless a snapshot may hold
// it; the write methods then copy it first. A snapshot also has the small remainder, such as the counters and
// the policy. Indexes are not exported: Restore rebuilds them from the rows.
type State struct {
	counters

	policy    Policy
	draining  Policy // removed pools and lanes that are not empty yet
	revision  int64
	appliedAt Wall
	appliedBy string
	revisions []RevisionRow // earlier policies, oldest first
	pools     registry
	moves     moveTable
	secret    string
	memory    memoryAccount
	tasks     [stepStages][]task

	tenants   collection.Tree[tenantItem]
	overrides collection.Tree[*overrideRow]
	// lastOverride is a B-tree hint that speeds up the writes of one call, whose tenant IDs are often adjacent.
	lastOverride collection.Hint
	dones        collection.Tree[*doneRow]

	// These parts own their rows and indexes, and cannot reach the State.
	fair    scheduler
	due     dueIndex
	waiters waitList
	permits permitTable
	jumps   ClockRow

	// These belong to the log entry that is being applied, or was applied last.
	boundaries []Boundary
	batches    []poolBatch
	probes     []probe
	waitEnds   []WaitEnd
	permitEnds []PermitEnd
	lateness   []Lateness
}

// counters are the clocks and sequence numbers that all parts of a State share.
type counters struct {
	index uint64
	t     Instant
	w     Wall
	// leaseOffset is the total time without a leader; see lease.
	leaseOffset  time.Duration
	epoch        uint16
	featureLevel FeatureLevel
	// grants rises with each permit or batch part granted, and supplies its fence. positions counts the permits,
	// parts and waiters that the current log entry has added, and numbers them.
	grants    int64
	positions uint32
	// seq breaks ties by arrival.
	seq uint64
	// locals numbers the flows within this process. It is not replicated.
	locals uint64
	// version is incremented by each Snapshot and View. A row with the current version is in no snapshot, and can
	// be written in place.
	version uint32
}

// registry is the pools, in the order of the policy, followed by the draining ones.
type registry struct {
	list  []*pool
	names map[string]*pool
	// nums is the last number given to a pool.
	nums uint32
}

// byName returns the pool if the cluster serves it, or nil. A pool that is sealed for a move counts as not served.
func (r *registry) byName(name string) *pool {
	if p := r.names[name]; p != nil && p.move < MoveSealed {
		return p
	}
	return nil
}

// New returns an empty state: no policy, no pools, at instant 0 and feature level 1.
func New() *State {
	s := &State{
		counters: counters{featureLevel: Level1},
		tasks:    newTasks(),
		pools:    registry{names: map[string]*pool{}},
		tenants:  collection.NewTree(tenantLess), overrides: collection.NewTree(overrideLess), dones: collection.NewTree(doneLess),
	}
	s.memory.pools, s.memory.featureLevel = &s.pools, &s.featureLevel
	s.due = newDueIndex(&s.counters, &s.fair)
	s.fair = newScheduler(&s.counters)
	s.waiters = newWaitList(&s.counters, &s.fair)
	s.permits = newPermitTable(&s.counters)
	return s
}

// Index returns the index of the last log entry that was applied.
func (s *State) Index() uint64 { return s.index }

// JobCount returns the number of jobs in all pools, including claimed and dead-lettered ones.
func (s *State) JobCount() int { return s.due.jobs.Len() }

// Now returns the cluster time and wall time of the last log entry that was applied.
func (s *State) Now() (Instant, Wall) { return s.t, s.w }

// Policy returns the policy in force, its revision (0 before the first), and when it was applied. The
// caller must not modify the policy.
func (s *State) Policy() (p Policy, revision int64, appliedAt Wall) {
	return s.policy, s.revision, s.appliedAt
}

// Deadline returns the earliest instant at which time alone affects a holder or waiter: a permit expires, a
// wait or a report ends, tokens refill, an event stream changes, or due times need repair. It is the present
// while any of the tasks is pending. The caller must apply a log entry then, even one without operations.
func (s *State) Deadline() (at Instant, ok bool) {
	at = s.jumps.deadline(s.t)
	if s.stepsPending() {
		at = min(at, s.t)
	}
	for _, p := range s.pools.list {
		if s.memory.tight || p.awaitingMemory.Len() > 0 { // only log entries drop expired rows, and a refused call needs none
			at = min(at, s.t.Add(time.Second))
		}
		at = min(at, s.deadline(p), s.streamDeadline(p))
	}
	return at, at != logtime.Never
}

func (s *State) deadline(p *pool) Instant {
	at := logtime.Never
	if first, ok := p.expiries.Min(); ok {
		at = first.at.Add(s.leaseOffset)
	}
	if first, ok := p.graceEnds.Min(); ok {
		at = min(at, first.at.Add(s.leaseOffset))
	}
	if first, ok := p.deadlines.Min(); ok {
		at = min(at, first.at.Add(s.leaseOffset))
	}
	if first, ok := p.reports.Min(); ok {
		at = min(at, first.at)
	}
	if first, ok := p.waiterWakeups.Min(); ok {
		at = min(at, max(first.at, 0))
	}
	if p.waiting > 0 && p.yieldStale(s.t, s.w) {
		return s.t
	}
	if first, ok := p.parked.Min(); ok {
		at = min(at, first.at)
	}
	if first, ok := p.leases.Min(); ok {
		at = min(at, first.at)
	}
	if _, wakes := p.firstFitting(p.buckets.View(s.t), 0); wakes || p.parksBacklog() {
		return s.t
	}
	if p.waiting == 0 {
		return at
	}
	return min(at, p.values.nextTimer(), s.waitersChangeAt(p))
}

// Due returns the next wall time at which a job comes due that is not counted as due yet, a batch stops waiting to
// fill, a bucket's window ends while work waits, or a job is to be dead-lettered. As for Deadline, the caller must
// apply a log entry then, so that queue depths are accurate without polls. It must repeat that until everything due is
// counted.
func (s *State) Due() (w Wall, ok bool) {
	for _, p := range s.pools.list {
		if first, found := p.nextDueAt(); found && (!ok || first < w) {
			w, ok = first, true
		}
		if first, found := p.lingering.Min(); found && (!ok || first.at < w) {
			w, ok = first.at, true
		}
		for c := range p.buckets.Windows() { // wakeups are in cluster time, so they only estimate when a window ends
			if p.waiting+p.jobs > 0 && c.End > s.w && (!ok || c.End < w) {
				w, ok = c.End, true
			}
		}
		for _, l := range p.lanes {
			if first, found := l.reviews.Min(); found && (!ok || first.at < w) {
				w, ok = first.at, true
			}
		}
		if first, found := p.jobDeadlines.first(); found && (!ok || first.at.first < w) {
			w, ok = first.at.first, true
		}
		if first, found := p.nextOversized(); found && (!ok || first.at < w) {
			w, ok = first.at, true
		}
	}
	return w, ok
}

// nextDueAt returns the earliest due time of the pool's jobs that are not yet counted as due.
func (p *pool) nextDueAt() (w Wall, ok bool) {
	for _, l := range p.lanes {
		for _, tree := range []queuesDue{l.dormant.Firsts, l.counting} {
			if first, found := tree.Min(); found && (!ok || first.at.first < w) {
				w, ok = first.at.first, true
			}
		}
	}
	return w, ok
}
