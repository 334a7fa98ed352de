package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
)

// dueIndex stores the due entries of all pools, in their queues and routes. It tells the
// scheduler when a flow's due work changes.
type dueIndex struct {
	*counters
	fair    *scheduler
	entries collection.Tree[entryItem]
	// queued has the queued entries by queue and place, and delayed those that wait for a retry.
	queued, delayed entryTree
	// dueQueues are the rows of the ready queues.
	dueQueues   collection.Tree[queueItem]
	routes      collection.Map[routeKey, *route]
	groupQueues collection.Map[queueName, *queue]
	// grouped are the queues of each named group.
	grouped      collection.Map[groupKey, []*queue]
	pausedGroups collection.Tree[pausedGroup]
}

func newDueIndex(c *counters, fair *scheduler) dueIndex {
	return dueIndex{
		counters: c, fair: fair, entries: collection.NewTree(entryLess),
		queued: collection.NewTree(queueKeyLess), delayed: collection.NewTree(queueKeyLess),
		dueQueues: collection.NewTree(queueLess), pausedGroups: collection.NewTree(pausedGroupLess),
	}
}

// entryState is where an entry is; in exactly one of these.
type entryState uint8

const (
	entryQueued entryState = iota + 1
	entryClaimed
	entryDead
)

// dueEntry is an entry of the due-work index, keyed by tenant and key. While it
// is queued it also stands in line or delayed.
type dueEntry struct {
	version  uint32
	state    entryState
	delayed  bool
	relative bool
	// unstarted counts how often it was given back unstarted.
	unstarted uint8
	// occurrence tells an occurrence that died from its recurring entry; 0 for every
	// other entry.
	occurrence uint64
	// attempts counts those begun.
	attempts    int32
	maxAttempts int32
	// dedupe means that finishing with DONE leaves a receipt.
	dedupe bool
	// throttles counts consecutive 429s that doubled its delay.
	throttles uint8
	// givenAttempts and given are max_attempts and the due time or delay as
	// given, by which a repeated Schedule is known.
	givenAttempts int32
	given         int64
	// queue is the one it stands in, or stood in when it was claimed.
	queue *queue
	retry *RetryPolicy
	// recur is how it comes back, nil if it does not.
	recur    *recurrence
	key      string
	category string
	// due is when it may be claimed next. first and seq are its place in line:
	// when it first came due, then the order of arrival. Of a dead one seq is its
	// place among the dead.
	due, first Wall
	seq        uint64
	claim      permitKey
	// extra is what failed attempts left, a pending rerun and the terms; nil without any.
	extra *entryExtra
}

// entryItem keys an entry in State.entries.
type entryItem struct {
	tenant     uint64
	key        string
	occurrence uint64
	row        *dueEntry
}

func entryLess(a, b entryItem) bool {
	if a.tenant != b.tenant {
		return a.tenant < b.tenant
	}
	if a.key != b.key {
		return a.key < b.key
	}
	return a.occurrence < b.occurrence
}

func (e *dueEntry) item() entryItem { return entryItem{e.flow().tenant.num, e.key, e.occurrence, e} }

func (e *dueEntry) place() place { return place{e.first, e.seq} }
func (e *dueEntry) flow() *flow  { return e.queue.route.flow }

// entry returns the tenant's entry of that key, or nil.
func (x *dueIndex) entry(t *tenant, key string) *dueEntry { return x.occurrence(t, key, 0) }

// occurrence returns the entry, or with a letter one that died of its
// occurrences, or nil.
func (x *dueIndex) occurrence(t *tenant, key string, occurrence uint64) *dueEntry {
	if !t.known() {
		return nil
	}
	found, _ := x.entries.Get(entryItem{tenant: t.num, key: key, occurrence: occurrence})
	return found.row
}

// writeEntry returns the entry for writing. While it is queued its keys must not
// change.
func (x *dueIndex) writeEntry(e *dueEntry) *dueEntry {
	if e.version == x.version {
		return e
	}
	row := *e
	row.version = x.version
	x.entries.Set(row.item())
	return &row
}

// insertEntry adds a row that is not in the index.
func (x *dueIndex) insertEntry(e *dueEntry) {
	x.entries.Load(e.item()) // Set, without a search for what comes last: all of a snapshot does
	f := e.flow()
	p := f.tenant.pool
	p.entries++
	p.mostEntries.move(f.tenant.entries, f.tenant.entries+1)
	f.tenant.entries++
	f.lane.entries++
	if e.dedupe {
		p.dedupeEntries++
	}
	if e.terms().costly() {
		p.costlyEntries++
	}
	p.categoryUse[e.category]++
	if e.state == entryDead {
		p.deadLetters.Set(deadKey{e.seq, e})
	}
}

// removeEntry drops a row that is in no queue.
func (s *State) removeEntry(e *dueEntry) {
	s.due.entries.Delete(e.item())
	f := e.flow()
	p := f.tenant.pool
	p.entries--
	p.mostEntries.move(f.tenant.entries, f.tenant.entries-1)
	f.tenant.entries--
	f.lane.entries--
	if e.dedupe {
		p.dedupeEntries--
	}
	if e.terms().costly() {
		p.costlyEntries--
	}
	if p.categoryUse[e.category]--; p.categoryUse[e.category] == 0 {
		delete(p.categoryUse, e.category)
	}
	if e.state == entryDead {
		p.deadLetters.Delete(deadKey{seq: e.seq})
	}
	s.noteIdle(f.tenant)
}

// occurrences returns the tenant's entry of that key and all letters of it.
func (x *dueIndex) occurrences(t *tenant, key string) (all []*dueEntry) {
	if !t.known() {
		return nil
	}
	collection.Ascend(x.entries, entryItem{tenant: t.num, key: key}, func(i entryItem) bool {
		same := i.tenant == t.num && i.key == key
		if same {
			all = append(all, i.row)
		}
		return same
	})
	return all
}

// claimed returns the entry that is claimed by what is held and not cancelled.
func (x *dueIndex) claimed(ref permitRef) *dueEntry {
	return x.occurrence(ref.permit.flow.tenant, ref.entry(), ref.occurrence())
}

// Attempt is an attempt at an entry that failed.
type Attempt struct {
	// Number counts from 1.
	Number int32
	// Outcome is OutcomeFailed, OutcomeDead, OutcomeExpired or OutcomeDeadlineExceeded.
	Outcome Outcome
	EndedAt Wall
	// WorkerID is who held the claim, as the worker called itself.
	WorkerID string
}

// keptAttempts is how many failed attempts of an entry are remembered.
const keptAttempts = 8

// entryExtra is what failed attempts left of an entry: most entries have none. It is
// never changed, only replaced, so that rows may share it.
type entryExtra struct {
	// attempts are the latest ones, in their order. They outlive a redrive, not an
	// occurrence.
	attempts []Attempt
	// diedAt and deadSince are when it died, by either clock, while it is dead.
	diedAt    Wall
	deadSince Instant
	// redriven says that its place in line is that of its redrive; firstDue is
	// then when it first came due.
	redriven bool
	firstDue Wall
	// rerun is as rare as a failure, and is kept here so that dueEntry stays small.
	rerun *rerun
	// terms are here for the same reason.
	terms terms
}

// noteFailure remembers an attempt that failed. The row must be writable.
func (e *dueEntry) noteFailure(a Attempt) {
	next := entryExtra{}
	if e.extra != nil {
		next = *e.extra
	}
	kept := next.attempts[max(0, len(next.attempts)+1-keptAttempts):]
	next.attempts = slices.Concat(kept, []Attempt{a})
	e.extra = &next
}

// history returns the latest failed attempts. It must not be changed.
func (e *dueEntry) history() []Attempt {
	if e.extra == nil {
		return nil
	}
	return e.extra.attempts
}

// firstDue returns when the entry, or this occurrence of it, first came due.
func (e *dueEntry) firstDue() Wall {
	if e.extra != nil && e.extra.redriven {
		return e.extra.firstDue
	}
	return e.first
}
