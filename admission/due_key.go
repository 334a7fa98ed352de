package admission

import (
	"cmp"
	"math"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// Entries share a queue of their route if they agree in the lock key, and in the keys that their buckets read. When one of those
// refuses the first, the whole queue is parked, so a million entries behind one key cost one step.
//
// Many queues can wait for one key. They form a line, and only its first has a timer. Whatever may let that one
// go *signals* the key, and a queue that takes from the key or leaves the line signals it for the next.

// queueKeys is what all entries of a queue need of their tenant's locks and KEY buckets.
type queueKeys struct {
	lock string
	keys Keys
	// follows means that each of them waits for an earlier ordered entry; see due_order.go.
	follows bool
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

// keyID names one of a tenant's keys: a lock if name is empty, and otherwise a value of a request key. An empty
// value stands for room in limits.keys.
type keyID struct{ name, value string }

// keyedQueue is a key in pool.keyLines and pool.keyContenders.
type keyedQueue struct {
	tenantKey
	flow uint64
	// need divides the line for a window by the tokens that its queues need, so that small entries pass large ones.
	need    int64
	arrival uint64
	queue   *queue
}

func keyedQueueLess(a, b keyedQueue) bool {
	order := a.compareLine(b)
	return order < 0 || order == 0 && a.arrival < b.arrival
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
	// arrival is the queue's, which is unique.
	arrival uint64
}

func queueTimerLess(a, b queueTimer) bool {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.arrival, b.arrival)) < 0
}

// onKey reports whether a queue with this parking is in the line for a key.
func (p parking) onKey() bool { return p.until != 0 }

// inLine returns the queue's place in the line that a parking names.
func (q *queue) inLine(p parking) keyedQueue {
	f := q.route.flow
	at := keyedQueue{tenantKey: tenantKey{f.tenant, keyID{name: p.key}}, flow: f.num, need: p.Need, arrival: q.row.arrival, queue: q}
	if p.key == "" {
		at.value = q.keys.lock
	} else if p.reason() != Cardinality {
		at.value, _ = q.keys.keys.Get(p.key)
	}
	return at
}

// indexKeys adds a ready queue to the pool's indexes by key, or removes it. It contends for a key, and so keeps it
// from later work, unless it waits for something that keeping does not bring nearer.
func (q *queue) indexKeys(add bool) {
	if !q.keyed() || q.keys.follows || q.paused {
		return
	}
	f, at := q.route.flow, q.row.parking
	p := f.lane.pool
	if at.onKey() {
		setOrDelete(p.keyLines, q.inLine(at), add)
	}
	if at.onKey() && at.until != logtime.Never {
		setOrDelete(p.keyTimers, queueTimer{at.until, q, q.row.arrival}, add)
	}
	own := keyedQueue{tenantKey: tenantKey{tenant: f.tenant}, flow: f.num, arrival: q.row.arrival, queue: q}
	if q.keys.lock != "" && (!at.parked() || at.reason() == LockBusy) {
		own.keyID = keyID{value: q.keys.lock}
		setOrDelete(p.keyContenders, own, add)
	}
	if !at.parked() || at.onKey() && (at.reason() == KeyRate || at.inCapLine()) && at.Need == 0 {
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

// firstContender returns the flow's earliest queue that contends for a key, or nil.
func (f *flow) firstContender(key keyID) *queue {
	if f.tenant.keyedEntries == 0 {
		return nil
	}
	from := keyedQueue{tenantKey: tenantKey{f.tenant, key}, flow: f.num}
	if first, ok := collection.AtOrAfter(f.lane.pool.keyContenders, from); ok && first.compareLine(from) == 0 {
		return first.queue
	}
	return nil
}

// need returns what the ready queue's first entry requires of its keys.
func (q *queue) need() need {
	return need{Usage: q.first.usage(), lock: q.keys.lock, seq: notWaiting, keySeq: q.row.arrival}
}

// keyParking returns the line in which a ready queue must wait, or zero. It stays in its line while that key
// refuses it, or queues would move back and forth between two busy keys.
func (q *queue) keyParking(sums *ownSums, now Instant) (to parking) {
	if q.awaitsSweep() {
		return to
	}
	f, n, was := q.route.flow, q.need(), q.row.parking
	wait := func(key string, why Reason, need int64, until Instant) (chosen bool) {
		if chosen = !to.parked() || was.onKey() && key == was.key; chosen {
			to = parking{until: until, key: key, ParkingRow: ParkingRow{Need: need, Reason: uint8(why)}}
		}
		return chosen
	}
	if n.lock != "" && f.tenant.lockHolders(n.lock) >= f.lane.pool.lockMax {
		wait("", LockBusy, 0, logtime.Never)
	} else if f.lockBusy(&n, sums, now) {
		wait("", LockBusy, 0, now.Add(reserve.RecheckAfter))
	}
	for b := range f.buckets(now).Buckets(limit.KeyScope, &n.Usage) {
		switch cost, least := b.Charge(), q.size.leastIn(&b); {
		case cost == 0:
		case b.Shortage(cost, 0) == limit.Blocked:
			wait(b.Key(), Blocked, 0, logtime.Never)
		case b.Windowed() && b.Available() < least:
			if wait(b.Key(), KeyRate, least, max(b.ReadyAt(least, 0), now+1)) && f.lane.pool.featureLevel.has(wakeByBucket) {
				to.ReviewAt = b.WindowEnd()
			}
		case parksOn(&b, 0, true): // parkFirst moves the entry to a queue of its size
		case f.lane.pool.keysFull(&b):
			wait(b.Key(), Cardinality, 0, now.Add(reserve.RecheckAfter))
		default:
			if aside := sums.tokens(f, &n, &b, cost, now); !b.Gives(cost, aside) {
				wait(b.Key(), f.lane.pool.lineReason(&b), 0, max(b.ReadyAt(cost, 0), min(b.ReadyAt(cost, aside), now.Add(reserve.RecheckAfter))))
			}
		}
	}
	return to
}

// keyReason returns why a lock or a KEY bucket refuses the flow's first due entry, or ReasonNone.
func (f *flow) keyReason(sums *ownSums, now Instant) Reason {
	if f.tenant.keyedEntries == 0 || f.ring.empty() {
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

// joinLine is parkOnKey for the result of keyParking.
func (x *dueIndex) joinLine(q *queue, to parking) bool {
	if !to.parked() {
		return false
	}
	own := q.inLine(to)
	front := own
	front.arrival = 0
	if first, ok := collection.AtOrAfter(q.route.flow.lane.pool.keyLines, front); ok && keyedQueueLess(first, own) {
		to.until, to.ReviewAt = logtime.Never, 0
	}
	was := q.row.parking
	if was.until = to.until; was == to && x.featureLevel.has(boundedWork) {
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
	if x.writeQueue(q).parking.until = at; at != logtime.Never && !q.paused {
		timers.Set(queueTimer{at, q, q.row.arrival})
	}
}

// afterClaim follows a claim from a keyed queue. What is left of it goes behind the other work for its keys.
func (x *dueIndex) afterClaim(q *queue) {
	if q.signalKeys(); q.row == nil {
		return
	}
	q.indexKeys(false)
	x.seq++
	x.writeQueue(q).arrival = x.seq
	q.indexKeys(true)
	x.parkOnKey(q)
}

// signalKeys signals all keys of the queue.
func (q *queue) signalKeys() {
	if t := q.route.flow.tenant; q.keyed() && !q.keys.follows {
		t.signal(keyID{value: q.keys.lock})
		t.signalKeys(q.keys.keys)
	}
}

func (t *tenant) signalKeys(keys Keys) {
	for name, value := range keys.All() {
		t.signal(keyID{name, value})
		t.signal(keyID{name: name})
	}
}

// signal has the lines for a key checked before this log entry ends.
func (t *tenant) signal(key keyID) {
	if t.keyedEntries > 0 && key != (keyID{}) && t.pool.keyLines.Len() > 0 {
		t.pool.signals = append(t.pool.signals, tenantKey{t, key})
	}
}

// deliverSignals makes the timer of the first queue in each signalled line due.
func (x *dueIndex) deliverSignals(p *pool) {
	for _, key := range distinct(p.signals) {
		x.checkLines(p, keyedQueue{tenantKey: key}, func(at keyedQueue) bool { return at.tenantKey == key })
	}
	clear(p.signals)
	p.signals = p.signals[:0]
}

// checkLines makes the timer of each line's first queue due, from a line on while they are selected.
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

// recheckKeys checks the parked queues whose timers are due, all against the same state, and reports whether there
// were any.
func (d *dispatch) recheckKeys() bool {
	if len(d.pool.signals) == 0 && d.pool.keyedEntries == 0 {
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

// entriesBeforeLock counts the tenant's flows whose entries keep a place in a lock from a need: those of higher
// lanes, and those of its lane that came earlier. Entries that no poll awaits, or that cannot run, keep none.
func (f *flow) entriesBeforeLock(n *need, now Instant) (ahead int64) {
	for _, other := range f.tenant.flowsOn(keyID{value: n.lock}) {
		if at, ok := other.keepsLock(n.lock, other == f && !n.single, now); ok && at.Compare(f.placeAtLock(n)) < 0 {
			ahead++
		}
	}
	return ahead
}

// keepsLock returns the place that the flow's due entries keep in a lock, if they are awaited or leased.
func (f *flow) keepsLock(lock string, awaited bool, now Instant) (at reserve.Place, ok bool) {
	if !awaited && !f.leased(now) {
		return at, false
	}
	q := f.firstContender(keyID{value: lock})
	if q == nil {
		return at, false
	}
	return reserve.Place{Rank: f.lane.rank, Arrival: q.row.arrival}, f.accumulates(fromEntries, new(q.first.usage()), now)
}
