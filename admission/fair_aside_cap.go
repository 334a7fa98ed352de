package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
	"github.com/admitd/admit/admission/internal/slots"
)

// This file is the reservation rule for a tenant's own slots: max_active and lane_max_active.
//
// Work at its tenant's cap leaves the fair queue, and loses what it had set aside in the pool. If the tenant's
// later work took each slot that is freed, it would never be served. So work that its tenant passes over notes when its
// tokens are due. It is late once that time has come, or others have taken some of them. An idle slot is lost, so only
// the tenant's first late work keeps one.

// slotKeeper is a source whose first work keeps one of its tenant's slots from the lanes below. ownLane means that it
// does from the later work of its own lane too.
type slotKeeper struct {
	flow    *flow
	source  source
	ownLane bool
}

func (k slotKeeper) place() reserve.Place { return k.flow.ownPlace(k.source) }

// holds reports whether it keeps a slot from a need of a flow, under a cap on the lanes from a rank down.
func (k slotKeeper) holds(f *flow, n *need, rank int) bool {
	return k.flow.lane.rank >= rank && (k.ownLane || k.flow.lane != f.lane) && k.place().Compare(f.placeOf(n)) < 0
}

func (t *tenant) slotKeepers(now Instant) []slotKeeper {
	if t.entries+t.waiting == 0 {
		return nil
	}
	return t.pool.reservation().slotKeepers(t, now)
}

func (setAsideRule) slotKeepers(t *tenant, now Instant) (first []slotKeeper) {
	var sums ownSums
	for _, f := range t.flows {
		for src := fromEntries; src <= fromWaiters; src++ {
			if f.row.sources[src].tokensDue == 0 || !f.hasHead(src) || first != nil && first[0].place().Compare(f.ownPlace(src)) <= 0 {
				continue
			}
			if k, ok := f.lateKeeper(src, &sums, now); ok {
				first = append(first[:0], k)
			}
		}
	}
	return first
}

// lateKeeper reports whether a source's first work is late, and lacks only the pool's tokens or a worker.
func (f *flow) lateKeeper(src source, sums *ownSums, now Instant) (k slotKeeper, ok bool) {
	n := f.headNeed(src)
	at, takes := f.narrowTokensAt(&n.Usage, now)
	k, ok = slotKeeper{f, src, true}, takes.Any()
	if src == fromEntries { // a busy worker may not come for long, so only lower lanes wait for one
		lease := f.leaseFor(src, now)
		k.ownLane, ok = lease.Live(now) && (at > now || lease.Spare), lease.Live(now) || f.hasWorker(now)
	}
	k.ownLane = k.ownLane && f.keepsSlotFromOwnLane(src, &n.Usage, now)
	return k, ok && f.late(src, at, now) && f.accumulates(src, &n.Usage, now) && f.hasOwnTokens(&n, sums, now)
}

// late reports whether a source's first work is late, if its tokens are now expected at an instant.
func (f *flow) late(src source, expected, now Instant) bool {
	due := f.row.sources[src].tokensDue
	return due != 0 && (due <= max(now, 1) || due < expected) && (expected != logtime.Never || !f.awaitsOwnPermits(src, now))
}

// nextLate returns when more of the tenant's work becomes late, or Never. Work that it then holds gives up its set-asides.
func (t *tenant) nextLate(now Instant) Instant {
	at := logtime.Never
	for _, f := range t.flows {
		for src := fromEntries; src <= fromWaiters; src++ {
			if due := f.row.sources[src].tokensDue; due > now {
				at = min(at, due)
			}
		}
	}
	return at
}

// awaitsOwnPermits reports whether a source's first work lacks a concurrent POOL bucket that only its own flow holds.
// The release that returns those tokens frees a slot too.
func (f *flow) awaitsOwnPermits(src source, now Instant) bool {
	for b := range f.lane.buckets(now).Buckets(limit.PoolScope, new(f.headUsage(src))) {
		if holders, _ := b.Holders(); holders > 0 && holders <= f.active && b.Charge() > 0 && !b.Gives(b.Charge(), f.lane.leave(&b)) {
			return true
		}
	}
	return false
}

// capAside returns how many slots the tenant's earlier work, in the lanes from a rank down, keeps from a need.
func (f *flow) capAside(n *need, rank int, now Instant) (aside int64) {
	for _, k := range f.tenant.slotKeepers(now) {
		if k.holds(f, n, rank) {
			aside++
		}
	}
	return aside
}

// capTaken reports whether a cap of the tenant has no free slot that is not kept from a need.
func (f *flow) capTaken(own slots.Cap, n *need, sums *ownSums, now Instant) bool {
	t := f.tenant
	room := own.Room(&t.active)
	return room <= 0 || room <= t.pool.reservation().mostKeepers(t) && room <= sums.slots(f, n, own.Rank, now)
}

func (setAsideRule) mostKeepers(*tenant) int64 { return 1 }

// capAsideReason returns the cap whose free slots are all set aside for the tenant's earlier work, or ReasonNone.
func (f *flow) capAsideReason(n *need, sums *ownSums, now Instant) Reason {
	for _, own := range f.tenantCaps() {
		if f.capTaken(own, n, sums, now) {
			return tenantCapReason(own)
		}
	}
	return ReasonNone
}

// narrowTokensAt returns when the refilling POOL buckets with a category or a meter will have a usage's tokens,
// and which of them it takes from. Later work cannot pass it in the others.
func (f *flow) narrowTokensAt(u *limit.Usage, now Instant) (at Instant, takes limit.Mask) {
	p := f.lane.pool
	at = now
	for b := range f.lane.buckets(now).Buckets(limit.PoolScope, u) {
		if p.narrow.Has(&b) && b.Charge() > 0 && b.Accumulates() {
			at, takes = max(at, b.ReadyAt(b.Charge(), f.lane.leave(&b))), takes.Or(b.Mask())
		}
	}
	return at, takes
}

// slotGranted records when the tokens are due for the work that the tenant has passed over in that lane and above.
// Work whose tokens go to a higher lane is left out, since a slot would not help it.
func (setAsideRule) slotGranted(s *scheduler, granted *flow) {
	t := granted.tenant
	if t.entries+t.waiting == 0 || !t.hasCaps() && !t.pool.buckets.HasConcurrent() {
		return
	}
	for _, l := range t.pool.lanes[:granted.lane.rank+1] {
		keptAbove := s.keptAbove(l)
		for f := range t.flowsIn(l) {
			for src := fromEntries; src <= fromWaiters; src++ {
				if f.row.sources[src].tokensDue != 0 || !f.hasHead(src) {
					continue
				}
				at, takes := f.narrowTokensAt(new(f.headUsage(src)), s.t)
				if at == logtime.Never { // without a ready time, it is passed over only once
					at = s.t
				}
				if !takes.Overlaps(keptAbove) {
					s.setTokensDue(f, src, max(at, 1))
				}
			}
		}
	}
}

// keptAbove returns the POOL buckets in which the current dispatch has set tokens aside for a higher lane.
func (s *scheduler) keptAbove(l *lane) (kept limit.Mask) {
	for i := range s.passed.ahead {
		if h := &s.passed.ahead[i]; h.Flow.lane.rank < l.rank {
			kept = kept.Or(h.keeps)
		}
	}
	return kept
}

func (s *scheduler) setTokensDue(f *flow, src source, at Instant) {
	if f.row.sources[src].tokensDue != at {
		s.writeFlow(f).sources[src].tokensDue = at
	}
}

// forgetTokensDue is for a new policy, under which tokens can be late although nobody took them.
func (s *scheduler) forgetTokensDue(p *pool) {
	collection.Scan(p.wanting, func(key wantKey) bool {
		for _, f := range key.tenant.flows {
			s.setTokensDue(f, fromEntries, 0)
			s.setTokensDue(f, fromWaiters, 0)
		}
		return true
	})
}
