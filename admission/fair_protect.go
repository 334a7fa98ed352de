package admission

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file implements fairness.protect, which applies to POOL buckets with a refill rate. It reserves the lower
// half of each for tenants that have used less than their share. Each tenant has a "mark": its use of the bucket
// divided by its weight. The "front" is the highest mark, and a tenant's "lag" is its distance from the front. The
// larger its lag, the more of the reserve a tenant may use. The heaviest tenants therefore take turns at the
// halfway level, and leave the rest to lighter ones. Refusals do not change this state, so a shed needs no log
// entry, and retry_after is exact unless other work uses the bucket or the tenant is evicted first.
//
// Each class of each lane has its own front, and sees the bucket as if later classes had taken nothing. So
// the reserve never holds urgent work back for the sake of less urgent work.

// wholeBucket is a bucket's capacity in the units of marks. Marks wrap around; only their
// distance from the front counts.
const wholeBucket = int64(1) << 40

// protection is a pool's state for fairness.protect.
type protection struct {
	// protected are the POOL buckets that have a reserve.
	protected limit.Mask
	// holderWeight is the total weight of the tenants that hold a slot. It is 0 unless pool.protectsSlots.
	holderWeight int64
}

// front holds the highest mark (use divided by weight) that a grant has given a tenant of one lane and class in a
// bucket. Its FrontRow is zero unless the bucket is protected.
type front struct {
	// name is the mark.bucket of the tenants' marks for this front: the bucket's name, followed by "+" in the
	// entitled class.
	name      string
	protected bool
	FrontRow
}

// laterUnit is the value of one token in FrontRow.Later. Each token that the class takes itself lowers Later
// by 1. A class that uses the whole refill thus rebuilds its reserve, giving up about 3% (1/32) of its rate
// meanwhile.
const laterUnit = 32

func (f *flow) frontOf(b *limit.Bucket) *front { return &f.lane.fronts[f.kind()][b.Index()] }

// configureProtection rebuilds the fronts for a new policy, keeping those of buckets that stay protected.
func (p *pool) configureProtection(now Instant) {
	p.protected = limit.Mask{}
	for b := range p.buckets.View(now).All(limit.PoolScope) {
		if p.fairness.Protect && b.Protectable() {
			p.protected.Add(&b)
		}
	}
	if !p.featureLevel.has(protectWithinClass) {
		p.legacyShareFronts(now)
		return
	}
	for _, l := range p.lanes {
		l.fronts = [classCount][]front{p.newFronts(l.fronts[entitled], "+", now), p.newFronts(l.fronts[borrowing], "", now)}
	}
}

// newFronts returns a front for each POOL bucket. A protected bucket keeps its values from old, if it is there.
func (p *pool) newFronts(old []front, suffix string, now Instant) (fronts []front) {
	for b := range p.buckets.View(now).All(limit.PoolScope) {
		f := front{name: b.Name() + suffix, protected: p.protected.Has(&b)}
		if i := slices.IndexFunc(old, func(o front) bool { return o.name == f.name }); i >= 0 && f.protected {
			f.FrontRow = old[i].FrontRow
		}
		fronts = append(fronts, f)
	}
	return fronts
}

// mark is a tenant's use of a protected bucket in one lane, divided by its weight. The mark named slotMark holds
// the tenant's average number of slots instead.
type mark struct {
	bucket string
	at     int64
}

// marks returns the marks of the flow's tenant and lane. They are stored in the tenant's flow in the lane's
// default track.
func (f *flow) marks() []mark {
	if rest := f.tenant.flows[f.tenant.flowIndex(&f.lane.track):]; len(rest) > 0 && rest[0].lane == f.lane && rest[0].track.category == "" {
		return rest[0].row.marks
	}
	return nil
}

// findMark searches marks, which are sorted by name.
func findMark(marks []mark, name string) (i int, found bool) {
	return slices.BinarySearchFunc(marks, name, func(m mark, name string) int { return cmp.Compare(m.bucket, name) })
}

// withMark returns a copy of marks with m added or replaced. It copies because snapshots share the original.
func withMark(marks []mark, m mark) []mark {
	i, found := findMark(marks, m.bucket)
	rest := marks[i:]
	if found {
		rest = rest[1:]
	}
	return slices.Concat(marks[:i], []mark{m}, rest)
}

// lag returns how far the flow's weighted use of a bucket (its mark) is behind the heaviest tenant's (the front),
// and span, the cap on that lag. span is half a bucket divided by the flow's weight, or by the leading tenant's
// weight if that is lower, because the leader's grants would otherwise move the front by more than the cap. The
// lag is negative after an overspend.
func (f *flow) lag(fr *front) (lag, span int64) {
	weight := f.tenant.config.weight
	span = wholeBucket / 2 / min(weight, cmp.Or(fr.Weight, weight))
	marks := f.marks()
	if i, found := findMark(marks, fr.name); found {
		lag = fr.Mark - marks[i].at
		if lag > -maxLead { // otherwise the mark has wrapped around
			return min(lag, span), span
		}
	}
	return span, span
}

// usableReserve returns how many of a bucket's reserved tokens the flow may take. If it is negative, the flow must
// leave that many more.
func (f *flow) usableReserve(b *limit.Bucket) int64 {
	half := (b.Capacity() - f.lane.leave(b)) / 2
	lag, span := f.lag(f.frontOf(b))
	if lag < 0 {
		return -mulDiv(half, -lag, span, half)
	}
	return mulDiv(half, lag, span, half)
}

// reserve returns the tokens that the flow must leave for others when it takes n. The reserve never makes a
// full bucket refuse it.
func (f *flow) reserve(b *limit.Bucket, n int64) int64 {
	if !f.lane.pool.protected.Has(b) {
		return 0
	}
	return f.reserveWith(b, n, f.usableReserve(b))
}

// reserveWith is reserve for a flow that may take dip of the reserved tokens; see usableReserve.
func (f *flow) reserveWith(b *limit.Bucket, n, dip int64) int64 {
	room := b.Capacity() - f.lane.leave(b)
	return max(min(room/2-dip, room-n)-f.frontOf(b).Later/laterUnit, 0)
}

// guardsReserve reports whether work at rank at must leave the bucket's whole reserve, because other tenants' jobs
// are queued between it and head h. Only the head's cost is set aside, so between two polls that work could
// otherwise pass those jobs by using the reserve. The jobs cannot do the same, because they are claimed in fair
// order.
func (h *head) guardsReserve(at rank, b *limit.Bucket) bool {
	if h.turn != at.turn || h.lease.Until == 0 || h.Flow.row.lease.Pins() || !h.Flow.lane.pool.protected.Has(b) {
		return false
	}
	c := h.Flow.class(h.class())
	return c.Rank(fromJobs, c.Local(at.Tag), at.Seq) > 1
}

// lagsMore reports whether f may take more of a protected bucket's reserve than other, because it has used less
// for its weight. If so, a request of f that does not wait may pass other's queued work in the same class. Without
// that, a heavy tenant that waits would shut out a quiet one that does not.
func (f *flow) lagsMore(other *flow, b *limit.Bucket) bool {
	return f.lane.pool.protected.Has(b) && f.usableReserve(b) > other.usableReserve(b)
}

// noteLater updates FrontRow.Later for every lane and class after the flow was granted n tokens. Later counts the
// tokens that less urgent work has taken, so it rises for the lanes and classes served before the flow's, and
// falls for the flow's own.
func (f *flow) noteLater(b *limit.Bucket, n int64) {
	own, before := f.track.turn(f.kind()), max(b.Capacity()-b.Available()-n, 0)
	for _, l := range f.lane.pool.lanes {
		for k := range classCount {
			fr := &l.fronts[k][b.Index()]
			fr.Later = min(fr.Later, before*laterUnit) // the rest has refilled
			switch {
			case l == f.lane && k == f.kind():
				fr.Later = max(fr.Later-n, 0)
			case turnAt(l.place, k) < own:
				fr.Later += n * laterUnit
			}
		}
	}
}

// noteUse adds n tokens, negative for a refund, to the flow's use of a protected bucket (see mark). Only a grant
// raises the highest mark (see front), so after an overspend the tenant waits until the others catch up.
func (s *State) noteUse(f *flow, b *limit.Bucket, n int64, granted bool) {
	if !f.lane.pool.protected.Has(b) || n == 0 {
		return
	}
	if granted && s.featureLevel.has(protectWithinClass) {
		f.noteLater(b, n)
	}
	if f.tenant.nobody() {
		return
	}
	fr, weight := f.frontOf(b), f.tenant.config.weight
	step := (mulDiv(max(n, -n), wholeBucket, b.Capacity(), 2*wholeBucket) + weight - 1) / weight
	if n < 0 {
		step = -step
	}
	lag, _ := f.lag(fr)
	at := fr.Mark - lag + step
	if granted && step > lag {
		fr.Mark, fr.Weight = at, weight
	}
	own := f.tenant.flow(f.lane)
	s.registerFlow(own)
	row := s.fair.writeFlow(own)
	row.marks = withMark(row.marks, mark{fr.name, at})
}

// dropMarks deletes the tenant's marks in buckets that are no longer protected, whose fronts were reset. It also
// deletes the slotMark.
func (s *scheduler) dropMarks(t *tenant) {
	for _, fl := range t.flows {
		stale := func(m mark) bool {
			names := func(f front) bool { return f.protected && f.name == m.bucket }
			return !slices.ContainsFunc(fl.lane.fronts[entitled], names) && !slices.ContainsFunc(fl.lane.fronts[borrowing], names)
		}
		if slices.ContainsFunc(fl.row.marks, stale) {
			s.writeFlow(fl).marks = slices.DeleteFunc(slices.Clone(fl.row.marks), stale)
		}
	}
}

// displayedReserve returns the tokens to subtract from a bucket's level when reporting how many the tenant can
// still take in a lane, one at a time. Each reserved token that the tenant takes also raises the reserve that it
// must leave, so only about half of the reserved tokens that it may use now count.
func (t *tenant) displayedReserve(l *lane, b *limit.Bucket) int64 {
	leave := l.leave(b)
	if !t.pool.protected.Has(b) {
		return leave
	}
	level := b.Available()
	aboveHalf, now := level-leave-(b.Capacity()-leave)/2, level-l.leaveFor(t.flow(l), b, 1)
	return level - min(now, max(aboveHalf, (now+1)/2))
}

// leads reports whether the tenant has used so much of a protected bucket that evicting it, which forgets that use
// (see mark), would let it take more.
func (t *tenant) leads() bool {
	if !t.pool.protected.Any() {
		return false
	}
	for _, f := range t.flows {
		if len(f.row.marks) == 0 {
			continue
		}
		for _, fronts := range f.lane.fronts {
			for i := range fronts {
				if lag, span := f.lag(&fronts[i]); fronts[i].protected && lag < span {
					return true
				}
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
