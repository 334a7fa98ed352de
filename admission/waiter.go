package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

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

// shortBefore returns the head of the demand's other queue, if it came before the
// source's own and lacks tokens of the tenant: both need them.
func (s *scheduler) shortBefore(f *flow, src source) *waiter {
	own := f.headWaiter(src)
	if own == nil {
		return nil
	}
	return f.shortWaiter(own.seq, s.t)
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

// addWaiter puts an ask in line.
func (s *State) addWaiter(a *pendingAcquire) {
	op, f := a.op, a.flow
	s.registerFlow(f)
	s.positions++
	s.seq++
	w := &waiter{
		key: WaiterKey{s.index, s.positions}, seq: s.seq, flow: f, Usage: op.usage(), ttl: op.TTL, settle: op.Settle,
		rateOnly: op.RateOnly, requestID: op.RequestID, digest: op.digest(), worker: op.WorkerID, nonce: op.Nonce,
		askedAt: s.w, lock: f.tenant.lockFor(op.LockKey), job: f.tenant.jobFor(op.DedupeKey), jobKey: op.DedupeKey,
	}
	if !s.featureLevel.has(waitersKeepCategory) {
		w.Category = ""
	}
	s.insertWaiter(w, &waiterRow{version: s.version, waiter: w, until: s.lease().Add(op.MaxWait), parked: s.waiters.parksUntil(w)})
	a.result.Decision.Waiter = w.key
	s.fair.requeue(f)
}

// insertWaiter enters a waiter with its row into the state.
func (s *State) insertWaiter(w *waiter, row *waiterRow) {
	w.row = row
	s.waiters.rows.Load(row)
	t := w.flow.tenant
	t.pool.waiting++
	t.pool.mostWaiting.move(t.waiting, t.waiting+1)
	t.waiting++
	w.flow.lane.waiters++
	w.indexCost(true)
	t.pool.deadlines.Set(deadline{w.ends(), w})
	if w.requestID != "" {
		s.waiters.byID.Set(requestKey{t.pool.num, t.id, w.requestID}, w)
	}
	if w.lock != nil {
		w.lock.waiters++
	}
	if w.job != nil {
		w.job.waiters = append(w.job.waiters, w)
	}
	s.setIdle(t, 0, false)
	if w.attached() {
		s.waiters.activate(w)
	}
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

// detachedFor is how long a waiter that nobody listens for keeps its place.
const detachedFor = 5 * time.Second

// detach notes that nobody listens for the waiter. One that can't be found again
// ends at once.
func (s *State) detach(w *waiter) {
	if w.requestID == "" {
		s.endWait(w, s.refusalOf(w))
		return
	}
	if w.attached() {
		s.waiters.setDeadline(w, w.row.until, s.lease().Add(detachedFor))
		s.waiters.deactivate(w)
	}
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

// detachAll is for a new leader, to whom nobody listens yet.
func (s *State) detachAll() {
	var all []*waiter
	collection.Scan(s.waiters.rows, func(row *waiterRow) bool {
		all = append(all, row.waiter)
		return true
	})
	for _, w := range all {
		s.detach(w)
	}
}

// get returns the waiter of that key, or nil.
func (wl *waitList) get(key WaiterKey) *waiter {
	row, ok := wl.rows.Get(&waiterRow{waiter: &waiter{key: key}})
	if !ok {
		return nil
	}
	return row.waiter
}

// endWait takes the waiter out of the state and tells how its wait ended.
func (s *State) endWait(w *waiter, d Decision) *AcquireResult {
	if w.attached() {
		s.waiters.deactivate(w)
	}
	t := w.flow.tenant
	s.waiters.rows.Delete(w.row)
	t.pool.waiting--
	t.pool.mostWaiting.move(t.waiting, t.waiting-1)
	t.waiting--
	w.flow.lane.waiters--
	w.indexCost(false)
	t.pool.deadlines.Delete(deadline{w.ends(), w})
	if w.requestID != "" {
		s.waiters.byID.Delete(requestKey{t.pool.num, t.id, w.requestID})
	}
	w.leaveLock()
	w.leaveJob()
	s.noteIdle(t)
	w.end = &AcquireResult{Decision: d}
	s.waitEnds = append(s.waitEnds, WaitEnd{w.key, t.pool.name, t.id, w.end})
	return w.end
}

// refusalOf returns why the waiter is not granted now. A poll may have brought a waiter
// forward that came with due entries of its demand: then that held it, though it comes
// later now. One that is to be served by the next entry is held by its own place.
func (s *State) refusalOf(w *waiter) Decision {
	c := s.checkLimits(w.flow, w.need(), s.t)
	if p := c.pool; c.reason == ReasonNone && p.reserved &&
		(w.flow.goesAfter(w.need(), p.reserver) || p.reserver.Flow.headWaiter(p.reserver.Source) == w) {
		c = s.newLimitCheck(w.flow, w.need(), s.t)
		c.holder = &p.reserver
		c.run()
	}
	if c.reason == ReasonNone && (w.row.parked != 0 || c.pool.hasTracks()) { // it has only just become free to go
		c.add(cmp.Or(onlyIf(w.row.parked != 0, KeyRate), PoolRate), Limit{Name: "waiting", Scope: ScopePool, Asked: 1}, logtime.Never)
	}
	return Decision{Shed: c.shed()}
}

// reviewWaiters looks again at so many waiters, those of some tenants, after their
// policy changed: what can never be granted any more is told so.
func (s *State) reviewWaiters(left int64, whose func(*tenant) bool) {
	if left == 0 {
		return
	}
	var lost []*waiter
	collection.Scan(s.waiters.rows, func(row *waiterRow) bool {
		w := row.waiter
		if !whose(w.flow.tenant) {
			return true
		}
		left--
		if s.checkLimits(w.flow, w.need(), s.t).final {
			lost = append(lost, w)
		}
		return left > 0
	})
	s.endTogether(lost)
}

// endTogether ends waits, all told what held them before any ends: it may be another
// of them.
func (s *State) endTogether(all []*waiter) {
	decisions := make([]Decision, len(all))
	for i, w := range all {
		decisions[i] = s.refusalOf(w)
	}
	for i, w := range all {
		s.endWait(w, decisions[i])
	}
}

// endLimit bounds the waits whose time is up that end in one log entry; the next goes
// on. Each is told all that held it, which costs more than a permit that expires.
const endLimit = 500

// endWaits ends the waits whose time is up and that this entry could not grant, a
// bounded number; the next entry goes on, from another pool.
func (s *State) endWaits() {
	budget, n := endLimit, len(s.pools.list)
	for i := range n {
		p := s.pools.list[(int(s.index%uint64(n))+i)%n]
		budget = s.endWaitsOf(p, budget)
		p.reserved, p.reserver = false, position{}
	}
	s.fair.requeueDirty()
}

// endWaitsOf ends those of one pool, oldest first, and returns the budget that is
// left.
func (s *State) endWaitsOf(p *pool, budget int) int {
	var over []*waiter
	collection.Scan(p.deadlines, func(next deadline) bool {
		if budget == 0 || next.at > s.lease() {
			return false
		}
		budget--
		over = append(over, next.waiter)
		return true
	})
	s.endTogether(over)
	return budget
}

// Ended returns how the waits that the last entry ended have ended, in the order
// in which they did. It holds until the next Apply.
func (s *State) Ended() []WaitEnd { return s.waitEnds }

// requestKey finds a waiter by its request id.
type requestKey struct {
	pool   uint32
	tenant string
	id     string
}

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
