package admission

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file implements fairness.protect, which reserves the lower half of each refilling POOL bucket. A
// tenant may use the reserve by as much as it lags behind the heaviest tenants, by weight. The heaviest
// therefore take turns at the halfway level, and leave the rest to lighter tenants. Only grants change this
// state, so a shed needs no log entry, and retry_after is exact unless the tenant is evicted first.

// wholeBucket is a bucket's capacity in the units of marks. Marks wrap around; only their
// distance from the front counts.
const wholeBucket = int64(1) << 40

// protection is a pool's state for fairness.protect.
type protection struct {
	// protected are the POOL buckets that have a reserve.
	protected limit.Mask
	// fronts has one item for each POOL bucket.
	fronts []front
	// holderWeight is the total weight of the tenants that hold a slot.
	holderWeight int64
}

// front is how far the heaviest tenants have used a bucket. It is zero unless the bucket is protected.
type front struct {
	bucket    string
	protected bool
	FrontRow
}

// configureProtection rebuilds the fronts for a new policy, keeping those of buckets that stay protected.
func (p *pool) configureProtection(now Instant) {
	old := p.fronts
	p.protected, p.fronts = 0, nil
	for b := range p.buckets.View(now).All(limit.PoolScope) {
		f := front{bucket: b.Name(), protected: p.fairness.Protect && b.Refills()}
		if f.protected {
			p.protected |= b.Mask()
			if i := slices.IndexFunc(old, func(o front) bool { return o.bucket == f.bucket }); i >= 0 {
				f.FrontRow = old[i].FrontRow
			}
		}
		p.fronts = append(p.fronts, f)
	}
}

// mark is a tenant's use of a protected bucket in one lane, divided by its weight.
type mark struct {
	bucket string
	at     int64
}

// marks returns the marks of the flow's tenant and lane. They are stored in the flow of the lane's own
// track.
func (f *flow) marks() []mark {
	for own := range f.tenant.flowsIn(f.lane) {
		if own.track.category == "" {
			return own.row.marks
		}
	}
	return nil
}

// lag returns how far the flow is behind the front of a bucket, and span, the cap on that lag. span is half
// a bucket at the flow's weight, or at the leading tenant's weight if that is lower, whose grants would
// otherwise outrun it. An overspend makes the lag negative.
func (f *flow) lag(fr *front) (lag, span int64) {
	weight := f.tenant.config.weight
	span = wholeBucket / 2 / min(weight, cmp.Or(fr.Weight, weight))
	for _, m := range f.marks() {
		if lag = fr.Mark - m.at; m.bucket == fr.bucket && lag > -maxLead { // otherwise the mark has wrapped around
			return min(lag, span), span
		}
	}
	return span, span
}

// dip returns how many of a bucket's reserved tokens the flow may take. If it is negative, the flow must
// leave that many more.
func (f *flow) dip(b *limit.Bucket) int64 {
	half := (b.Capacity() - f.lane.leave(b)) / 2
	lag, span := f.lag(&f.lane.pool.fronts[b.Index()])
	if lag < 0 {
		return -mulDiv(half, -lag, span, half)
	}
	return mulDiv(half, lag, span, half)
}

// reserve returns the tokens that the flow must leave for others when it takes n. The reserve never makes a
// full bucket refuse it.
func (f *flow) reserve(b *limit.Bucket, n int64) int64 {
	if f.lane.pool.protected&b.Mask() == 0 {
		return 0
	}
	room := b.Capacity() - f.lane.leave(b)
	return max(min(room/2-f.dip(b), room-n), 0)
}

// overtakes reports whether a call that does not wait may pass a waiter that lacks these
// buckets. Without that, a heavy tenant that waits would shut out a quiet one that does not.
func (f *flow) overtakes(waiter position, lacks limit.Mask, now Instant) bool {
	p := f.lane.pool
	if lacks == 0 || lacks&^p.protected != 0 || f.lane != waiter.Flow.lane {
		return false
	}
	for b := range p.buckets.View(now).All(limit.PoolScope) {
		if lacks&b.Mask() != 0 && f.dip(&b) <= waiter.Flow.dip(&b) {
			return false
		}
	}
	return true
}

// exempt reports whether a request may bypass reserver's reservation of the pool's tokens.
func (f *flow) exempt(noWait bool, reserver position, now Instant) bool {
	return noWait && f.lane.pool.protected != 0 && f.overtakes(reserver, shortageAt(reserver, now), now)
}

// noteUse advances the flow's mark in a protected bucket by n tokens, which is negative for a refund. Only
// a grant moves the front, so after an overspend the tenant waits until the others catch up.
func (s *State) noteUse(f *flow, b *limit.Bucket, n int64, granted bool) {
	if f.lane.pool.protected&b.Mask() == 0 || n == 0 {
		return
	}
	fr, weight := &f.lane.pool.fronts[b.Index()], f.tenant.config.weight
	step := (mulDiv(max(n, -n), wholeBucket, b.Capacity(), 2*wholeBucket) + weight - 1) / weight
	if n < 0 {
		step = -step
	}
	lag, _ := f.lag(fr)
	at := fr.Mark - lag + step
	if granted && step > lag {
		fr.FrontRow = FrontRow{Mark: at, Weight: weight}
	}
	own := f.tenant.flow(f.lane)
	s.registerFlow(own)
	row := s.fair.writeFlow(own)
	// Snapshots share the slice.
	row.marks = append(slices.DeleteFunc(slices.Clone(row.marks), func(m mark) bool {
		return m.bucket == fr.bucket
	}), mark{fr.bucket, at})
}

// dropMarks deletes the tenant's marks in buckets that are no longer protected, whose fronts were reset.
func (s *scheduler) dropMarks(t *tenant) {
	stale := func(m mark) bool {
		return !slices.ContainsFunc(t.pool.fronts, func(f front) bool { return f.protected && f.bucket == m.bucket })
	}
	for _, fl := range t.flows {
		if slices.ContainsFunc(fl.row.marks, stale) {
			s.writeFlow(fl).marks = slices.DeleteFunc(slices.Clone(fl.row.marks), stale)
		}
	}
}

// displayedReserve returns the tokens to subtract from a bucket's level when reporting how many the tenant
// can still take in a lane, one at a time. Each reserved token that it takes also raises its reserve.
func (t *tenant) displayedReserve(l *lane, b *limit.Bucket) int64 {
	leave := l.leave(b)
	if t.pool.protected&b.Mask() == 0 {
		return leave
	}
	level := b.Available()
	aboveHalf, now := level-leave-(b.Capacity()-leave)/2, level-l.leaveFor(t.flow(l), b, 1)
	return level - min(now, max(aboveHalf, (now+1)/2))
}

// leads reports whether evicting the tenant would let it take more of a protected bucket.
func (t *tenant) leads() bool {
	for i := range t.pool.fronts {
		for _, f := range t.flows {
			if lag, span := f.lag(&t.pool.fronts[i]); t.pool.fronts[i].protected && lag < span {
				return true
			}
		}
	}
	return false
}

// mulDiv returns min(a·b/c, most) without overflow, for non-negative a and b.
func mulDiv(a, b, c, most int64) int64 {
	hi, lo := bits.Mul64(uint64(a), uint64(b))
	if hi >= uint64(c) {
		return most
	}
	q, _ := bits.Div64(hi, lo, uint64(c))
	return int64(min(q, uint64(most)))
}
