package admission

import (
	"cmp"
	"math"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// A head that is past its bound (fair_aside_bound.go) would still hide the smaller work behind it. So its source steps aside:
// it leaves the fair queue at its turn, and returns to its old place once it fits or may keep tokens again.
//
// Each log entry checks the smallest such work of each queue, and a timer the rest. That one is also a head at the very
// end of its lane and class, where it keeps the pool's tokens from lower lanes.

// steppedAside is the queue state of such a source. Nothing else holds one for that reason.
const steppedAside = heldBase + queueState(PoolCap)

// asideQueues has the sources that have stepped aside from a fair queue, by the source under which it stores them. Each kind
// counts as waiting under other conditions, so each needs its own first.
type asideQueues struct {
	entries, pinned, waiters collection.Heap[*asideSource]
}

func (a *asideQueues) of(stored source) *collection.Heap[*asideSource] {
	switch stored {
	case fromEntries:
		return &a.entries
	case fairqueue.Pinned:
		return &a.pinned
	}
	return &a.waiters
}

func (a *asideQueues) all() [3]*collection.Heap[*asideSource] {
	return [...]*collection.Heap[*asideSource]{&a.entries, &a.pinned, &a.waiters}
}

func (a *asideQueues) hasEntries() bool { return len(a.entries)+len(a.pinned) > 0 }
func (a *asideQueues) any() bool        { return a.hasEntries() || len(a.waiters) > 0 }

// asideSource is an item of asideQueues. The smallest goes first, and then the one that has waited longest.
type asideSource struct {
	asideKey
	index int
}

type asideKey struct {
	flow   *flow
	source source
	class  classKind
	in     *collection.Heap[*asideSource]
	size   int64
	since  Instant
}

func (a *asideSource) SetIndex(index int) { a.index = index }

func (a *asideSource) Before(o *asideSource) bool {
	return cmp.Or(cmp.Compare(a.size, o.size), cmp.Compare(a.since, o.since), cmp.Compare(a.flow.tenant.num, o.flow.tenant.num)) < 0
}

// asideKey returns the key that a source should have, or zero.
func (f *flow) asideKey(src source, now Instant) asideKey {
	if f.row.sources[src].state != steppedAside || !f.hasHead(src) {
		return asideKey{}
	}
	k := f.kind()
	return asideKey{f, src, k, f.class(k).aside.of(f.storedAs(src)), f.largestCharge(new(f.headUsage(src)), now), f.waitsSince(src, keyID{})}
}

// indexAside brings the flow's items in asideQueues up to date.
func (f *flow) indexAside(now Instant) {
	for src := fromEntries; src <= fromWaiters; src++ {
		was := f.aside[src]
		if was == nil && f.row.sources[src].state != steppedAside {
			continue
		}
		key := f.asideKey(src, now)
		if was != nil && was.asideKey == key {
			continue
		}
		if f.aside[src] = nil; was != nil {
			was.in.Remove(was.index)
			f.lane.aside[was.class]--
		}
		if key.in != nil {
			f.aside[src] = &asideSource{asideKey: key}
			key.in.Push(f.aside[src])
			f.lane.aside[key.class]++
		}
	}
}

// largestCharge returns the most that a usage takes of any concurrent POOL bucket.
func (f *flow) largestCharge(u *limit.Usage, now Instant) (most int64) {
	for b := range f.lane.pool.buckets.View(now).Buckets(limit.PoolScope, u) {
		if b.Concurrent() {
			most = max(most, b.Charge())
		}
	}
	return most
}

// leavesTokensIdle reports whether a concurrent POOL bucket has free tokens, but too few for a usage.
func (f *flow) leavesTokensIdle(u *limit.Usage, now Instant) bool {
	for b := range f.lane.pool.buckets.View(now).Buckets(limit.PoolScope, u) {
		if leave := f.lane.leave(&b); b.Concurrent() && b.Charge() > 1 && b.Gives(1, leave) && !b.Gives(b.Charge(), leave) {
			return true
		}
	}
	return false
}

// stepsAsideAt returns when the permits in the way of a source's first work put it past its bound, or Never.
func (f *flow) stepsAsideAt(src source, now Instant) Instant {
	u := f.headUsage(src)
	if f.largestCharge(&u, now) <= 1 { // nothing smaller could pass it
		return logtime.Never
	}
	return boundFor(f.waitsSince(src, keyID{}), f.oldestInTheWay(&u, limit.PoolScope, nil, now)).all
}

// staysAside reports whether a source has stepped aside, and cannot return yet.
func (f *flow) staysAside(src source, now Instant) bool {
	return f.row.sources[src].state == steppedAside && f.stepsAsideAt(src, now) <= now
}

// nextAsideCheck is the same for all sources, so that one log entry checks many.
func nextAsideCheck(now Instant) Instant {
	const every = Instant(reserve.DrainGrace)
	return (now/every + 1) * every
}

// stepAside takes a head's source out of its fair queue.
func (d *dispatch) stepAside(h *head) {
	d.parked++
	d.s.fair.setState(h.Flow, h.Source, steppedAside, nextAsideCheck(d.s.t))
	d.requeue(h.Flow.tenant)
}

// recall requeues the smallest sources that have stepped aside, for as long as they can return. Beyond its budget, the next log
// entry continues.
func (s *scheduler) recall(p *pool) {
	budget := wakeLimit
	for _, l := range p.lanes {
		if l.aside == [classCount]int{} {
			continue
		}
		for _, tr := range slices.Clone(l.busy) {
			for k := range classCount {
				for _, queue := range tr.classes[k].aside.all() {
					for len(*queue) > 0 && budget > 0 && !(*queue)[0].flow.staysAside((*queue)[0].source, s.t) {
						t := (*queue)[0].flow.tenant
						budget -= t.wanting
						s.requeueTenant(t)
					}
				}
			}
		}
	}
}

// stepBackIn queues a source that had stepped aside. It has missed its turn, so it keeps its place among equal tags.
func (s *scheduler) stepBackIn(f *flow, src source, to queueState) {
	k := to.class()
	tag := f.class(k).Floor()
	if f.keepsTag(k) {
		tag = f.tagIn(k)
	}
	s.queueAt(f, src, to, tag)
}

// appendAsideHeads appends the first sources that have stepped aside from a fair queue. As in appendHeads, due entries count only
// if a poll has room for them or waits for them.
func (tr *track) appendAsideHeads(heads []headAt, k classKind, polls []*poll, now Instant) []headAt {
	first := len(heads)
	add := func(a *asideSource) {
		f := a.flow
		wanted := func(q *poll) bool { return !q.observes && q.takes(f) }
		at := headAt{rank: rank{f.lane.turn(k), position{Tag: math.MaxInt64, Seq: f.row.sources[a.source].seq, Flow: f, Source: a.source}}, aside: true}
		if (a.source != fromEntries || f.leased(now) || slices.ContainsFunc(polls, wanted)) && !slices.Contains(heads[first:], at) {
			heads = append(heads, at)
		}
	}
	for _, queue := range tr.classes[k].aside.all() {
		if len(*queue) > 0 {
			add((*queue)[0])
		}
	}
	for _, q := range polls {
		if a := q.ownAside(tr); a != nil && a.class == k {
			add(a)
		}
	}
	return heads
}

// ownAside returns the due entries that have stepped aside in a track, if the poll is for their tenant alone.
func (q *poll) ownAside(tr *track) *asideSource {
	if q.tenant == nil {
		return nil
	}
	return q.tenant.flowOn(tr).aside[fromEntries]
}

// hasAside reports whether due entries that the poll may serve have stepped aside in a track.
func (q *poll) hasAside(tr *track) bool {
	if q.tenant != nil {
		return q.ownAside(tr) != nil
	}
	return tr.classes[entitled].aside.hasEntries() || tr.classes[borrowing].aside.hasEntries()
}
