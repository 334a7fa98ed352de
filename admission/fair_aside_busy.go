package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/reserve"
)

// Waiting work cannot keep tokens from higher lanes. If their permits overlap, one in its way is always young, and it would
// keep the rest of the bucket idle for ever. So for its bound, a lane's permits are as old as that lane's busy period.

// BusyPeriodRow is the latest period in which one turn, a lane's class, held tokens of a concurrent POOL bucket without a break.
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
	for b := range p.flow.lane.pool.buckets.View(p.granted).Buckets(limit.PoolScope, &p.Usage) {
		if !b.Concurrent() || b.Charge() == 0 {
			continue
		}
		if i, found := all.search(&b, p.turn()); !found {
			*all = slices.Insert(*all, i, BusyPeriodRow{Bucket: b.Name(), Turn: int64(p.turn()), Since: p.granted})
		} else if at := &(*all)[i]; b.HeldIn(p.turn()) == 0 && p.granted > at.Returned.Add(reserve.ShortestLease) {
			at.Since = p.granted
		}
	}
}

func (all busyPeriods) noteReturn(b *limit.Bucket, turn int, now Instant) {
	if i, found := all.search(b, turn); found {
		all[i].Returned = now
	}
}

// dropRemoved forgets the buckets that a new policy lacks.
func (all *busyPeriods) dropRemoved(buckets *limit.Set) {
	*all = slices.DeleteFunc(*all, func(r BusyPeriodRow) bool { return !buckets.Has(ScopePool, r.Bucket) })
}

// inTheWay returns when the oldest busy period before a turn began, if those turns alone leave a bucket less than its charge
// above leave. Otherwise it returns Never.
func (all busyPeriods) inTheWay(b *limit.Bucket, turn int, leave int64) Instant {
	since, room := logtime.Never, b.Capacity()-leave
	for earlier := range turn {
		if held := b.HeldIn(earlier); held > 0 {
			room -= held
			if i, found := all.search(b, earlier); found {
				since = min(since, all[i].Since)
			}
		}
	}
	if room >= b.Charge() {
		return logtime.Never
	}
	return since
}

// inTheWay returns when the oldest permit or busy period began that must end before the flow's work fits a bucket, or Never.
func (f *flow) inTheWay(b *limit.Bucket, leave int64) Instant {
	return min(b.InTheWay(leave), f.lane.pool.busyPeriods.inTheWay(b, f.lane.turn(f.kind()), leave))
}

func (p *permitRow) turn() int {
	if p.borrowed {
		return p.flow.lane.turn(borrowing)
	}
	return p.flow.lane.turn(entitled)
}
