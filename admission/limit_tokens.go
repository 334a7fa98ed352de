package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file connects the engine to package limit. It finds the buckets for a usage, checks whether and when
// they have its tokens, and advances calendar windows.

// buckets returns the pool's buckets as the tenant sees them, for reading.
func (t *tenant) buckets(now Instant) limit.View {
	var account *limit.Account
	if t.row != nil {
		account = &t.row.account
	}
	return t.pool.buckets.TenantView(t.id, t.config.numbers, account, now)
}

// buckets is tenant.buckets with only the pauses that apply to the flow's lane.
func (f *flow) buckets(now Instant) limit.View { return f.tenant.buckets(now).InLane(f.lane.rank) }

// buckets returns the POOL buckets, with the pauses that apply to the lane.
func (l *lane) buckets(now Instant) limit.View { return l.pool.buckets.View(now).InLane(l.rank) }

// writeBuckets is tenant.buckets for writing.
func (s *State) writeBuckets(t *tenant) limit.View {
	if t.registered() && t.pool.buckets.Len(ScopeTenant) > 0 {
		s.writeTenant(t)
	}
	return t.buckets(s.t)
}

func (a *Acquire) usage() limit.Usage {
	return limit.Usage{Cost: a.Cost, Category: a.Category, Costs: a.Costs, Keys: a.Keys, Slotless: a.RateOnly, RatePercent: a.RatePercent, Prepaid: a.Prepaid}
}

// leave returns the tokens that the lane must leave in a bucket for higher lanes.
func (l *lane) leave(b *limit.Bucket) int64 {
	if b.Scope() != ScopePool {
		return 0
	}
	return l.leaveTokens[b.Index()]
}

// leaveFor is leave plus what a flow must leave for other tenants when it takes n. f may be nil.
func (l *lane) leaveFor(f *flow, b *limit.Bucket, n int64) int64 {
	if f == nil || !l.pool.protected.Any() {
		return l.leave(b)
	}
	return l.leave(b) + f.reserve(b, n)
}

// keysFull reports whether a charge needs a new key, for which limits.keys has no room.
func (p *pool) keysFull(b *limit.Bucket) bool {
	_, isNew := b.NewKey()
	return isNew && b.Charge() > 0 && !p.roomForKeys(b, 1)
}

// grantable reports whether the usage fits into its buckets when they are full.
func (f *flow) grantable(u *limit.Usage, now Instant) bool {
	for b := range f.buckets(now).Buckets(limit.AllScopes, u) {
		if b.TooSmall(b.Charge(), f.lane.leave(&b)) {
			return false
		}
	}
	return true
}

// refusal returns why the bucket cannot give n tokens while keeping leave tokens, or ReasonNone. rate is the
// reason to return for a temporary shortage.
func refusal(b *limit.Bucket, n, leave int64, rate Reason) Reason {
	switch short := b.Shortage(n, leave); short {
	case limit.Blocked:
		return Blocked
	case limit.Exhausted:
		return Exhausted
	default:
		return firstReason(onlyIf(short == limit.Temporary, rate), onlyIf(b.Paused(), ProviderPaused))
	}
}

// rateReasonOf returns the reason for a temporary shortage of the bucket.
func rateReasonOf(b *limit.Bucket) Reason {
	rate, held := PoolRate, PoolCap
	switch b.Scope() {
	case ScopeTenant:
		rate, held = TenantRate, TenantCap
	case ScopeKey:
		rate, held = KeyRate, KeyCap
	}
	if b.Concurrent() {
		return held
	}
	return rate
}

// A bucket with a calendar resets at the boundaries of its windows. The engine has no time
// zone database, so the leader puts each boundary into the log. Windows are numbered, and the
// number only grows: a wall clock that steps back reopens none.

// MissingBoundaries returns the calendars for which a log entry at w with these operations must carry a
// Boundary. Without one, a window stays open past its end.
func (s *State) MissingBoundaries(w Wall, ops []Op) (missing []Calendar) {
	add := func(c Calendar) {
		if c.Window != 0 && !slices.Contains(missing, c) {
			missing = append(missing, c)
		}
	}
	for _, p := range s.pools.list {
		for c := range p.buckets.MissingBoundaries(w) {
			add(c)
		}
		if p.usage.NeedsDay(w) {
			add(p.usage.Policy().Calendar())
		}
	}
	for _, op := range ops {
		if apply, ok := op.(ApplyPolicy); ok {
			for i := range apply.Policy.Pools {
				add(apply.Policy.Pools[i].Usage.Calendar())
				for _, b := range apply.Policy.Pools[i].Buckets {
					add(b.Calendar)
				}
			}
		}
	}
	return missing
}

// openWindows opens the windows that start with this log entry.
func (s *State) openWindows(p *pool, jump time.Duration) {
	all, tenant := p.buckets.Advance(s.moment(), jump)
	if !s.featureLevel.has(wakeByBucket) {
		s.legacyOpenWindows(p, all, tenant)
		return
	}
	// Work that waits for a window already has a timer for its end: on the wall clock if it is parked, and in
	// cluster time if its tenant's bucket blocks it. So a normal boundary needs nothing here. Wake the work only
	// if those timers may be late: the boundary was unknown or has moved, or the wall clock has stepped forward.
	if all.Moved {
		s.wakeAll(p)
	}
	if tenant.Moved || tenant.Sooner {
		s.fair.markPoolDirty(p)
	}
	if tenant.Moved && s.featureLevel.has(idleAfterBoundary) {
		for _, t := range p.named.Items() {
			if t.row.idleAt == 0 { // its buckets may have had no time at which they are full
				s.noteIdle(t)
			}
		}
	}
}

func (s *State) moment() limit.Moment { return limit.Moment{T: s.t, W: s.w, Boundaries: s.boundaries} }
