package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
)

// This file decides what waiting work reserves in the limits that all tenants share: POOL buckets and slots.
// A reservation is called a set-aside. Without them, a stream of small requests would starve a large one.
//
// For example, a POOL bucket holds 300 tokens and refills by 100 a second. First in fair order is a job that costs 800,
// which a worker is polling for. Behind it is a request for 100.
//
//  1. The job is examined first. It lacks the bucket, so its 800 tokens are set aside.
//  2. The request may take only tokens above those 800. It waits, although the bucket has 300.
//  3. After 5 s the job is granted, and 1 s later the request.
//
// If the bucket were a monthly quota with 300 tokens left, making the request wait would not help the job. The job would be
// stuck and set nothing aside, and the request would be granted at once.
//
// Work that needs several limits reserves them in stages, from the narrowest to the widest. So a job that waits for a slow
// bucket of its own category reserves nothing in a bucket that all work needs.
//
// Set-asides are not stored. Dispatch and the read-only methods derive them in the same way, by examining the head
// (first job or waiter) of each fair queue in fair order. fair_aside_own.go applies the rule to a tenant's own
// buckets, and fair_aside_cap.go to its slots. fair_aside_bound.go limits how long work may keep concurrent capacity
// idle.

// shortfall records the narrowest limit (see limit.Stage) that refuses some work, and the narrowest perishable one that
// does. Slots and concurrent buckets are perishable, because their idle capacity is lost.
type shortfall struct{ any, perishable limit.Stage }

var noShortfall = shortfall{limit.LastStage, limit.LastStage}

// add records that the work lacks the list's current limit.
func (s *shortfall) add(l *limitList) {
	s.any = min(s.any, l.stage())
	if l.perishable() {
		s.perishable = min(s.perishable, l.stage())
	}
}

// mayReserve reports whether work with this shortfall may set its cost aside in b. It may once no narrower limit (see
// limit.Stage) refuses it. A rate bucket that only some work needs may be reserved even while other rate buckets are
// short, because its tokens are not lost meanwhile.
func (s *shortfall) mayReserve(b *limit.Bucket) bool {
	if b.Stage() <= s.any {
		return true
	}
	return !b.Concurrent() && b.Stage() < min(s.perishable, limit.SlotStage)
}

// examine fills in what blocks h, the first job or waiter of a fair queue, given the set-asides ahead of it, and
// what the head itself sets aside.
func (s *State) examine(h *head, ahead *setAsides, sums *ownSums, now Instant) {
	needed, short := h.findBlockers(ahead, now)
	if w := h.Flow.headWaiter(h.Source); w != nil && w.mayParkOnKey(h.Flow.tenant) {
		h.misfit = s.waiters.parkingWith(w, sums, now).until != 0
	}
	if h.stuck.Any() || h.misfit {
		h.noteEndOfPause(now)
		return
	}
	h.chooseSetAsides(needed, short, ahead, now)
	h.noteReturnToLine(now)
}

// mayParkOnKey reports whether a waiter of tenant t has keys, or a lock that the tenant's jobs may want too.
func (w *waiter) mayParkOnKey(t *tenant) bool {
	return w.Keys != "" || (w.lock != nil && (t.keyedJobs > 0 || t.keepers > 0))
}

// findBlockers records which of the pool's limits refuse the head. It returns the buckets in which the head's cost could be
// set aside, and its shortfall.
func (h *head) findBlockers(ahead *setAsides, now Instant) (needed limit.Mask, short shortfall) {
	f := h.Flow
	short = noShortfall
	var limits limitList
	limits.start(f, &need{Usage: h.usage}, usableSlots|poolTokens, now)
	for limits.next() {
		switch b, cost := limits.bucket(), limits.asked(); {
		case b == nil: // the limit counts slots
			h.lacksSlot = !ahead.slotFor(h.rank)
			if h.lacksSlot {
				short.add(&limits)
			}
		case cost == 0:
		case !b.Accumulates() && limits.stuck():
			h.stuck.Add(b)
			h.misfit = h.misfit || parksOn(b, f.lane.leave(b), h.jobs())
		default:
			needed.Add(b)
			fits := b.Gives(cost, f.lane.leaveFor(f, b, cost))
			if !fits || ahead.holdBack(h.rank, b, cost, false) {
				h.lacks.Add(b)
				short.add(&limits)
			}
		}
	}
	return needed, short
}

// chooseSetAsides decides which of the needed buckets, and how many slots, later work must leave for the head.
func (h *head) chooseSetAsides(needed limit.Mask, short shortfall, ahead *setAsides, now Instant) {
	l := h.Flow.lane
	h.keeps = needed

	// While the head lacks a narrow limit, reserving wider ones would stall work that does not need the narrow one.
	if short != noShortfall {
		h.keeps = h.keeps.AndNot(h.widerThanShortfall(short, now))
		h.keeps = h.keeps.AndNot(h.notNeededYet(now))
	}
	if short.any >= limit.SlotStage {
		h.slots = h.lease.Slots
	}

	// A lane reserves concurrent tokens for only one poll, and an earlier head may have done so.
	if h.jobs() && ahead.pollLane == l {
		h.keeps = h.keeps.AndNot(ahead.pollKeeps.AndNot(h.lacks))
	}

	// A concurrent bucket has no ready time, so a set-aside in it needs a time limit.
	if !h.aside && h.lacks.Overlaps(l.pool.buckets.Concurrent()) && l.pool.boundsKeeping() {
		h.limitKeeping(ahead, now)
	}
}

// widerThanShortfall returns the POOL buckets that the head may not reserve yet, because a narrower limit still refuses it;
// see shortfall.mayReserve.
func (h *head) widerThanShortfall(short shortfall, now Instant) (later limit.Mask) {
	for b := range h.Flow.lane.buckets(now).Buckets(limit.PoolScope, &h.usage) {
		if !short.mayReserve(&b) {
			later.Add(&b)
		}
	}
	return later
}

// notNeededYet returns the POOL buckets that could refill the head's cost from empty while it waits for a slower
// narrow bucket (one with a category or a meter). Reserving them now would needlessly stall other work that uses
// them.
func (h *head) notNeededYet(now Instant) (early limit.Mask) {
	l := h.Flow.lane
	rates := h.keeps.And(l.pool.narrow).AndNot(l.pool.buckets.Concurrent())
	if rates.Len() <= 1 || !h.lacks.Overlaps(rates) {
		return early
	}
	slowest, view := now, l.buckets(now)
	for b := range view.Buckets(limit.PoolScope, &h.usage) {
		if rates.Has(&b) {
			slowest = max(slowest, b.ReadyAt(b.Charge(), l.leaveFor(h.Flow, &b, b.Charge())))
		}
	}
	for b := range view.Buckets(limit.PoolScope, &h.usage) {
		if b.RefillsBefore(b.Charge(), l.leaveFor(h.Flow, &b, b.Charge()), slowest) {
			early.Add(&b)
		}
	}
	return early
}
