package admission

import (
	"cmp"
	"math"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// A head that is past its bound (fair_aside_bound.go) would still hide the smaller work behind it. So its source steps aside:
// it leaves the fair queue at its turn, and returns to its old place once it fits or may keep tokens again.
//
// Such work is filed under a bucket in which a permit is in its way. Each log entry checks the smallest for each bucket: while
// that one lacks it, all do. A timer checks the others, which may have waited long enough to keep tokens. The smallest is also a
// head at the very end of its lane and class, where it keeps the pool's tokens from lower lanes.

// steppedAside is the queue state of such a source. Nothing else holds one for that reason.
const steppedAside = heldBase + queueState(PoolCap)

// asideLines has the sources that have stepped aside from a fair queue. No line is empty.
type asideLines []*asideLine

// asideLine has those that are filed under one bucket, by its index, and that the fair queue stores under one source. Each
// such source counts as waiting under other conditions, so each needs its own first.
type asideLine struct {
	asideLineID
	sources collection.Heap[*asideSource]
}

type asideLineID struct {
	bucket int64
	stored source
}

func (all asideLines) search(id asideLineID) (int, bool) {
	return slices.BinarySearchFunc(all, id, func(l *asideLine, id asideLineID) int {
		return cmp.Or(cmp.Compare(l.bucket, id.bucket), cmp.Compare(l.stored, id.stored))
	})
}

func (all *asideLines) add(a *asideSource) {
	i, found := all.search(a.line)
	if !found {
		*all = slices.Insert(*all, i, &asideLine{asideLineID: a.line})
	}
	(*all)[i].sources.Push(a)
}

func (all *asideLines) remove(a *asideSource) {
	i, _ := all.search(a.line)
	if (*all)[i].sources.Remove(a.index); len((*all)[i].sources) == 0 {
		*all = slices.Delete(*all, i, i+1)
	}
}

func (all asideLines) hasEntries() bool {
	return slices.ContainsFunc(all, func(l *asideLine) bool { return l.stored != fromWaiters })
}

// asideSource is an item of an asideLine. The smallest goes first, and then the one that has waited longest.
type asideSource struct {
	asideKey
	index int
}

type asideKey struct {
	flow   *flow
	source source
	class  classKind
	line   asideLineID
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
	own := f.row.sources[src]
	key := asideKey{flow: f, source: src, class: f.kind(), line: asideLineID{own.key, f.storedAs(src)}, since: f.waitsSince(src, keyID{})}
	for b := range f.lane.buckets(now).Buckets(limit.PoolScope, new(f.headUsage(src))) {
		if int64(b.Index()) == own.key {
			key.size = b.Charge()
		}
	}
	return key
}

// indexAside brings the flow's items in asideLines up to date.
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
			f.class(was.class).aside.remove(was)
			f.lane.aside[was.class]--
		}
		if key.flow != nil {
			f.aside[src] = &asideSource{asideKey: key}
			f.class(key.class).aside.add(f.aside[src])
			f.lane.aside[key.class]++
		}
	}
}

// leavesTokensIdle reports whether a concurrent POOL bucket has free tokens, but too few for a usage.
func (f *flow) leavesTokensIdle(u *limit.Usage, now Instant) bool {
	for b := range f.lane.buckets(now).Buckets(limit.PoolScope, u) {
		if leave := f.lane.leave(&b); b.Concurrent() && b.Charge() > 1 && b.Gives(1, leave) && !b.Gives(b.Charge(), leave) {
			return true
		}
	}
	return false
}

// stepsAsideAt returns when the permits in the way of a source's first work put it past its bound, or Never. It also returns the
// index of the bucket in which they do, and prefers the one under which the source is filed.
func (f *flow) stepsAsideAt(src source, now Instant) (at Instant, bucket int64) {
	at = logtime.Never
	own, since, large := f.row.sources[src], f.waitsSince(src, keyID{}), false
	u := f.headUsage(src)
	for b := range f.lane.buckets(now).Buckets(limit.PoolScope, &u) {
		if !b.Concurrent() || b.Charge() == 0 {
			continue
		}
		large = large || b.Charge() > 1
		past, i := boundFor(since, f.inTheWay(&b, f.lane.leave(&b))).all, int64(b.Index())
		if h := b.HolderInTheWay(f.lane.leave(&b)); f.lane.pool.returnsEnough(h, &u, now) {
			past = min(past, boundFor(h.Granted, h.Granted).all) // as if it had not waited: it needs none of the free tokens
		}
		if past < at && at > now || past <= now && own.state == steppedAside && own.key == i {
			at, bucket = past, i
		}
	}
	if !large { // nothing smaller could pass it
		return logtime.Never, 0
	}
	return at, bucket
}

// returnsEnough reports whether the end of one permit gives a usage all of its concurrent POOL tokens.
func (p *pool) returnsEnough(h limit.Holding, u *limit.Usage, now Instant) bool {
	for b := range p.buckets.View(now).Buckets(limit.PoolScope, u) {
		if b.Concurrent() && b.HeldBy(h.Fence) < b.Charge() {
			return false
		}
	}
	return true
}

// pastBound reports whether a source's first work has no claim to stay in its fair queue.
func (f *flow) pastBound(src source, now Instant) bool {
	at, _ := f.stepsAsideAt(src, now)
	return at <= now
}

// fileAside records the bucket under which a source that has stepped aside is filed.
func (s *scheduler) fileAside(f *flow, src source) {
	if _, bucket := f.stepsAsideAt(src, s.t); f.row.sources[src].key != bucket {
		s.writeFlow(f).sources[src].key = bucket
	}
}

// misfiled reports whether the source could step back in, or belongs under another bucket.
func (a *asideSource) misfiled(now Instant) bool {
	at, bucket := a.flow.stepsAsideAt(a.source, now)
	return at > now || bucket != a.line.bucket
}

// nextAsideCheck is the same for all sources, so that one log entry checks many.
func nextAsideCheck(now Instant) Instant {
	const every = Instant(reserve.DrainGrace)
	return (now/every + 1) * every
}

// stepAsideLimit bounds the tenants whose work steps aside in one dispatch; the rest carries over.
const stepAsideLimit = 250

// stepAside takes a head's source out of its fair queue. The same often goes for its tenant's other categories, which then
// step aside with it, for one requeue.
func (d *dispatch) stepAside(h *head) {
	d.steppedAside++
	src, now := h.Source, d.s.t
	for f := range h.Flow.tenant.flowsIn(h.Flow.lane) {
		if f.row.sources[src].state.queued() && f.hasHead(src) && f.leavesTokensIdle(new(f.headUsage(src)), now) && f.pastBound(src, now) {
			d.s.fair.setState(f, src, steppedAside, nextAsideCheck(now))
		}
	}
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
				for _, line := range slices.Clone(tr.classes[k].aside) {
					for len(line.sources) > 0 && budget > 0 && line.sources[0].misfiled(s.t) {
						t := line.sources[0].flow.tenant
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
	for _, line := range tr.classes[k].aside {
		add(line.sources[0])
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
