package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file is the reservation rule for what tenants share: POOL buckets and slots.
//
// The first work of each fair queue is examined in fair order. Work that is not granted has its cost set
// aside, and later work may take only what is above that amount, so small requests cannot starve a large
// one. It gathers its limits from the narrowest to the widest, so a slow limit of one category never stalls the
// pool. Work that a bucket refuses which does not accumulate sets nothing aside.
//
// Set-asides are derived from the queues, not stored. Dispatch and every read find them by the same walk.
// fair_aside_own.go has the same rule for a tenant's own buckets, and fair_aside_cap.go for its slots.
// fair_aside_bound.go bounds all three.

// shortfall has the first stages at which some work lacks a limit: any limit, and a perishable one.
type shortfall struct{ any, perishable limit.Stage }

var noShortfall = shortfall{limit.LastStage, limit.LastStage}

func (s *shortfall) add(l *limitList) {
	if s.any = min(s.any, l.stage()); l.perishable() {
		s.perishable = min(s.perishable, l.stage())
	}
}

// reaches reports whether the work keeps a bucket. It does once it has all narrower limits. A rate that only some work
// needs does not wait for other rates, because its tokens are not lost meanwhile.
func (s *shortfall) reaches(b *limit.Bucket) bool {
	return b.Stage() <= s.any || !b.Concurrent() && b.Stage() < min(s.perishable, limit.SlotStage)
}

// examine finds what blocks a head behind these set-asides, and what it keeps in turn.
func (s *State) examine(h *head, a *setAsides, sums *ownSums, now Instant) {
	f, short := h.Flow, noShortfall
	var takes limit.Mask
	var l limitList
	for l.start(f, &need{Usage: h.usage}, usableSlots|poolTokens, now); l.next(); {
		switch b, n := l.bucket(), l.asked(); {
		case b == nil:
			if h.lacksSlot = !a.slotFor(h.rank); h.lacksSlot {
				short.add(&l)
			}
		case n == 0:
		case !b.Accumulates() && l.stuck():
			h.stuck.Add(b)
			h.misfit = h.misfit || parksOn(b, f.lane.leave(b), h.entries())
		default:
			if takes.Add(b); !b.Gives(n, f.lane.leaveFor(f, b, n)) || a.holdBack(h.rank, b, n, false) {
				h.lacks.Add(b)
				short.add(&l)
			}
		}
	}
	if w := f.headWaiter(h.Source); w != nil && (w.Keys != "" || w.lock != nil && f.tenant.keyedEntries > 0) {
		h.misfit = s.waiters.parkingWith(w, sums, now).until != 0
	}
	if h.stuck.Any() || h.misfit {
		return
	}
	if h.keeps = takes; short != noShortfall {
		h.keeps = takes.AndNot(h.unreached(short, now))
		h.keeps = h.keeps.AndNot(h.notNeededYet(now))
	}
	if short.any >= limit.SlotStage {
		h.slots = h.lease.Slots
	}
	if h.entries() && a.pollLane == f.lane {
		h.keeps = h.keeps.AndNot(a.pollKeeps.AndNot(h.lacks))
	}
	if p := f.lane.pool; !h.aside && h.lacks.Overlaps(p.buckets.Concurrent()) && p.boundsKeeping() {
		h.limitKeeping(a, now)
	}
}

// unreached returns the POOL buckets that a head with that shortfall does not keep yet.
func (h *head) unreached(short shortfall, now Instant) (later limit.Mask) {
	for b := range h.Flow.lane.buckets(now).Buckets(limit.PoolScope, &h.usage) {
		if !short.reaches(&b) {
			later.Add(&b)
		}
	}
	return later
}

// notNeededYet returns the narrow buckets that would refill a head's tokens from empty while it waits for
// a slower one. Setting them aside already would stall the other work that takes from them.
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
			heads := s.appendHeads(room[:0], l, k, polls, now)
			for i := range heads {
				at := nextHead(heads, i)
				if sums == nil && len(at.Flow.tenant.flows) > fewFlows {
					sums = &ownSums{}
				}
				if at.Flow.dirty && !s.fair.stillHead(at, sums) { // this log entry has just ended or held it
					continue
				}
				a.add(&last, now)
				a.reach(at.turn, now)
				last = at.head(now)
				if s.examine(&last, a, sums, now); !visit(last) {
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
			a.stale = a.stale || h.leaves() || !h.entries() && h.ready() ||
				h.keepsAny() && h.Flow.behindOwnWork(h.Source, &sums, now)
		}
		return h.before(at)
	})
	a.add(&last, now)
	a.reach(at.turn, now)
	return a.before(at) // the walk may have reached a later turn
}

func (setAsideRule) waitersChangeAt(s *State, p *pool) Instant {
	at := logtime.Never
	var ahead setAsides
	var sums ownSums
	s.walk(p, nil, &ahead, s.t, func(h head) bool {
		switch at = min(at, h.keepsLessAt, sums.nextLate(h.Flow.tenant, s.t)); {
		case h.stepsAside, h.Flow.behindOwnWork(h.Source, &sums, s.t):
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
