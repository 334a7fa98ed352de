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

// A head that waits for a concurrent bucket may set tokens aside only for a bounded time (see
// fair_aside_bound.go). Past that bound, it would still block the smaller work behind it. So its source
// "steps aside": it leaves the fair queue at its turn, and returns to its old position once it fits or may
// set tokens aside again.
//
// Such work is filed under a bucket in which a long-running permit blocks it. Each log entry checks only the
// smallest work for each bucket, because if that does not fit, none does. A timer checks the rest, which may
// have waited long enough to set tokens aside again. The smallest also counts as a head at the very end of
// its lane and class, so that it still keeps the pool's tokens from lower lanes.

// steppedAside is the queue state of a source that has stepped aside. No other source is held with the reason
// PoolCap.
const steppedAside = heldBase + queueState(PoolCap)

// asideLines has the sources that have stepped aside from a fair queue. No line is empty.
type asideLines []*asideLine

// asideLine holds the stepped-aside sources that are filed under the same bucket and have the same flow.storedAs
// source. Waiters always count as waiting, but jobs do only with a poll or a poll lease (their lane's or their
// own). So each kind needs its own first item.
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
	(*all)[i].sources.Remove(a.index)
	if len((*all)[i].sources) == 0 {
		*all = slices.Delete(*all, i, i+1)
	}
}

func (all asideLines) hasJobs() bool {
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

// asideKey returns the key under which a source should be in its asideLine, or zero if it should be in none.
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
	for src := fromJobs; src <= fromWaiters; src++ {
		was := f.aside[src]
		if was == nil && f.row.sources[src].state != steppedAside {
			continue
		}
		key := f.asideKey(src, now)
		if was != nil && was.asideKey == key {
			continue
		}
		f.aside[src] = nil
		if was != nil {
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

// stepsAsideAt returns when a source's first job or waiter may no longer reserve a concurrent POOL bucket against
// its own lane, given the age of the permits that block it (see fair_aside_bound.go), or Never. It also returns
// the index of the bucket that those permits hold, preferring the one under which the source is already filed.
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
		if (past < at && at > now) || (past <= now && own.state == steppedAside && own.key == i) {
			at, bucket = past, i
		}
	}
	if !large { // nothing smaller could pass it
		return logtime.Never, 0
	}
	return at, bucket
}

// returnsEnough reports whether the permit h alone holds all the concurrent POOL tokens that u needs, so that
// u fits once h ends.
func (p *pool) returnsEnough(h limit.Holding, u *limit.Usage, now Instant) bool {
	for b := range p.buckets.View(now).Buckets(limit.PoolScope, u) {
		if b.Concurrent() && b.HeldBy(h.Fence) < b.Charge() {
			return false
		}
	}
	return true
}

// pastBound reports whether the time from stepsAsideAt has come for a source's first job or waiter.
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

// nextAsideCheck returns the next time to recheck stepped-aside sources. It is rounded up to a multiple of
// DrainGrace, so that one log entry checks many.
func nextAsideCheck(now Instant) Instant {
	const every = Instant(reserve.DrainGrace)
	return (now/every + 1) * every
}

// stepAsideLimit bounds the calls of stepAside in one dispatch; the rest carries over.
const stepAsideLimit = 250

// stepAside takes a head's source out of its fair queue. The tenant's other flows in the lane are often past their
// time limit (see pastBound) too; they step aside in the same call, so that the tenant is requeued only once.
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

// recall requeues stepped-aside sources that can return to their fair queue or belong under another bucket.
// It takes each line smallest first, and stops at the first source that must stay. Work beyond wakeLimit is
// left for the next log entry.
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

// stepBackIn returns a source that had stepped aside (see the top of this file) to its fair queue. It has missed its
// turn, so it keeps its place among equal tags.
func (s *scheduler) stepBackIn(f *flow, src source, to queueState) {
	k := to.class()
	tag := f.class(k).Floor()
	if f.keepsTag(k) {
		tag = f.tagIn(k)
	}
	s.queueAt(f, src, to, tag)
}

// appendAsideHeads appends the first sources that have stepped aside from a fair queue. As in appendHeads, jobs
// count only if a poll has room for them or a poll lease covers them.
func (tr *track) appendAsideHeads(heads []headAt, k classKind, polls []*poll, now Instant) []headAt {
	first := len(heads)
	add := func(a *asideSource) {
		f := a.flow
		wanted := func(q *poll) bool { return !q.observes && q.takes(f) }
		at := headAt{rank: rank{f.track.turn(k), position{Tag: math.MaxInt64, Seq: f.row.sources[a.source].seq, Flow: f, Source: a.source}}, aside: true}
		if (a.source != fromJobs || f.leased(now) || slices.ContainsFunc(polls, wanted)) && !slices.Contains(heads[first:], at) {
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

// ownAside returns the stepped-aside jobs of the poll's tenant in a track. It returns nil if there are none
// or the poll is not restricted to one tenant.
func (q *poll) ownAside(tr *track) *asideSource {
	if q.tenant == nil || !q.op.selects(tr) {
		return nil
	}
	return q.tenant.flowOn(tr).aside[fromJobs]
}

// hasAside reports whether jobs that the poll may serve have left a track's fair queue because of a long permit.
func (q *poll) hasAside(tr *track) bool {
	if q.tenant != nil {
		return q.ownAside(tr) != nil
	}
	return q.op.selects(tr) && (tr.classes[entitled].aside.hasJobs() || tr.classes[borrowing].aside.hasJobs())
}
