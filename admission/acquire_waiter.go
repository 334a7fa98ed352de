package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// waiters stores the waiters of all pools, and moves each between its flow's queue, its lock
// and parking. It tells the scheduler when a flow's waiters change.
type waitList struct {
	*counters
	fair *scheduler
	rows collection.Tree[*waiterRow]
	// queues has the queued ones by flow, source and arrival.
	queues collection.Tree[waiterQueueKey]
	byID   collection.Map[requestKey, *waiter]
}

func newWaitList(c *counters, fair *scheduler) waitList {
	return waitList{counters: c, fair: fair, rows: collection.NewTree(waiterLess), queues: collection.NewTree(waiterQueueKeyLess)}
}

// requestKey finds a waiter by its request id.
type requestKey struct {
	pool   uint32
	tenant string
	id     string
}

// A waiter is an Acquire in line. It stands in the queue of its demand by its
// place in line while somebody listens for it and its lock, if it needs one, has
// room; else it only keeps its place.
type waiter struct {
	key  WaiterKey
	seq  uint64
	flow *flow
	limit.Usage
	ttl    time.Duration
	settle bool
	// rateOnly says that it takes tokens only.
	rateOnly  bool
	requestID string
	digest    uint64
	worker    string
	nonce     uint64
	askedAt   Wall
	lock      *lock // that it needs, or nil
	job       *job  // that it is to do, or nil
	jobKey    string
	row       *waiterRow
	// queued says whether it is in the demand's queue.
	queued bool
	// end is how the wait ended, nil while it is in line.
	end *AcquireResult
}

// waiterRow is what of a waiter changes.
type waiterRow struct {
	version uint32
	*waiter
	// until is when the wait is over; detached, if not 0, when it is over because
	// nobody came back. Both are on the lease clock.
	until, detached Instant
	// parked is until when it waits for a KEY bucket outside its queue, or 0.
	parked Instant
}

func (k WaiterKey) compare(o WaiterKey) int {
	return cmp.Or(cmp.Compare(k.Index, o.Index), cmp.Compare(k.Position, o.Position))
}

func waiterLess(a, b *waiterRow) bool { return a.key.compare(b.key) < 0 }

func (w *waiter) place() place { return place{w.askedAt, w.seq} }

func (w *waiter) source() source {
	if w.rateOnly {
		return fromRateWaiters
	}
	return fromWaiters
}

// attached says whether somebody listens.
func (w *waiter) attached() bool { return w.row.detached == 0 }

// waiterQueueKey is a waiter's key in State.queues.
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

// headWaiter returns the first waiter in the source's queue, or nil.
func (f *flow) headWaiter(src source) *waiter {
	if src != fromWaiters && src != fromRateWaiters {
		return nil
	}
	return f.firstQueued[src-fromWaiters]
}

// shortWaiter returns a head of the demand's queues that came before a place in
// line and lacks tokens of the tenant, or nil.
func (f *flow) shortWaiter(seq uint64, now Instant) *waiter {
	for src := fromWaiters; src <= fromRateWaiters; src++ {
		w := f.headWaiter(src)
		if w == nil || w.seq >= seq {
			continue
		}
		if why, _ := f.tenant.rateReason(&w.Usage, now); why != ReasonNone {
			return w
		}
	}
	return nil
}

// deadline is a waiter's key in pool.deadlines.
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

// ends returns when the wait is over, whoever listens.
func (w *waiter) ends() Instant {
	if w.attached() {
		return w.row.until
	}
	return min(w.row.until, w.row.detached)
}

// activate lets a waiter into its demand's queue, or to its lock.
func (wl *waitList) activate(w *waiter) {
	if w.row.parked != 0 {
		wl.countParked(w, 1)
		return
	}
	if w.lock == nil {
		wl.enqueue(w)
		return
	}
	w.lock.held.Set(w)
	w.flow.locked++
	wl.balanceLock(w.lock)
	wl.fair.markDirty(w.flow)
}

// deactivate takes a waiter out of its demand's queue, or from its lock.
func (wl *waitList) deactivate(w *waiter) {
	if w.row.parked != 0 {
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
		w.lock.open.Delete(w)
	} else if _, waited := w.lock.held.Delete(w); waited {
		w.flow.locked--
	}
	wl.balanceLock(w.lock)
	wl.fair.markDirty(w.flow)
}

func (wl *waitList) enqueue(w *waiter) {
	w.queued = true
	wl.queues.Set(w.queueKey())
	f, k := w.flow, w.source()-fromWaiters
	if f.queued[k]++; f.queued[k] == 1 || w.seq < f.firstQueued[k].seq {
		f.firstQueued[k] = w
	}
	wl.fair.markDirty(w.flow)
}

func (wl *waitList) dequeue(w *waiter) {
	w.queued = false
	wl.queues.Delete(w.queueKey())
	f, k := w.flow, w.source()-fromWaiters
	if f.queued[k]--; f.queued[k] == 0 {
		f.firstQueued[k] = nil
	} else if f.firstQueued[k] == w {
		collection.Ascend(wl.queues, w.queueKey(), func(next waiterQueueKey) bool {
			f.firstQueued[k] = next.waiter
			return false
		})
	}
	wl.fair.markDirty(w.flow)
}

// writeWaiter returns the waiter's row for writing.
func (wl *waitList) writeWaiter(w *waiter) *waiterRow {
	if w.row.version != wl.version {
		row := *w.row
		row.version = wl.version
		w.row = &row
		wl.rows.Set(&row)
	}
	return w.row
}

// attach notes that somebody listens again, and for how long.
func (wl *waitList) attach(w *waiter, maxWait time.Duration) {
	was := w.attached()
	wl.setDeadline(w, max(w.row.until, wl.lease().Add(maxWait)), 0)
	if !was {
		wl.writeWaiter(w).parked = wl.parksUntil(w) // refunds and policies have passed it by
		wl.activate(w)
	}
}

func (wl *waitList) setDeadline(w *waiter, until, detached Instant) {
	deadlines := w.flow.tenant.pool.deadlines
	deadlines.Delete(deadline{w.ends(), w})
	row := wl.writeWaiter(w)
	row.until, row.detached = until, detached
	deadlines.Set(deadline{w.ends(), w})
}

// get returns the waiter of that key, or nil.
func (wl *waitList) get(key WaiterKey) *waiter {
	row, ok := wl.rows.Get(&waiterRow{waiter: &waiter{key: key}})
	if !ok {
		return nil
	}
	return row.waiter
}
