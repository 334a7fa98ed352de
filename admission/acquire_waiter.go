package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// waitList stores the waiters of all pools, and moves each between its flow's queue, its lock and parking.
// It marks a flow dirty when its waiters change.
type waitList struct {
	*counters
	fair *scheduler
	rows collection.Tree[*waiterRow]
	// queues indexes the queued waiters by flow, source and arrival.
	queues collection.Tree[waiterQueueKey]
	byID   collection.Map[requestKey, *waiter]
}

func newWaitList(c *counters, fair *scheduler) waitList {
	return waitList{counters: c, fair: fair, rows: collection.NewTree(waiterLess), queues: collection.NewTree(waiterQueueKeyLess)}
}

// requestKey identifies a waiter by its request ID.
type requestKey struct {
	pool   uint32
	tenant string
	id     string
}

// A waiter is an Acquire that waits for capacity. It is in its flow's queue, ordered by seq, while a caller
// is attached, it is not parked, and its lock (if any) has room. Outside the queue it keeps its position.
type waiter struct {
	key  WaiterKey
	seq  uint64
	flow *flow
	requestTerms
	requestID string
	digest    uint64
	askedAt   Wall
	lock      *lock      // nil without a lock key
	dedupe    *dedupeKey // nil without a dedupe key
	row       *waiterRow
	// queued means that the waiter is in its flow's queue.
	queued bool
	// lockRank is its lane's rank when it was put into its lock's trees. A policy edit changes a lane's rank in place,
	// which a tree's key must not do; see reorderLocks.
	lockRank uint8
	// end is the result of the wait, or nil while it is waiting.
	end *AcquireResult
}

// waiterRow is the mutable part of a waiter.
type waiterRow struct {
	version uint32
	*waiter
	// until is when the wait times out. detachedUntil is when it ends unless a caller reattaches, or 0 while one
	// is attached. Both are on the lease clock, which stops while there is no leader; see counters.lease.
	until, detachedUntil Instant
	parking              parking
	ticket               TicketRow
	// freedAt is when a key or a lock last stopped blocking the waiter, or 0; see pool.agesByKey. It is also
	// set when a parked waiter with keys or a lock is parked anew.
	freedAt Instant
	// since is when the waiter began to wait, or 0 below feature level 5. It limits how long the waiter may
	// reserve a concurrent bucket; see fair_aside_bound.go.
	since Instant
}

func (k WaiterKey) compare(o WaiterKey) int {
	return cmp.Or(cmp.Compare(k.Index, o.Index), cmp.Compare(k.Position, o.Position))
}

func waiterLess(a, b *waiterRow) bool { return a.key.compare(b.key) < 0 }

func (w *waiter) place() place { return place{w.askedAt, w.seq} }

func (w *waiter) source() source {
	if w.Slotless {
		return fromRateWaiters
	}
	return fromWaiters
}

// attached reports whether a caller is waiting for the result.
func (w *waiter) attached() bool { return w.row.detachedUntil == 0 }

// waiterQueueKey is a waiter's key in waitList.queues.
type waiterQueueKey struct {
	flow   uint64
	source source
	seq    uint64
	waiter *waiter
}

func waiterQueueKeyLess(a, b waiterQueueKey) bool {
	return cmp.Or(cmp.Compare(a.flow, b.flow), cmp.Compare(a.source, b.source), cmp.Compare(a.seq, b.seq)) < 0
}

func (w *waiter) queueKey() waiterQueueKey { return waiterQueueKey{w.flow.num, w.source(), w.seq, w} }

// headWaiter returns the first waiter in the flow's queue for src (ordinary or rate-only waiters), or nil.
func (f *flow) headWaiter(src source) *waiter {
	if src != fromWaiters && src != fromRateWaiters {
		return nil
	}
	return f.firstQueued[src-fromWaiters]
}

// deadline is a waiter's key in pool.deadlines or pool.parked.
type deadline struct {
	at     Instant
	waiter *waiter
}

func deadlineLess(a, b deadline) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return a.waiter.key.compare(b.waiter.key) < 0
}

// ends returns when the wait times out, which can be earlier for a detached waiter.
func (w *waiter) ends() Instant {
	if w.attached() {
		return w.row.until
	}
	return min(w.row.until, w.row.detachedUntil)
}

// activate adds a waiter to its flow's queue, its lock or the parked waiters, whichever applies.
func (wl *waitList) activate(w *waiter) {
	w.indexOutsideQueue(true)
	if w.row.parked() {
		wl.countParked(w, 1)
		return
	}
	if w.lock == nil {
		wl.enqueue(w)
		return
	}
	w.lockRank = w.flow.lockRank()
	w.lock.blocked.Set(w)
	w.flow.locked++
	wl.balanceLock(w.lock)
	wl.fair.markDirty(w.flow)
}

// deactivate undoes activate.
func (wl *waitList) deactivate(w *waiter) {
	w.indexOutsideQueue(false)
	if w.row.parked() {
		wl.countParked(w, -1)
		return
	}
	queued := w.queued
	if queued {
		wl.dequeue(w)
	}
	if w.lock == nil {
		return
	}
	if queued {
		w.lock.admitted.Delete(w)
	} else if _, waited := w.lock.blocked.Delete(w); waited {
		w.flow.locked--
	}
	wl.balanceLock(w.lock)
	wl.fair.markDirty(w.flow)
}

func (w *waiter) indexOutsideQueue(add bool) {
	if w.row.parked() || w.lock != nil {
		setOrDelete(w.flow.tenant.pool.outsideQueues, waiterQueueKey{flow: w.flow.num, seq: w.seq, waiter: w}, add)
	}
}

// firstWaiter returns the flow's earliest attached waiter, whether queued, parked or blocked on a lock, or nil.
func (f *flow) firstWaiter() (first *waiter) {
	if f.locked+f.parked > 0 {
		collection.Ascend(f.tenant.pool.outsideQueues, waiterQueueKey{flow: f.num}, func(key waiterQueueKey) bool {
			first = key.waiter
			return false
		})
	}
	for _, w := range f.firstQueued {
		if w != nil && (first == nil || w.seq < first.seq) {
			first = w
		}
	}
	return first
}

func (wl *waitList) enqueue(w *waiter) {
	w.queued = true
	wl.queues.Set(w.queueKey())
	w.indexKeys(true)
	w.work().indexTurn(1)
	f, k := w.flow, w.source()-fromWaiters
	f.queued[k]++
	if f.queued[k] == 1 || w.seq < f.firstQueued[k].seq {
		f.firstQueued[k] = w
	}
	wl.fair.markDirty(w.flow)
}

func (wl *waitList) dequeue(w *waiter) {
	w.queued = false
	wl.queues.Delete(w.queueKey())
	w.indexKeys(false)
	if w.row.ticket.Key != "" {
		w.work().indexTurn(-1)
		wl.writeWaiter(w).ticket = w.row.ticket.ended()
	}
	f, k := w.flow, w.source()-fromWaiters
	f.queued[k]--
	if f.queued[k] == 0 {
		f.firstQueued[k] = nil
	} else if f.firstQueued[k] == w {
		collection.Ascend(wl.queues, w.queueKey(), func(next waiterQueueKey) bool {
			f.firstQueued[k] = next.waiter
			return false
		})
	}
	wl.fair.markDirty(w.flow)
}

// writeWaiter returns the waiter's row for writing, copied first if a snapshot may hold it.
func (wl *waitList) writeWaiter(w *waiter) *waiterRow {
	if w.row.version != wl.version {
		row := *w.row
		row.version = wl.version
		w.row = &row
		wl.rows.Set(&row)
	}
	return w.row
}

// attach attaches a caller to the waiter, and extends the wait to at least maxWait from now.
func (wl *waitList) attach(w *waiter, maxWait time.Duration) {
	was := w.attached()
	wl.setDeadline(w, max(w.row.until, wl.lease().Add(maxWait)), 0)
	if !was {
		wl.writeWaiter(w).parking = wl.parkingOf(w, wl.t) // it missed refunds and policy changes while detached
		wl.activate(w)
	}
}

func (wl *waitList) setDeadline(w *waiter, until, detached Instant) {
	deadlines := w.flow.tenant.pool.deadlines
	deadlines.Delete(deadline{w.ends(), w})
	row := wl.writeWaiter(w)
	row.until, row.detachedUntil = until, detached
	deadlines.Set(deadline{w.ends(), w})
}

// get returns the waiter with that key, or nil.
func (wl *waitList) get(key WaiterKey) *waiter {
	row, ok := wl.rows.Get(&waiterRow{waiter: &waiter{key: key}})
	if !ok {
		return nil
	}
	return row.waiter
}
