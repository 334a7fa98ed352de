package admission

import (
	"cmp"
	"math"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// Holding others back does not help work that needs more than a window or one_shot bucket has left, unless the
// bucket can be paced (see Bucket.Pace). Such work is parked: it leaves its queue, so that smaller work behind it
// moves up, and returns to its old position when a new window, a refund or a policy edit makes room.
// acquire_park.go parks waiters, and due_park.go jobs. fair_wake.go wakes them.

// parking is why a waiter or a queue of jobs is parked. The zero value means that it is not.
type parking struct {
	// until is when the work is checked again. A queue of jobs has one only while it is in the line for a
	// tenant's key. For work in such a line or in a valueLine, key is the keyID.name of that key, which is empty for a lock.
	until Instant
	key   string
	ParkingRow
}

func (p parking) parked() bool { return p != parking{} }

// parkingOn returns the parking for work that must wait until a bucket has n tokens more than leave.
func (p *pool) parkingOn(b *limit.Bucket, n, leave int64, seq uint64) parking {
	why := rateReasonOf(b)
	if b.Shortage(n, leave) == limit.Exhausted {
		why = Exhausted
	}
	row := ParkingRow{Bucket: b.Name(), Shared: b.Scope() == ScopePool, Need: n + leave, Seq: seq, Reason: uint8(why)}
	if p.featureLevel.has(wakeByBucket) {
		row.Value, row.ReviewAt = b.Value(), b.WindowEnd()
	}
	return parking{ParkingRow: row}
}

// reason returns what shedding reports for the parked work.
func (p parking) reason() Reason { return cmp.Or(Reason(p.Reason), KeyRate) }

// parksOn reports whether work must be parked on bucket b, given the charge that b carries. entries is true for
// jobs. For them the result is false if the bucket is empty: the jobs behind them take from it too, so none could go
// instead. Jobs for other keys could pass an empty KEY bucket, but queue.keyParking handles that case.
func parksOn(b *limit.Bucket, leave int64, jobs bool) bool {
	short := b.Shortage(b.Charge(), leave)
	return !b.Refills() && short != limit.None && short != limit.Blocked && (!jobs || b.Available() > leave)
}

// parkedOn names the bucket that work is parked on. tenant is 0 for a POOL bucket, and value is set for a KEY bucket.
type parkedOn struct {
	tenant        uint64
	value, bucket string
}

func (a parkedOn) compare(b parkedOn) int {
	return cmp.Or(cmp.Compare(a.tenant, b.tenant), cmp.Compare(a.value, b.value), cmp.Compare(a.bucket, b.bucket))
}

// parkedKey is a key in pool.parkedByNeed. One of queue and waiter is set.
type parkedKey struct {
	parkedOn
	need   int64
	seq    uint64
	flow   *flow
	queue  *queue
	waiter *waiter
}

func parkedKeyLess(a, b parkedKey) bool {
	return cmp.Or(a.compare(b.parkedOn), cmp.Compare(a.need, b.need), cmp.Compare(a.seq, b.seq)) < 0
}

// parkedLine is the work of one flow that is parked on one bucket.
type parkedLine struct {
	parkedOn
	flow uint64
}

func (k parkedKey) line() parkedLine { return parkedLine{k.parkedOn, k.flow.num} }

func parkedLineLess(a, b parkedLine) bool {
	return cmp.Or(cmp.Compare(a.flow, b.flow), a.compare(b.parkedOn)) < 0
}

func (p parking) keyOf(f *flow, q *queue, w *waiter) parkedKey {
	key := parkedKey{parkedOn{f.tenant.num, p.Value, p.Bucket}, p.Need, p.Seq, f, q, w}
	if p.Shared {
		key.tenant = 0
	}
	return key
}

// index adds parked work of the flow to pool.parkedByNeed and lane.reviews, or removes it.
func (p parking) index(f *flow, q *queue, w *waiter, add bool) {
	p.indexReview(f, q, w, add)
	switch key := p.keyOf(f, q, w); {
	case p.Bucket == "":
	case add:
		f.lane.pool.parkedByNeed.Add(key)
	default:
		f.lane.pool.parkedByNeed.Delete(key)
	}
}

// firstFitting returns the smallest parked work that would now fit its bucket. If several buckets have such
// work, the one that is first in the policy wins. It looks at a tenant's TENANT buckets, or at the POOL
// buckets if tenant is 0, and visits only those that have parked work.
func (p *pool) firstFitting(view limit.View, tenant uint64) (first parkedKey, ok bool) {
	firstIndex := math.MaxInt
	for from, more := (parkedKey{parkedOn: parkedOn{tenant: tenant}}), p.parkedByNeed.Len() > 0; more; {
		var key parkedKey
		key, more = collection.AtOrAfter(p.parkedByNeed.Firsts, from)
		if !more || key.tenant != tenant {
			break
		}
		b, found := view.Lookup(key.bucket, "")
		if found && b.Scope() != ScopeKey && (b.Scope() == ScopePool) == (tenant == 0) && key.need <= b.Available() && b.Index() < firstIndex {
			first, ok, firstIndex = key, true, b.Index()
		}
		from = parkedKey{parkedOn: key.parkedOn, need: math.MaxInt64}
	}
	return first, ok
}

const (
	// parkLimit bounds the work that one dispatch parks; the rest carries over.
	parkLimit = 2000
	// parkRunLimit bounds how often in a row, without a claim, one dispatch parks the jobs of a tenant that has more
	// than parkLimit jobs with keys. Each may have its own queue, and then every log entry would spend all of
	// parkLimit on them for a long time.
	parkRunLimit = 32
	// refundWakeLimit bounds the parked work that a pool's refunds wake before a dispatch, and again after it.
	// Refunds seldom free enough tokens for more. The rest is woken later if tokens are still left.
	refundWakeLimit = 250
)

func (s *State) wake(key parkedKey) {
	if key.queue != nil {
		s.due.park(key.queue, parking{})
	} else {
		s.waiters.park(key.waiter, parking{})
	}
}

// wakeAll wakes all parked work, after a change that may have made room for any of it. Queues in the line for a
// key stay parked, but the first in each line is checked again.
func (s *State) wakeAll(p *pool) {
	for key, ok := p.parkedByNeed.Firsts.Min(); ok; key, ok = p.parkedByNeed.Firsts.Min() {
		s.wake(key)
	}
	s.waiters.unparkAll(p)
	p.values.signalAll()
	if first, ok := p.keyLines.Min(); ok {
		s.due.checkLines(p, first, func(keyedQueue) bool { return true })
	}
}

// park parks the first work of a source, or sheds it if it is a waiter that would time out first. The same
// limit often refuses the tenant's other flows in the lane, so their first work is parked in the same step
// and the tenant is requeued only once.
func (d *dispatch) park(f *flow, src source) {
	var sums ownSums
	var waiters []recheck
	var queues []queueCheck
	together := d.s.featureLevel.has(boundedWork)
	for other := range f.tenant.flowsIn(f.lane) {
		switch w := other.headWaiter(src); {
		case other != f && !together:
		case w != nil && !together:
			d.s.parkWaiter(w)
		case w != nil:
			if to := d.s.waiters.parkingWith(w, &sums, d.s.t); to.parked() {
				waiters = append(waiters, recheck{w, to})
			}
		case src == fromJobs && !other.ring.empty() && (other == f || other.jobMisfits(d.s.t)):
			queues = append(queues, queueCheck{other.firstQueue(), other.firstQueue().keyParking(&sums, d.s.t)})
		}
	}
	d.parked += max(len(waiters)+len(queues), 1)
	d.s.parkWaiters(waiters)
	for _, c := range queues {
		d.s.due.parkFirst(c)
	}
	d.requeue(f.tenant)
}

// jobMisfits reports whether the flow's first job is to be parked.
func (f *flow) jobMisfits(now Instant) bool {
	if own := f.row.sources[fromJobs]; !own.state.queued() {
		return own.wakeAt == parkNow
	}
	for b := range f.lane.buckets(now).Buckets(limit.PoolScope, new(f.headUsage(fromJobs))) {
		if b.Charge() > 0 && parksOn(&b, f.lane.leave(&b), true) {
			return true
		}
	}
	return false
}

// requeue requeues each of the tenants once, after some of their work was parked, woken or shed.
func (d *dispatch) requeue(tenants ...*tenant) {
	done := map[*tenant]bool{}
	for _, t := range tenants {
		if done[t] {
			continue
		}
		done[t] = true
		d.requeueNow(t)
		if d.s.featureLevel.has(boundedWork) {
			d.parked += max(t.wanting-freeVisits, 0)
		}
	}
}

// parkMisfit looks for a job that is first in its fair queue and must be parked (see jobMisfits). It parks the
// first that it finds, and reports whether there was one. It runs before any grant, so that such a job does not
// decide its track's place in the fair order meanwhile.
func (d *dispatch) parkMisfit() bool {
	if d.parked >= parkLimit || !d.pool.buckets.Fixed().Any() {
		return false
	}
	for place, l := range d.pool.order {
		for k := range classCount {
			d.s.fair.heads = d.s.appendHeads(d.s.fair.heads[:0], l, place, k, d.polls, d.s.t)
			for i := range d.s.fair.heads {
				if at := nextHead(d.s.fair.heads, i); at.Source == fromJobs && at.Flow.jobMisfits(d.s.t) {
					d.park(at.Flow, fromJobs)
					return true
				}
			}
		}
	}
	return false
}

// parkNow is a special wakeup time, always in the past, for a source whose first work must be parked.
const parkNow = Instant(-1)

// parkHeld parks the work that its tenant's own buckets or keys refuse, and wakes the queues whose keys no
// longer refuse them. Such work is not in a fair queue, so dispatch passes never see it. It is found by the
// wakeup time parkNow, which classify gives it.
func (d *dispatch) parkHeld() {
	if p := d.pool; p.keyedJobs == 0 && len(p.signals)+len(p.values.byValue) == 0 && (p.buckets.Len(ScopeTenant) == 0 || p.wakeups.Len()+p.waiterWakeups.Len() == 0) {
		return
	}
	for again := true; again; again = d.recheckKeys() {
		for _, wakeups := range [...]collection.Tree[wakeup]{d.pool.waiterWakeups, d.pool.wakeups} {
			for next, ok := d.nextHeld(wakeups); ok && d.parked < parkLimit; next, ok = d.nextHeld(wakeups) {
				if next.flow.row.sources[next.source].state == steppedAside { // not work to park; scheduler.wake handles it later
					break
				}
				d.park(next.flow, next.source)
				d.countRun(next)
			}
		}
	}
}

// nextHeld returns the first wakeup that is due, leaving out the jobs of tenants that have reached parkRunLimit.
func (d *dispatch) nextHeld(wakeups collection.Tree[wakeup]) (next wakeup, ok bool) {
	collection.Scan(wakeups, func(w wakeup) bool {
		next, ok = w, w.source != fromJobs || d.parkRuns[w.flow.tenant] < parkRunLimit
		return !ok && w.at <= d.s.t
	})
	return next, ok && next.at <= d.s.t
}

// countRun counts parked work against parkRunLimit, if that applies to it.
func (d *dispatch) countRun(parked wakeup) {
	t := parked.flow.tenant
	if parked.source != fromJobs || t.keyedJobs <= parkLimit || !d.s.featureLevel.has(parkBacklogsInSteps) {
		return
	}
	if d.parkRuns == nil {
		d.parkRuns = map[*tenant]int{}
	}
	d.parkRuns[t]++
}

// parksBacklog reports whether jobs may be left to park because of parkRunLimit. Ticks then carry on with them, so that
// a worker that polls on a timer soon gets to the jobs behind them.
func (p *pool) parksBacklog() bool {
	first, ok := p.wakeups.Min()
	return ok && first.at == parkNow && p.keyedJobs > parkLimit && p.featureLevel.has(parkBacklogsInSteps)
}

// endEntry parks the work whose tokens were used up by this log entry's Takes and token leases, and then calls
// endRounds.
func (setAsideRule) endEntry(s *State) {
	for _, p := range s.pools.list {
		(&dispatch{s: s, pool: p}).parkHeld()
	}
	s.fair.requeueDirty()
	s.fair.endRounds()
}
