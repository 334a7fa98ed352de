package admission

import (
	"cmp"
	"math"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file wakes the work that is parked on a window or one_shot bucket. A boundary finds it by a timer on the wall
// clock. A refund finds it by the bucket: each log entry looks at the POOL buckets, and at the TENANT and KEY buckets that
// it has *touched*.

// review is a key in lane.reviews. One of queue and waiter is set.
type review struct {
	at     Wall
	seq    uint64
	queue  *queue
	waiter *waiter
}

func reviewLess(a, b review) bool {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.seq, b.seq)) < 0
}

const (
	// reviewNow is a ReviewAt that is always due. The work's bucket is touched when it leaves.
	reviewNow = Wall(-1)
	// reviewLimit bounds a pool's reviews in one log entry; the rest carries over.
	reviewLimit = 1000
)

func (p parking) indexReview(f *flow, q *queue, w *waiter, add bool) {
	if p.ReviewAt == 0 {
		return
	}
	key := review{p.ReviewAt, p.Seq, q, w}
	if p.Bucket == "" { // in the line for a key
		key.seq = q.row.arrival
	}
	if setOrDelete(f.lane.reviews, key, add); !add && p.ReviewAt == reviewNow {
		f.lane.pool.touched = append(f.lane.pool.touched, bucketOwner{f.tenant, p.Value})
	}
}

// reviewParked checks the parked work whose window has ended, higher lanes first.
func (s *State) reviewParked(p *pool) {
	budget := reviewLimit
	for _, l := range p.lanes {
		for next, ok := l.reviews.Min(); ok && next.at <= s.w && budget > 0; next, ok = l.reviews.Min() {
			if budget--; next.waiter != nil {
				s.parkWaiter(next.waiter)
			} else if !s.due.parkOnKey(next.queue) {
				s.due.park(next.queue, parking{})
			}
		}
	}
}

// bucketOwner stands for a tenant's KEY buckets of one value, for its TENANT buckets if that is empty, or for the POOL
// buckets if it is zero.
type bucketOwner struct {
	tenant *tenant
	value  string
}

// touch records that the tenant's own buckets, and those of the keys, may have changed.
func (t *tenant) touch(keys Keys) {
	p := t.pool
	if p.parkedByNeed.Len() == 0 || !t.registered() || !p.featureLevel.has(wakeByBucket) {
		return
	}
	p.touched = append(p.touched, bucketOwner{tenant: t})
	for _, value := range keys.All() {
		p.touched = append(p.touched, bucketOwner{t, value})
	}
}

// wakeRefunded wakes the parked work that this log entry can grant. Whatever adds to a TENANT bucket marks the
// tenant's flows dirty.
func (s *State) wakeRefunded() {
	if !s.featureLevel.has(wakeByBucket) {
		s.legacyWakeRefunded()
		return
	}
	for _, f := range s.fair.dirty {
		if f.dirty && f.parked+int64(len(f.parkedQueues)) > 0 {
			f.tenant.touch("")
		}
	}
	for _, p := range s.pools.list {
		(&waker{s: s, pool: p, budget: refundWakeLimit}).run(p.touched)
	}
}

// finishWaking wakes what still fits after the last grant of a log entry: another limit holds the work that was woken for
// those tokens. It also ends the waits for refunds that can no longer come.
func (s *State) finishWaking() {
	if !s.featureLevel.has(wakeByBucket) {
		return
	}
	for _, p := range s.pools.list {
		s.endExhausted(p) // for the permits that expired
		k := waker{s: s, pool: p, budget: refundWakeLimit, last: true}
		for again := true; again; again = len(p.touched) > 0 {
			touched := p.touched
			p.touched = nil
			k.run(touched)
		}
	}
	s.fair.requeueDirty()
}

// waker is one pass over a pool's buckets that have parked work. last means that it comes after dispatch.
type waker struct {
	s      *State
	pool   *pool
	budget int
	last   bool
}

func (k *waker) run(touched []bucketOwner) {
	if k.pool.parkedByNeed.Len() == 0 {
		return
	}
	k.visit(k.pool.buckets.View(k.s.t), parkedOn{})
	slices.SortFunc(touched, func(a, b bucketOwner) int {
		return cmp.Or(cmp.Compare(a.tenant.num, b.tenant.num), cmp.Compare(a.value, b.value))
	})
	for i, o := range touched {
		if i == 0 || o != touched[i-1] {
			k.visit(o.tenant.buckets(k.s.t), parkedOn{tenant: o.tenant.num, value: o.value})
		}
	}
}

// visit goes through the buckets of one owner.
func (k *waker) visit(view limit.View, owner parkedOn) {
	for from := (parkedKey{parkedOn: owner}); ; {
		first, ok := collection.AtOrAfter(k.pool.parkedByNeed.Firsts, from)
		if !ok || first.tenant != owner.tenant || first.value != owner.value {
			return
		}
		b, _ := view.Lookup(first.bucket, first.value)
		k.wakeInTurns(first.parkedOn, b.Available())
		if k.last {
			k.endRefundWaits(first.parkedOn, b.Unspent())
		}
		from = parkedKey{parkedOn: first.parkedOn, need: math.MaxInt64}
	}
}

// wakeInTurns wakes the work that fits a bucket's level, in turns between flows. A flow's earliest waiter goes first, and then
// its smallest work. Before dispatch a flow wakes only as many waiters as fit together: more would just be parked again.
func (k *waker) wakeInTurns(on parkedOn, level int64) {
	type turn struct {
		parkedKey
		left int64
	}
	var turns []turn
	collection.Ascend(k.pool.parkedByNeed.Firsts, parkedKey{parkedOn: on}, func(first parkedKey) bool {
		if first.parkedOn != on || first.need > level {
			return false
		}
		if w := first.flow.firstWaiter(); w != nil {
			if earliest := w.row.parking.keyOf(w.flow, nil, w); earliest.parkedOn == on && earliest.need <= level {
				first = earliest
			}
		}
		turns = append(turns, turn{first, level})
		return len(turns) <= k.budget
	})
	for ; len(turns) > 0 && k.spend(turns[0].parkedKey); turns = turns[1:] {
		at := turns[0]
		if k.s.wake(at.parkedKey); at.waiter != nil && !k.last {
			at.left -= at.need
		}
		if next, ok := k.pool.parkedByNeed.First(at.line()); ok && next.need <= at.left {
			turns = append(turns, turn{next, at.left})
		}
	}
}

// spend takes a step for some work from the budget. If none is left at the end of a log entry, it has the next one
// continue with that work's bucket.
func (k *waker) spend(key parkedKey) bool {
	switch {
	case k.budget > 0:
		k.budget--
		return true
	case !k.last:
	case key.queue != nil && key.queue.row.parking.ReviewAt != reviewNow:
		k.s.due.park(key.queue, key.queue.row.parking.reviewedNow())
	case key.waiter != nil && key.waiter.row.parking.ReviewAt != reviewNow:
		k.s.waiters.park(key.waiter, key.waiter.row.parking.reviewedNow())
	}
	return false
}

func (p parking) reviewedNow() parking {
	p.ReviewAt = reviewNow
	return p
}
