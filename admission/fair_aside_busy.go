package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// Waiting work cannot reserve tokens against higher lanes. If those lanes keep running overlapping permits, the permits that
// block the work are always young, so the time limit on its set-aside (its bound; see fair_aside_bound.go) would never pass
// and the rest of the bucket would idle for ever. The bound therefore treats all permits of higher lanes as one long permit,
// which is as old as their current busy period.

// BusyPeriodRow is the latest unbroken period in which work that ranks ahead of Turn held tokens of a concurrent POOL
// bucket. A turn is one class of one lane.
type BusyPeriodRow struct {
	Bucket string
	Turn   int64
	// Since is the time of the period's first grant, and Returned when a permit last returned tokens.
	Since, Returned Instant
}

// busyPeriods holds a pool's busy periods, sorted by bucket and turn.
type busyPeriods []BusyPeriodRow

func (all busyPeriods) search(b *limit.Bucket, turn int) (int, bool) {
	return slices.BinarySearchFunc(all, BusyPeriodRow{Bucket: b.Name(), Turn: int64(turn)}, func(a, b BusyPeriodRow) int {
		return cmp.Or(cmp.Compare(a.Bucket, b.Bucket), cmp.Compare(a.Turn, b.Turn))
	})
}

// noteGrant starts or continues the busy periods of a new permit. Call it before the permit is added to its buckets'
// holders. A break of up to reserve.ShortestLease does not end a period, because a poll's lease may have reserved the tokens
// meanwhile.
func (all *busyPeriods) noteGrant(p *permitRow) {
	for b := range p.flow.lane.buckets(p.granted).Buckets(limit.PoolScope, &p.Usage) {
		if !b.Concurrent() || b.Charge() == 0 {
			continue
		}
		for turn := p.turn() + 1; turn < len(p.flow.lane.pool.lanes)*int(classCount); turn++ {
			if i, found := all.search(&b, turn); !found {
				*all = slices.Insert(*all, i, BusyPeriodRow{Bucket: b.Name(), Turn: int64(turn), Since: p.granted})
			} else if at := &(*all)[i]; b.HeldBefore(turn) == 0 && p.granted > at.Returned.Add(reserve.ShortestLease) {
				at.Since = p.granted
			}
		}
	}
}

func (all busyPeriods) noteReturn(b *limit.Bucket, turn int, now Instant) {
	for i, _ := all.search(b, turn+1); i < len(all) && all[i].Bucket == b.Name(); i++ {
		all[i].Returned = now
	}
}

// dropRemoved forgets the buckets that a new policy lacks.
func (all *busyPeriods) dropRemoved(buckets *limit.Set) {
	*all = slices.DeleteFunc(*all, func(r BusyPeriodRow) bool { return !buckets.Has(ScopePool, r.Bucket) })
}

// inTheWay is like Bucket.InTheWay for the work of a turn (one class of one lane; see lane.strictTurn). It treats all
// permits of earlier turns as one long permit, granted at the start of their busy period.
func (all busyPeriods) inTheWay(b *limit.Bucket, turn int, leave int64) Instant {
	granted, held := b.InTheWay(leave), b.HeldBefore(turn)
	if granted == logtime.Never || held == 0 {
		return granted
	}
	i, found := all.search(b, turn)
	if !found {
		return granted
	}
	if b.Charge() > b.Capacity()-leave-held {
		return min(granted, all[i].Since)
	}
	// The work fits once the busy period ends, or once enough other permits end for it to run alongside the higher lanes.
	return min(granted, max(b.InTheWay(leave+held), all[i].Since))
}

func (f *flow) inTheWay(b *limit.Bucket, leave int64) Instant {
	return f.lane.pool.busyPeriods.inTheWay(b, f.lane.strictTurn(f.kind()), leave)
}

func (p *permitRow) turn() int {
	if p.borrowed {
		return p.flow.lane.strictTurn(borrowing)
	}
	return p.flow.lane.strictTurn(entitled)
}

// turnAtReturn returns the turn (see lane.strictTurn) under which a permit's end is recorded. A borrowed permit counts as
// entitled if its tenant is below preferred_active now, so that a tenant that never stops running causes no break in the
// busy period.
func (p *permitRow) turnAtReturn() int { return min(p.turn(), p.flow.lane.strictTurn(p.flow.kind())) }
