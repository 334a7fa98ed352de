package admission

import (
	"math"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// From level 2, a lane does not yield to backlog that a tenant's own limits hold back:
// stopping the lane would not get that backlog served any sooner.

const (
	// yieldScanLimit bounds the tenants of a lane whose limits one yield decision
	// examines. The backlog of any others counts in full.
	yieldScanLimit = 1000
	// ageless sorts reported demand, which has no age, last in lane.pressing.
	ageless = Wall(math.MaxInt64)
)

// admissibleDepth returns how much of the lane's depth the tenants' own limits would
// admit now. It is exact only up to mark. Buckets refill without any event, so this
// cannot be kept as a running total.
func (l *lane) admissibleDepth(mark int64, now Instant) int64 {
	depth, unexamined, examined := int64(0), l.depth, 0
	collection.Scan(l.pressing, func(at oldestDemand) bool {
		depth += at.demand.admissible(now)
		unexamined -= at.demand.row.standing.depth
		examined++
		return depth <= mark && examined < yieldScanLimit
	})
	return depth + unexamined
}

// admissible returns how much of the demand its tenant's own limits would admit now.
// Every waiter is assumed to cost as much as the first.
func (d *demand) admissible(now Instant) int64 {
	if d.row == nil {
		return 0
	}
	var sum, most int64
	for src := range sourceCount {
		if !d.row.seats[src].seat.ordered() {
			continue
		}
		n := need{Usage: *d.track.oneItem(), single: src != fromEntries}
		if w := d.headWaiter(src); w != nil {
			n = w.need()
		}
		room := d.headroom(n, now)
		sum, most = sum+min(d.size(src), room), max(most, room)
	}
	return min(sum, most) // the sources draw on the same limits
}

// headroom returns how many requests or entries like n fit the tenant's caps and buckets.
func (d *demand) headroom(n need, now Instant) int64 {
	t := d.tenant
	permits, items := int64(MaxSlots), int64(MaxSlots)
	if !n.slotless {
		permits = d.freeSlots()
	}
	for b := range t.buckets(now).Buckets(limit.TenantScope, &n.Usage) {
		switch {
		case b.PerPermit():
			permits = min(permits, b.Available())
		case b.Charge() > 0:
			items = min(items, b.Available()/b.Charge())
		}
	}
	if !n.single {
		permits *= max(d.lane.batch.Size, 1)
	}
	return min(permits, items)
}

// freeSlots returns how many more permits the tenant's caps allow in the lane.
func (d *demand) freeSlots() int64 {
	t, free := d.tenant, int64(MaxSlots)
	if t.share.maxActive > 0 {
		free = t.share.maxActive - t.active
	}
	for rank, limit := range t.share.laneMax {
		if limit > 0 && rank <= d.lane.rank {
			free = min(free, limit-t.activeFrom(rank))
		}
	}
	return free
}

// uncappedAge returns the longest time that work of the lane has waited since its
// tenant's own limits last held it.
func (l *lane) uncappedAge(w Wall) time.Duration {
	if first, ok := l.pressing.Min(); ok && first.since < w {
		return w.Sub(first.since)
	}
	return 0
}

// pressingKey returns the demand's key in lane.pressing, given its key in lane.oldest.
func (d *demand) pressingKey(listed oldestDemand) oldestDemand {
	if listed.demand == nil {
		return oldestDemand{ageless, d.tenant.num, d}
	}
	listed.since = max(listed.since, d.row.uncappedAt)
	return listed
}

// noteUncapped restarts the demand's age if a limit of its tenant held a source that is
// about to enter the order.
func (s *scheduler) noteUncapped(d *demand, src source) {
	why := d.row.seats[src].seat.reason()
	if p := d.lane.pool; p.featureLevel.has(yieldToAdmissible) && p.yields && why != ReasonNone && why != Paused {
		s.writeDemand(d).uncappedAt = s.w
	}
}
