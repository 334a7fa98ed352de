package admission

import (
	"fmt"
	"math/bits"
	"slices"
)

// usage is what a request or entry is charged by.
type usage struct {
	cost     int64
	category string
	costs    Amounts
	keys     Keys
}

func (a *Acquire) usage() usage { return usage{a.Cost, a.Category, a.Costs, a.Keys} }

func (a *Acquire) requiredLevel() (FeatureLevel, string) {
	switch {
	case a.Costs != "":
		return Level2, "costs"
	case a.Keys != "":
		return Level2, "keys"
	}
	return Level1, ""
}

// applies reports whether the bucket is for the usage's category.
func (b *bucketSpec) applies(u *usage) bool {
	return b.categories == "" || b.categories.Has(u.category)
}

// tokens returns what the usage takes of a bucket that applies to it.
func (b *bucketSpec) tokens(u *usage) int64 {
	if b.meter != "" { // never with perPermit
		return b.estimate(u)
	}
	return b.charge(u.cost)
}

// estimate returns the usage's cost in the bucket's meter.
func (b *bucketSpec) estimate(u *usage) int64 {
	if n, ok := u.costs.Get(b.meter); ok {
		return n
	}
	return u.cost
}

// bucketSet is a set of POOL buckets, by their index. It has room for MaxBuckets.
type bucketSet uint32

func (s bucketSet) has(i int) bool { return s&(1<<i) != 0 }

// shortage returns the POOL buckets that cannot give the usage to the lane now. With a
// demand, it counts what that must leave to other tenants too.
func (l *lane) shortage(d *demand, u *usage, now Instant) (short bucketSet) {
	for i := range l.pool.buckets {
		b := &l.pool.buckets[i]
		if !b.applies(u) {
			continue
		}
		state, n := b.settled(b.bucketSpec, now), b.tokens(u)
		if b.blocked || state.paused(now) || b.capacity-state.used-l.leave(d, i, n) < n {
			short |= 1 << i
		}
	}
	return short
}

// leave returns the tokens that must remain in a POOL bucket after n are taken.
func (l *lane) leave(d *demand, i int, n int64) int64 {
	if d == nil || !l.pool.protected.has(i) {
		return l.leaveTokens[i]
	}
	return l.leaveTokens[i] + d.reserve(i, n)
}

// tokensAt returns when the shortage will be over, if nothing else takes tokens.
func (l *lane) tokensAt(d *demand, u *usage, now Instant) Instant {
	at := now
	for i := range l.pool.buckets {
		if b := &l.pool.buckets[i]; b.applies(u) {
			state, n := b.settled(b.bucketSpec, now), b.tokens(u)
			at = max(at, state.readyAt(b.bucketSpec, n, l.leave(d, i, n)))
		}
	}
	return at
}

// firstTokensAt returns when the first of the POOL buckets that the usage lacks will have its tokens.
func (l *lane) firstTokensAt(d *demand, u *usage, lacks bucketSet, now Instant) Instant {
	at := never
	for i := range l.pool.buckets {
		if b := &l.pool.buckets[i]; lacks.has(i) {
			state, n := b.settled(b.bucketSpec, now), b.tokens(u)
			at = min(at, state.readyAt(b.bucketSpec, n, l.leave(d, i, n)))
		}
	}
	return at
}

// grantable reports whether the usage fits into the POOL and TENANT buckets when they are full.
func (d *demand) grantable(u *usage) bool {
	exceeds := func(b *bucketSpec, leave int64) bool {
		return !b.blocked && b.applies(u) && b.tokens(u) > b.capacity-leave
	}
	for i := range d.lane.pool.buckets {
		if exceeds(d.lane.pool.buckets[i].bucketSpec, d.lane.leaveTokens[i]) {
			return false
		}
	}
	return !slices.ContainsFunc(d.tenant.share.buckets, func(b *bucketSpec) bool { return exceeds(b, 0) })
}

// checkMeters rejects a meter that no bucket has: its tokens would go uncounted.
func (p *pool) checkMeters(costs Amounts) *Error {
	for meter := range costs.All() {
		if !p.meters.Has(meter) {
			return &Error{
				Reason: InvalidField, Field: "costs", Meta: []string{"pool", p.name, "meter", meter},
				Message: fmt.Sprintf("expected a meter of pool %q, which has %q; got %q", p.name, slices.Collect(p.meters.All()), meter),
			}
		}
	}
	return nil
}

// mulDiv returns a·b/c for non-negative a and b, or most if that is less.
func mulDiv(a, b, c, most int64) int64 {
	hi, lo := bits.Mul64(uint64(a), uint64(b))
	if hi >= uint64(c) {
		return most
	}
	q, _ := bits.Div64(hi, lo, uint64(c))
	return int64(min(q, uint64(most)))
}
