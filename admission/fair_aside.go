package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file is the reservation rule for what tenants share: POOL buckets and slots.
//
// The first work of each fair queue is examined in fair order. Work that is not granted has its cost set
// aside, and later work may take only what is above that amount, so small requests cannot starve a large
// one. It accumulates in the narrow buckets first, then takes a slot, and only then accumulates in the
// buckets that all work needs, so a slow limit of one category never stalls the pool. Work that a bucket
// refuses which does not accumulate sets nothing aside.
//
// Set-asides are derived from the queues, not stored. Dispatch and every read find them by the same walk.
// fair_aside_own.go has the same rule for a tenant's own buckets, and fair_aside_cap.go for its slots.

// examine finds what blocks a head behind these set-asides, and what it keeps in turn.
func (s *State) examine(h *head, a *setAsides, now Instant) {
	f, p := h.Flow, h.Flow.lane.pool
	var takes limit.Mask
	var l limitList
	for l.start(f, &need{Usage: h.usage, rateOnly: h.Source == fromRateWaiters}, usableSlots|poolTokens, now); l.next(); {
		switch b, n := l.bucket(), l.asked(); {
		case b == nil:
			h.lacksSlot = !a.slotFor(h.rank)
		case n == 0:
		case !b.Accumulates() && l.stuck():
			h.stuck.Add(b)
			h.misfit = h.misfit || parksOn(b, f.lane.leave(b), h.entries())
		default:
			if takes.Add(b); !b.Gives(n, f.lane.leaveFor(f, b, n)) || a.holdBack(h.rank, b, n, false) {
				h.lacks.Add(b)
			}
		}
	}
	if w := f.headWaiter(h.Source); w != nil && (w.Keys != "" || w.lock != nil && f.tenant.keyedEntries > 0) {
		h.misfit = s.waiters.parkingOf(w, now).until != 0
	}
	if h.stuck.Any() || h.misfit {
		return
	}
	if h.keeps = takes.And(p.narrow); h.lacks.Overlaps(p.narrow) {
		h.keeps = h.keeps.AndNot(h.notNeededYet(now))
		return
	}
	if h.slots = h.lease.Slots; !h.lacksSlot {
		h.keeps = takes
	}
}

// notNeededYet returns the narrow buckets that would refill a head's tokens from empty while it waits for
// a slower one. Setting them aside already would stall the other work that takes from them.
func (h *head) notNeededYet(now Instant) (early limit.Mask) {
	l := h.Flow.lane
	if h.keeps.Len() == 1 {
		return early
	}
	slowest, view := now, l.pool.buckets.View(now)
	for b := range view.Buckets(limit.PoolScope, &h.usage) {
		if h.keeps.Has(&b) {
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

// walk examines the pool's heads in fair order until visit returns false. During a visit, a has the set-asides
// ahead of its head. It must be empty at first. The last head that is passed is returned and not added, since most
// walks meet only one.
func (s *State) walk(p *pool, polls []*poll, a *setAsides, now Instant, visit func(head) bool) (last head) {
	var sums *ownSums
	var room [4]headAt
	for _, l := range p.lanes {
		if !l.hasHeads(polls, now) {
			continue
		}
		for k := range classCount {
			for _, at := range s.appendHeads(room[:0], l, k, polls, now) {
				if at.Flow.dirty && sums == nil {
					sums = &ownSums{}
				}
				if at.Flow.dirty && !s.fair.queueable(at.Flow, at.Source, sums) { // this log entry has just ended or held it
					continue
				}
				a.add(&last, now)
				last = at.head(now)
				if s.examine(&last, a, now); !visit(last) {
					return head{}
				}
				if at.polled && polls[0].observes && last.lease.Until == 0 {
					last = head{}
				}
			}
		}
	}
	return last
}

// asidesBefore returns what is set aside ahead of a rank.
func (s *State) asidesBefore(p *pool, at rank, polls []*poll, now Instant) (a setAsides) {
	var sums ownSums
	last := s.walk(p, polls, &a, now, func(h head) bool {
		if h.before(at) {
			a.stale = a.stale || h.misfit || !h.entries() && h.ready() ||
				(h.keeps.Any() || h.slots > 0) && h.Flow.behindOwnWork(h.Source, &sums, now)
		}
		return h.before(at)
	})
	a.add(&last, now)
	return a
}

func (setAsideRule) waitersChangeAt(s *State, p *pool) Instant {
	at := logtime.Never
	var ahead setAsides
	var sums ownSums
	s.walk(p, nil, &ahead, s.t, func(h head) bool {
		switch {
		case h.Flow.behindOwnWork(h.Source, &sums, s.t):
			at = s.t
		case h.entries():
			at = min(at, h.lease.Until)
		case h.misfit:
			at = s.t
		case !h.lacksSlot:
			at = ahead.readyAt(&h, s.t, at)
		}
		return at > s.t
	})
	return at
}
