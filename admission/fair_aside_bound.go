package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// A concurrent bucket has no period, so work that waits for one could keep capacity idle for as long as any permit lasts.
// This file bounds that. Work keeps a limit from its own lane only while every permit in its way has run for less than half as
// long as the work has waited. So it may be passed at first, and outwaits permits of any length in the end. Lower lanes
// never pass it.

// keepBound is until when some waiting work keeps limits from its own lane and class.
type keepBound struct {
	// spare applies to its tenant's slot, and to the concurrent buckets that it does not lack. all applies to the rest.
	spare, all Instant
}

var unbounded = keepBound{logtime.Never, logtime.Never}

// boundFor returns the bound of work that has waited since a time, if the oldest permit in its way was granted at another.
func boundFor(since, granted Instant) keepBound {
	if granted == logtime.Never {
		return unbounded
	}
	spare := granted.Add(granted.Sub(since))
	return keepBound{spare, spare.Add(2 * reserve.DrainGrace)}
}

func (p *pool) boundsKeeping() bool {
	return p.buckets.HasConcurrent() && p.featureLevel.has(boundedKeeping)
}

// oldestInTheWay returns when the oldest permit was granted that must end for a usage to fit its concurrent buckets in some
// scopes, or Never. ahead may be nil.
func (f *flow) oldestInTheWay(u *limit.Usage, scopes limit.Scopes, ahead *setAsides, now Instant) Instant {
	granted := logtime.Never
	for b := range f.buckets(now).Buckets(scopes, u) {
		if !b.Concurrent() || b.Charge() == 0 {
			continue
		}
		leave := f.lane.leave(&b)
		if ahead != nil {
			leave = max(leave, ahead.headsKeep(&b))
		}
		granted = min(granted, f.inTheWay(&b, leave))
	}
	return granted
}

// limitKeeping applies the bound to an examined head that lacks a concurrent POOL bucket.
func (h *head) limitKeeping(ahead *setAsides, now Instant) {
	f, concurrent := h.Flow, h.Flow.lane.pool.buckets.Concurrent()
	bound := boundFor(f.waitsSince(h.Source, keyID{}), f.oldestInTheWay(&h.usage, limit.PoolScope, ahead, now))
	switch spare := h.keeps.And(concurrent).AndNot(h.lacks); {
	case now >= bound.all:
		h.keepsBelow = h.keeps
	case now >= bound.spare || !spare.Any():
		h.keepsBelow, h.keepsLessAt = spare, bound.all
	default:
		h.keepsLessAt = bound.spare
	}
	h.keeps = h.keeps.AndNot(h.keepsBelow)
	if (h.polled || !h.entries()) && f.leavesTokensIdle(&h.usage, now) { // due entries hide others only from a poll
		at, _ := f.stepsAsideAt(h.Source, now)
		if h.stepsAside = at <= now; !h.stepsAside {
			h.keepsLessAt = min(h.keepsLessAt, at)
		}
	}
}

// keepsSlotFromOwnLane reports whether a source's first work may keep its tenant's slot from its own lane.
func (f *flow) keepsSlotFromOwnLane(src source, u *limit.Usage, now Instant) bool {
	return !f.lane.pool.boundsKeeping() || now < boundFor(f.waitsSince(src, keyID{}), f.oldestInTheWay(u, limit.AllScopes, nil, now)).spare
}

// keepsFromOwnLane reports whether a source's first work in one of its tenant's buckets may keep that from its own lane.
func (f *flow) keepsFromOwnLane(src source, u *limit.Usage, b *limit.Bucket, now Instant) bool {
	if !f.lane.pool.boundsKeeping() {
		return true
	}
	granted := f.oldestInTheWay(u, limit.AllScopes, nil, now)
	if granted == logtime.Never {
		return true
	}
	bound := boundFor(f.waitsSince(src, keyIn(u, b)), granted)
	for own := range f.buckets(now).Held(u) { // b has the charge of the later work
		if own.Name() == b.Name() && own.Gives(own.Charge(), 0) {
			return now < bound.spare
		}
	}
	return now < bound.all
}

// behindOnOtherKey reports whether a source's first work for a concurrent key is behind other work for another of its keys.
// It then does not keep this one. Otherwise the work that waits for one busy key would keep all the others.
func (f *flow) behindOnOtherKey(src source, u *limit.Usage, b *limit.Bucket, now Instant) bool {
	if b.Scope() != ScopeKey || !b.Concurrent() || !f.lane.pool.boundsKeeping() {
		return false
	}
	for other := range f.buckets(now).Buckets(limit.KeyScope, u) {
		if !other.Concurrent() || other.Charge() == 0 || other.Key() == b.Key() {
			continue
		}
		_, own, _ := f.firstIn(src, true, keyIn(u, b), now)
		first, at, ok := f.firstIn(src, true, keyIn(u, &other), now)
		if ahead, _ := other.ChargeFor(&first); ok && at != own && !other.Gives(other.Charge(), ahead) {
			return true
		}
	}
	return false
}

// waitsSince returns since when a source's first work for a key has waited, or its first work at all for the zero key.
func (f *flow) waitsSince(src source, key keyID) Instant {
	switch anyKey := key == (keyID{}); {
	case src == fromEntries && anyKey:
		return f.firstQueue().row.since
	case src == fromEntries:
		return f.firstContender(key).row.since
	case anyKey:
		return f.headWaiter(src).waitsSince()
	}
	return f.firstOnKey(src, key).waitsSince()
}

// stamp returns the present as the start of a wait, or 0 at a level that does not record those.
func (c *counters) stamp() Instant {
	if !c.featureLevel.has(boundedKeeping) {
		return 0
	}
	return max(c.t, 1)
}

// noteHeadDue follows a change of a ready queue's head. Its wait never starts earlier than that of the head before, so a due
// time in the past gains nothing.
func (x *dueIndex) noteHeadDue(q *queue) {
	if waited := max(x.w.Sub(q.head.first), 0); q.row.since != 0 && waited < x.t.Sub(q.row.since) {
		x.writeQueue(q).since = x.t.Add(-waited)
	}
}

// stampWaits starts the waits that an earlier level did not record.
func (s *State) stampWaits() {
	for _, item := range s.due.dueQueues.Items() {
		s.due.writeQueue(item.row.queue).since = s.stamp()
	}
	var waiters []*waiter
	collection.Scan(s.waiters.rows, func(row *waiterRow) bool {
		waiters = append(waiters, row.waiter)
		return true
	})
	for _, w := range waiters {
		s.waiters.writeWaiter(w).since = s.stamp()
	}
}

// repeatedWait lets a wait age although its caller has no total_wait, and asks anew after each timeout. A flow has one. It
// lasts until one of the flow's waiters is granted, or none has been there for detachedFor.
type repeatedWait struct{ since, timedOutAt Instant }

func (w *waiter) waitsSince() Instant {
	if earlier := w.flow.row.repeated.since; earlier != 0 {
		return min(earlier, w.row.since)
	}
	return w.row.since
}

func (s *scheduler) noteTimeout(w *waiter) {
	if !w.Slotless && w.flow.lane.pool.boundsKeeping() {
		s.writeFlow(w.flow).repeated = repeatedWait{w.waitsSince(), s.t}
		s.markDirty(w.flow)
	}
}

// noteNewWaiter comes before the waiter is added.
func (s *scheduler) noteNewWaiter(f *flow) {
	if r := f.row.repeated; r.since != 0 && f.firstWaiter() == nil && s.t > r.timedOutAt.Add(detachedFor) {
		s.endRepeatedWait(f)
	}
}

func (s *scheduler) endRepeatedWait(f *flow) {
	if f.row.repeated.since != 0 {
		s.writeFlow(f).repeated = repeatedWait{}
		s.markDirty(f)
	}
}
