package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
	"github.com/admitd/admit/admission/internal/slots"
)

// This file decides when waiting work reserves one of its tenant's own slots, under max_active and lane_max_active.
//
// Work whose tenant is at its cap leaves the fair queue, and so loses its set-asides in the pool. If the tenant's later work
// took every freed slot, the earlier work would never be served. So when the tenant takes a slot, the work that was passed over
// records when it expects its tokens. It is "late" once that time has come, or has slipped because others took the tokens.
// Only the tenant's first late work reserves a slot, because an idle slot is wasted capacity.

// slotKeeper is a source whose first work reserves one of its tenant's slots against lower lanes. If ownLane is set, it
// also does against later work in its own lane.
type slotKeeper struct {
	flow    *flow
	source  source
	ownLane bool
}

func (k slotKeeper) place() reserve.Place { return k.flow.ownPlace(k.source) }

// holds reports whether the reserved slot is unavailable to need n of flow f, under a cap that covers the lanes from rank down.
func (k slotKeeper) holds(f *flow, n *need, rank int) bool {
	return k.flow.lane.rank >= rank && (k.ownLane || k.flow.lane != f.lane) && k.place().Compare(f.placeOf(n)) < 0
}

func (t *tenant) slotKeepers(now Instant) []slotKeeper {
	if t.jobs+t.waiting == 0 {
		return nil
	}
	return t.pool.reservation().slotKeepers(t, now)
}

// slotKeepers returns the tenant's first work that may reserve a slot (see lateKeeper), if it has any.
func (setAsideRule) slotKeepers(t *tenant, now Instant) (first []slotKeeper) {
	var sums ownSums
	for _, f := range t.flows {
		for src := fromJobs; src <= fromWaiters; src++ {
			if f.row.sources[src].tokensDue == 0 || !f.hasHead(src) {
				continue
			}
			if first != nil && first[0].place().Compare(f.ownPlace(src)) <= 0 {
				continue
			}
			if k, ok := f.lateKeeper(src, &sums, now); ok {
				first = append(first[:0], k)
			}
		}
	}
	return first
}

// lateKeeper reports whether a source's first job or waiter may reserve a slot. It must be late (see flow.late), have
// its TENANT tokens, and gain from holding later work back (see flow.accumulates). A job must also have a worker, and a
// waiter must need a narrow POOL bucket (see narrowTokensAt) or an all_tenants bucket.
func (f *flow) lateKeeper(src source, sums *ownSums, now Instant) (slotKeeper, bool) {
	n := f.headNeed(src)
	tokensAt, narrow := f.narrowTokensAt(&n.Usage, now)
	slotHelps, ownLane := narrow.Any() || f.needsSharedValue(&n.Usage, now), true
	if src == fromJobs {
		// A busy worker may not poll again for a long time, so only lower lanes are made to wait for one.
		lease := f.leaseFor(src, now)
		ownLane = lease.Live(now) && (tokensAt > now || lease.Spare)
		slotHelps = lease.Live(now) || f.hasWorker(now)
	}
	k := slotKeeper{f, src, ownLane && f.keepsSlotFromOwnLane(src, &n.Usage, now)}
	if !slotHelps || n.Role == limit.Opens || !f.late(src, tokensAt, now) {
		return k, false
	}
	return k, f.accumulates(src, &n.Usage, now) && f.hasOwnTokens(&n, sums, now)
}

// late reports whether a source's first job or waiter is late: the time recorded for its tokens
// (sourceState.tokensDue) has come, or they are now expected later than that. The exception is work that has no
// expected time (Never) and waits for its own flow's permits; see awaitsOwnPermits.
func (f *flow) late(src source, expected, now Instant) bool {
	due := f.row.sources[src].tokensDue
	if due == 0 { // it has not been passed over
		return false
	}
	overdue, slipped := due <= max(now, 1), due < expected
	if !overdue && !slipped {
		return false
	}
	return expected != logtime.Never || !f.awaitsOwnPermits(src, now)
}

// nextLate returns the next time at which some of the tenant's work becomes late (see flow.late), or Never.
func (t *tenant) nextLate(now Instant) Instant {
	at := logtime.Never
	for _, f := range t.flows {
		for src := fromJobs; src <= fromWaiters; src++ {
			if due := f.row.sources[src].tokensDue; due > now {
				at = min(at, due)
			}
		}
	}
	return at
}

// awaitsOwnPermits reports whether a source's first job or waiter lacks a concurrent POOL bucket that only its own
// flow holds. The release that returns those tokens frees a slot too, so no slot needs to be reserved.
func (f *flow) awaitsOwnPermits(src source, now Instant) bool {
	for b := range f.lane.buckets(now).Buckets(limit.PoolScope, new(f.headUsage(src))) {
		if holders, _ := b.Holders(); holders > 0 && holders <= f.active && b.Charge() > 0 && !b.Gives(b.Charge(), f.lane.leave(&b)) {
			return true
		}
	}
	return false
}

// capAside returns how many slots the tenant's earlier work, in the lanes from rank down, reserves ahead of n.
func (f *flow) capAside(n *need, rank int, now Instant) (aside int64) {
	if _, kept := f.slotKeeperAhead(n, rank, now); kept {
		return 1
	}
	for _, k := range f.tenant.slotKeepers(now) {
		if k.holds(f, n, rank) {
			aside++
		}
	}
	return aside
}

// capTaken reports whether every slot under one of the tenant's caps is in use or reserved ahead of n.
func (f *flow) capTaken(own slots.Cap, n *need, sums *ownSums, now Instant) bool {
	t := f.tenant
	room := own.Room(&t.active)
	if room <= 0 {
		return true
	}
	return room <= t.pool.reservation().mostKeepers(t) && room <= sums.slots(f, n, own.Rank, now)
}

func (setAsideRule) mostKeepers(*tenant) int64 { return 1 }

// capAsideReason returns the reason of the first tenant cap whose slots are all in use or reserved ahead of n, or ReasonNone.
func (f *flow) capAsideReason(n *need, sums *ownSums, now Instant) Reason {
	for _, own := range f.tenantCaps() {
		if f.capTaken(own, n, sums, now) {
			return tenantCapReason(own)
		}
	}
	return ReasonNone
}

// narrowTokensAt returns when the narrow POOL buckets (those with a category or a meter) will have u's tokens, and which
// of them u takes from. It skips those for which Bucket.Accumulates is false. Buckets that are not narrow do not matter
// here: all work needs them, so later work cannot pass u in them.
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

// slotGranted runs when a flow takes one of its tenant's slots. The tenant's waiting work in that lane and above has then
// been passed over, so slotGranted records when that work expects its tokens; see flow.late.
func (setAsideRule) slotGranted(s *scheduler, granted *flow) {
	t := granted.tenant
	limited := t.hasCaps() || t.pool.buckets.HasConcurrent()
	if t.jobs+t.waiting == 0 || !limited {
		return
	}
	for _, l := range t.pool.lanes[:granted.lane.rank+1] {
		keptAbove := s.keptAbove(l)
		for f := range t.flowsIn(l) {
			for src := fromJobs; src <= fromWaiters; src++ {
				if f.row.sources[src].tokensDue == 0 && f.hasHead(src) {
					s.recordTokensDue(f, src, keptAbove)
				}
			}
		}
	}
}

// recordTokensDue records when a source's first job or waiter, which was passed over, expects its tokens. It skips work
// that needs one of the buckets in keptAbove: those tokens go to a higher lane, so a slot would not help.
func (s *scheduler) recordTokensDue(f *flow, src source, keptAbove limit.Mask) {
	at, takes := f.narrowTokensAt(new(f.headUsage(src)), s.t)
	if at == logtime.Never { // no ready time, so count its tokens as due now
		at = s.t
	}
	if !takes.Overlaps(keptAbove) {
		s.setTokensDue(f, src, max(at, 1))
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

// forgetTokensDue clears sourceState.tokensDue after a policy change. The change can delay tokens although nobody
// took them, which must not make work count as late.
func (s *scheduler) forgetTokensDue(p *pool) {
	collection.Scan(p.wanting, func(key wantKey) bool {
		s.forgetTenantTokensDue(key.tenant)
		return true
	})
}

func (s *scheduler) forgetTenantTokensDue(t *tenant) {
	for _, f := range t.flows {
		s.setTokensDue(f, fromJobs, 0)
		s.setTokensDue(f, fromWaiters, 0)
	}
}
