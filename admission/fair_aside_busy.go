package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// Waiting work cannot keep tokens from higher lanes. If their permits overlap, one in its way is always young, and it would
// keep the rest of the bucket idle for ever. So for its bound, their permits count as one that is as old as their busy period.

// BusyPeriodRow is the latest period in which the turns before one, a lane's class, held tokens of a concurrent POOL
// bucket without a break.
type BusyPeriodRow struct {
	Bucket string
	Turn   int64
	// Since is its first grant, and Returned when a permit last returned tokens.
	Since, Returned Instant
}

// busyPeriods are a pool's, sorted by bucket and turn.
type busyPeriods []BusyPeriodRow

func (all busyPeriods) search(b *limit.Bucket, turn int) (int, bool) {
	return slices.BinarySearchFunc(all, BusyPeriodRow{Bucket: b.Name(), Turn: int64(turn)}, func(a, b BusyPeriodRow) int {
		return cmp.Or(cmp.Compare(a.Bucket, b.Bucket), cmp.Compare(a.Turn, b.Turn))
	})
}

// noteGrant comes before the permit becomes a holder. A break in which a poll's lease may have kept the tokens does not count.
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

// inTheWay is Bucket.InTheWay for the work of a turn, with the permits of earlier turns as one.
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
	// Either the period ends, or enough other permits for the work to fit beside it.
	return min(granted, max(b.InTheWay(leave+held), all[i].Since))
}

func (f *flow) inTheWay(b *limit.Bucket, leave int64) Instant {
	return f.lane.pool.busyPeriods.inTheWay(b, f.lane.turn(f.kind()), leave)
}

func (p *permitRow) turn() int {
	if p.borrowed {
		return p.flow.lane.turn(borrowing)
	}
	return p.flow.lane.turn(entitled)
}

// turnAtReturn counts a borrowed permit as entitled if its tenant now is. A tenant that never stops running makes no break.
func (p *permitRow) turnAtReturn() int { return min(p.turn(), p.flow.lane.turn(p.flow.kind())) }
