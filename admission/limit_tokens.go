package admission

import "github.com/admitd/admit/admission/internal/limit"

// This file connects the engine to package limit. It finds the buckets for a usage, and checks whether they
// have its tokens.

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

// leave returns the tokens that the lane must leave in a bucket for higher lanes now. Its min_share can lower that.
func (l *lane) leave(b *limit.Bucket) int64 {
	if l.minShare != nil && b.Scope() == ScopePool && l.minShare.owed.reserves.Has(b) {
		return l.leaveWhenOwed(b)
	}
	return l.reserved(b)
}

// reserved returns the lane's leave_tokens for a bucket. Work that does not fit beside them never runs, owed or not.
func (l *lane) reserved(b *limit.Bucket) int64 {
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
		if b.TooSmall(b.Charge(), f.lane.reserved(&b)) {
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
