package admission

import (
	"cmp"
	"math"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// Jobs of a route share a queue only if they have the same lock key and the same values for the keys that their
// buckets use. When the lock or a KEY bucket refuses the first job, the whole queue is parked, so a million jobs
// behind one key cost one step.
//
// Many queues can wait for one key. They form a FIFO "line", in which only the first queue needs a timer. An event
// that may unblock that queue early, such as a release, "signals" the key, which makes the timer due. A queue also
// signals the key for the next one, for example when it takes from the key or is parked for another reason.

// queueKeys is the lock key and request keys that all jobs of a queue have in common.
type queueKeys struct {
	lock string
	keys Keys
	// follows means that every job in the queue waits for another one: an earlier ordered job (see due_order.go), or a
	// run of its own key (see due_overlap.go).
	follows bool
}

// queueKeys returns the keys that select the queue of a job that is not running.
func (x *dueIndex) queueKeys(t *tenant, key string, of terms, category string, seq uint64) queueKeys {
	return queueKeys{lock: of.lock, keys: t.pool.keysRead(category, of.keys), follows: t.hasPredecessor(of, seq) || x.keyRuns(t, key)}
}

func (k queueKeys) compare(o queueKeys) int {
	if k.follows != o.follows && k.follows {
		return 1
	} else if k.follows != o.follows {
		return -1
	}
	return cmp.Or(cmp.Compare(k.lock, o.lock), cmp.Compare(k.keys, o.keys))
}

func (q *queue) keyed() bool { return q.keys != queueKeys{} }

// keyID names one of a tenant's keys: a lock if name is empty, and otherwise a value of a request key. A name with
// an empty value is what a queue waits for when it needs a new key and limits.keys is reached.
type keyID struct{ name, value string }

// keyedQueue is a key in pool.keyLines and pool.keyContenders.
type keyedQueue struct {
	tenantKey
	flow uint64
	// need is the number of tokens that the queue needs from a window bucket. Queues with different needs wait in
	// different lines, so that small jobs can pass large ones.
	need    int64
	arrival uint64
	queue   *queue
}

func keyedQueueLess(a, b keyedQueue) bool {
	order := a.compareLine(b)
	return order < 0 || (order == 0 && a.arrival < b.arrival)
}

func (k keyedQueue) compareLine(o keyedQueue) int {
	switch order := k.compare(o.tenantKey); {
	case order != 0:
		return order
	case k.flow != o.flow:
		return cmp.Compare(k.flow, o.flow)
	}
	return cmp.Compare(k.need, o.need)
}

// queueTimer is a key in pool.keyTimers.
type queueTimer struct {
	at    Instant
	queue *queue
	// arrival is the queue's queueRow.arrival, which is unique and so breaks ties.
	arrival uint64
}

func queueTimerLess(a, b queueTimer) bool {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.arrival, b.arrival)) < 0
}

// onKey reports whether a queue with this parking is in the line for a key.
func (p parking) onKey() bool { return p.until != 0 }

// keyLineItem returns the queue's key in pool.keyLines for the given parking.
func (q *queue) keyLineItem(p parking) keyedQueue {
	f := q.route.flow
	at := keyedQueue{tenantKey: tenantKey{f.tenant, keyID{name: p.key}}, flow: f.num, need: p.Need, arrival: q.row.arrival, queue: q}
	if p.key == "" {
		at.value = q.keys.lock
	} else if p.reason() != Cardinality {
		at.value, _ = q.keys.keys.Get(p.key)
	}
	return at
}

// indexKeys adds a ready queue to the pool's indexes by key, or removes it. A queue in pool.keyContenders may have
// the key's capacity set aside from later work. It is left out of that index while it is parked on a limit that
// reserving the key would not clear, such as a used-up window.
func (q *queue) indexKeys(add bool) {
	if !q.keyed() || q.keys.follows || q.paused() {
		return
	}
	f, at := q.route.flow, q.row.parking
	p := f.lane.pool
	if at.onKey() {
		setOrDelete(p.keyLines, q.keyLineItem(at), add)
	}
	if at.onKey() && at.until != logtime.Never {
		setOrDelete(p.keyTimers, queueTimer{at.until, q, q.row.arrival}, add)
	}
	own := keyedQueue{tenantKey: tenantKey{tenant: f.tenant}, flow: f.num, arrival: q.row.arrival, queue: q}
	if q.keys.lock != "" && (!at.parked() || at.reason() == LockBusy) {
		own.keyID = keyID{value: q.keys.lock}
		setOrDelete(p.keyContenders, own, add)
	}
	if !at.parked() || (at.onKey() && (at.reason() == KeyRate || at.inCapLine()) && at.Need == 0) {
		for own.name, own.value = range q.keys.keys.All() {
			setOrDelete(p.keyContenders, own, add)
		}
	}
}

func setOrDelete[T any](tree collection.Tree[T], item T, set bool) {
	if set {
		tree.Set(item)
	} else {
		tree.Delete(item)
	}
}

// firstContender returns the flow's earliest queue that may have the key's capacity set aside (see
// queue.indexKeys), or nil.
func (f *flow) firstContender(key keyID) *queue {
	if f.tenant.keyedJobs == 0 {
		return nil
	}
	from := keyedQueue{tenantKey: tenantKey{f.tenant, key}, flow: f.num}
	if first, ok := collection.AtOrAfter(f.lane.pool.keyContenders, from); ok && first.compareLine(from) == 0 {
		return first.queue
	}
	return nil
}

// need returns what the ready queue's first job requires of its keys.
func (q *queue) need() need {
	return need{Usage: q.first.usage(), lock: q.keys.lock, seq: notWaiting, keySeq: q.row.arrival}
}

// keyParking returns which lock or KEY bucket key a ready queue must wait for, why and until when. The result is
// zero if no key refuses the whole queue, or if a sweep must first move its first job. A queue stays in its current
// line while that key refuses it; otherwise it could move back and forth between two busy keys.
func (q *queue) keyParking(sums *ownSums, now Instant) (to parking) {
	if q.awaitsSweep() {
		return to
	}
	f, n, was := q.route.flow, q.need(), q.row.parking
	wait := func(key string, why Reason, need int64, until Instant) (chosen bool) {
		chosen = !to.parked() || (was.onKey() && key == was.key)
		if chosen {
			to = parking{until: until, key: key, ParkingRow: ParkingRow{Need: need, Reason: uint8(why)}}
		}
		return chosen
	}
	if n.lock != "" && f.tenant.lockHolders(n.lock) >= f.lane.pool.lockMax {
		wait("", LockBusy, 0, logtime.Never)
	} else if f.lockBusy(&n, sums, now) {
		wait("", LockBusy, 0, now.Add(reserve.RecheckAfter))
	}
	var value parking
	for b := range f.buckets(now).Buckets(limit.KeyScope, &n.Usage) {
		switch cost, least := b.Charge(), q.size.leastIn(&b); {
		case cost == 0:
		case b.Shortage(cost, 0) == limit.Blocked:
			wait(b.Key(), Blocked, 0, logtime.Never)
		case b.Windowed() && b.Available() < least:
			if wait(b.Key(), KeyRate, least, max(b.ReadyAt(least, 0), now+1)) && f.lane.pool.featureLevel.has(wakeByBucket) {
				to.ReviewAt = b.WindowEnd()
			}
		case parksOn(&b, 0, true): // parkFirst moves the job to a queue of its size
		case f.jobKeysFull(&b):
			wait(b.Key(), Cardinality, 0, now.Add(reserve.RecheckAfter))
		case b.AllTenants():
			if !b.TooSmall(cost, 0) {
				value = cmp.Or(value, q.work().valueParking(&n, &b, now))
			}
		default:
			if aside := sums.tokens(f, &n, &b, cost, now); !b.Gives(cost, aside) {
				wait(b.Key(), f.lane.pool.lineReason(&b), 0, max(b.ReadyAt(cost, 0), min(b.ReadyAt(cost, aside), now.Add(reserve.RecheckAfter))))
			}
		}
	}
	return cmp.Or(to, value)
}

// keyReason returns why a lock or a KEY bucket refuses the flow's first job, or ReasonNone.
func (f *flow) keyReason(sums *ownSums, now Instant) Reason {
	if f.tenant.keyedJobs == 0 || f.ring.empty() {
		return ReasonNone
	}
	q := f.firstQueue()
	if q.awaitsSweep() { // parkFirst moves it
		return KeyRate
	}
	if !q.keyed() {
		return ReasonNone
	}
	if to := q.keyParking(sums, now); to.parked() {
		return to.reason()
	}
	for b := range f.buckets(now).Buckets(limit.KeyScope, new(q.first.usage())) {
		if b.Charge() > 0 && parksOn(&b, 0, true) {
			return KeyRate
		}
	}
	return ReasonNone
}

// parkOnKey puts a ready queue into the line of a key that refuses it, and reports whether one does.
func (x *dueIndex) parkOnKey(q *queue) bool {
	return q.keyed() && x.joinLine(q, q.keyParking(nil, x.t))
}

// joinLine is parkOnKey with the result of keyParking already computed. A queue that joins behind another gets no
// timer.
func (x *dueIndex) joinLine(q *queue, to parking) bool {
	if !to.parked() {
		return false
	}
	if to.onValue() {
		x.park(q, to)
		return true
	}
	own := q.keyLineItem(to)
	front := own
	front.arrival = 0
	if first, ok := collection.AtOrAfter(q.route.flow.lane.pool.keyLines, front); ok && keyedQueueLess(first, own) {
		to.until, to.ReviewAt = logtime.Never, 0
	}
	was := q.row.parking
	was.until = to.until
	if was == to && x.featureLevel.has(boundedWork) {
		x.setKeyTimer(q, to.until)
	} else {
		x.park(q, to)
	}
	return true
}

// setKeyTimer sets when a queue that stays in its line is checked again.
func (x *dueIndex) setKeyTimer(q *queue, at Instant) {
	timers := q.route.flow.lane.pool.keyTimers
	timers.Delete(queueTimer{q.row.parking.until, q, q.row.arrival})
	x.writeQueue(q).parking.until = at
	if at != logtime.Never && !q.paused() {
		timers.Set(queueTimer{at, q, q.row.arrival})
	}
}

// afterClaim is called after a claim from a keyed queue. It moves the queue's remaining jobs behind the other
// work that waits for the same keys.
func (x *dueIndex) afterClaim(q *queue) {
	q.signalKeys()
	if q.row == nil {
		return
	}
	next := q.work().nextTurn(x.t)
	q.indexKeys(false)
	q.work().indexTurn(-1)
	x.seq++
	x.writeQueue(q).arrival = x.seq
	q.row.ticket = TicketRow{}
	q.indexKeys(true)
	q.work().indexTurn(1)
	x.joinLine(q, cmp.Or(q.keyParking(nil, x.t), next))
}

// signalKeys schedules a recheck of the queues that wait for q's lock key or request keys; see tenant.signal.
func (q *queue) signalKeys() {
	if t := q.route.flow.tenant; q.keyed() && !q.keys.follows {
		t.signal(keyID{value: q.keys.lock})
		t.signalKeys(q.keys.keys)
	}
}

func (t *tenant) signalKeys(keys Keys) {
	t.pool.values.signal(keys)
	for name, value := range keys.All() {
		t.signal(keyID{name, value})
		t.signal(keyID{name: name})
	}
}

// signal schedules a recheck of the first queue in each line that waits for the key; see deliverSignals.
func (t *tenant) signal(key keyID) {
	if t.keyedJobs > 0 && key != (keyID{}) && t.pool.keyLines.Len() > 0 {
		t.pool.signals = append(t.pool.signals, tenantKey{t, key})
	}
}

// deliverSignals handles the keys that tenant.signal has recorded: the first queue in each line for such a key
// becomes due for a recheck.
func (x *dueIndex) deliverSignals(p *pool) {
	for _, key := range distinct(p.signals) {
		x.checkLines(p, keyedQueue{tenantKey: key}, func(at keyedQueue) bool { return at.tenantKey == key })
	}
	clear(p.signals)
	p.signals = p.signals[:0]
}

// checkLines has the first queue that waits for each key checked again, by making its timer due. It walks
// pool.keyLines, starting at from, and stops at the first key for which selected is false.
func (x *dueIndex) checkLines(p *pool, from keyedQueue, selected func(keyedQueue) bool) {
	for first, ok := collection.AtOrAfter(p.keyLines, from); ok && selected(first); first, ok = collection.AtOrAfter(p.keyLines, first) {
		x.setKeyTimer(first.queue, parkNow)
		first.arrival = math.MaxUint64
	}
}

// queueCheck is a queue with the result of keyParking.
type queueCheck struct {
	queue *queue
	to    parking
}

// recheckKeys checks the parked queues whose timers are due, within parkLimit and all against the same state. It
// reports whether it checked any.
func (d *dispatch) recheckKeys() bool {
	if len(d.pool.signals) == 0 && d.pool.keyedJobs == 0 {
		return false
	}
	d.s.due.deliverSignals(d.pool)
	var sums ownSums
	var due []queueCheck
	collection.Scan(d.pool.keyTimers, func(next queueTimer) bool {
		if next.at > d.s.t || d.parked >= parkLimit {
			return false
		}
		d.parked++
		due = append(due, queueCheck{next.queue, next.queue.keyParking(&sums, d.s.t)})
		return d.s.featureLevel.has(boundedWork)
	})
	var tenants []*tenant
	for _, c := range due {
		if !d.s.due.joinLine(c.queue, c.to) {
			d.s.due.park(c.queue, parking{})
		}
		if f := c.queue.route.flow; f.dirty {
			tenants = append(tenants, f.tenant)
		}
	}
	d.requeue(tenants...)
	return due != nil
}

// jobsBeforeLock counts the tenant's flows whose jobs have room in n's lock set aside ahead of n: flows in
// higher lanes, and flows in the same lane that arrived earlier. Jobs that no poll is waiting for, or that
// cannot run, have no room set aside.
func (f *flow) jobsBeforeLock(n *need, now Instant) (ahead int64) {
	for _, other := range f.tenant.flowsOn(keyID{value: n.lock}) {
		if at, ok := other.keepsLock(n.lock, other == f && !n.single, now); ok && at.Compare(f.placeAtLock(n)) < 0 {
			ahead++
		}
	}
	return ahead
}

// keepsLock reports whether the flow's jobs have room set aside in a lock, and returns their position in the
// order for it. That requires a poll that wants them: awaited is set, or the flow has a poll lease.
func (f *flow) keepsLock(lock string, awaited bool, now Instant) (at reserve.Place, ok bool) {
	if !awaited && !f.leased(now) {
		return at, false
	}
	q := f.firstContender(keyID{value: lock})
	if q == nil {
		return at, false
	}
	return reserve.Place{Rank: f.lane.rank, Arrival: q.row.arrival}, f.accumulates(fromJobs, new(q.first.usage()), now)
}
