package admission

import (
	"hash/fnv"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/idempotency"
)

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

// finishClaim ends a claim on an entry as its worker, or its absence, says. at is
// when the attempt ended.
func (s *State) finishClaim(ref permitRef, outcome Outcome, hit bool, at Wall) {
	e := s.due.claimed(ref)
	if outcome == OutcomeDone && e.dedupe {
		t := e.flow().tenant
		s.issueReceipt(t.pool, &idempotency.Receipt{Tenant: t.id, Key: e.key})
	}
	if r := e.pendingRerun(); r != nil {
		s.startRerun(e, r)
		return
	}
	if outcome == OutcomeDone && e.recur == nil {
		s.removeEntry(e)
		return
	}
	e = s.due.writeEntry(e)
	e.claim = permitKey{}
	if outcome != OutcomeThrottled {
		e.throttles = 0
	}
	if outcome == OutcomeNotStarted {
		if e.unstarted < freeReturns {
			e.unstarted++
			e.attempts--
			s.due.queueAgain(e, e.due)
			return
		}
		outcome = OutcomeFailed
	}
	switch {
	case outcome == OutcomeDone:
		s.due.recur(e, hit, at)
	case outcome == OutcomeThrottled:
		e.attempts--
		s.due.queueAgain(e, e.due)
	default:
		e.noteFailure(Attempt{Number: e.attempts, Outcome: outcome, EndedAt: at, WorkerID: ref.permit.worker})
		s.retry(e, outcome, at)
	}
}

// retry queues an entry whose attempt failed at that time, or buries it.
func (s *State) retry(e *dueEntry, outcome Outcome, at Wall) {
	if outcome == OutcomeDead || e.attempts >= e.maxAttempts {
		s.deadLetter(e, at)
		return
	}
	s.due.queueAgain(e, at.Add(backoff(e.retry, e.key, e.attempts)))
}

// freeReturns is how often an entry may be given back unstarted.
const freeReturns = 3

func (x *dueIndex) queueAgain(e *dueEntry, due Wall) {
	e.state, e.due = entryQueued, due
	x.enqueue(e)
}

// recur queues the next occurrence of a recurring entry whose claim ended at that
// time.
func (x *dueIndex) recur(e *dueEntry, hit bool, at Wall) {
	next, due := e.recur.following(e.first, hit, at)
	e.recur = &next
	x.seq++
	e.seq = x.seq
	e.attempts, e.unstarted, e.extra = 0, 0, extraOf(e.terms())
	e.first = due
	x.queueAgain(e, due)
}

// backoff is how long an entry waits after its n-th attempt failed: base·2^(n-1),
// at most max, half of it fixed and half by a hash ("equal jitter"), so that
// what failed together does not return together.
func backoff(r *RetryPolicy, key string, n int32) time.Duration {
	d := r.Max
	if shift := n - 1; shift < 40 && r.Base<<shift>>shift == r.Base {
		d = min(r.Base<<shift, r.Max)
	}
	h := fnv.New64a()
	h.Write([]byte(key))
	h.Write([]byte{byte(n), byte(n >> 8), byte(n >> 16), byte(n >> 24)})
	spread := uint64(d - d/2)
	return d/2 + time.Duration(h.Sum64()%(spread+1))
}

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
