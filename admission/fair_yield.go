package admission

import (
	"math"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file implements yields: a lane stops granting while the backlog of the lanes above it is too deep or
// too old.

// updateYields decides, once per log entry, which lanes yield. Pending Acquires that are willing to wait
// count as backlog.
func (s *State) updateYields(p *pool, acquires []*pendingAcquire) {
	if !p.yields {
		return
	}
	fresh, above := s.freshDepths(p, acquires), int64(0)
	for _, l := range p.lanes {
		if l.yield != nil {
			s.setYielding(l, l.shouldYield(above, s.t, s.w))
		}
		above += fresh[l.rank]
	}
}

// yieldStale reports whether a log entry at that instant would start or end a yield, because the backlog
// above a lane has changed since the last one.
func (p *pool) yieldStale(now Instant, w Wall) bool {
	if !p.yields {
		return false
	}
	for _, l := range p.lanes {
		if l.yield != nil && l.shouldYield(0, now, w) != l.yielding {
			return true
		}
	}
	return false
}

// shouldYield reports whether the lane yields to the backlog of the lanes above it, plus fresh new requests
// for those lanes.
func (l *lane) shouldYield(fresh int64, now Instant, w Wall) bool {
	above := l.pool.lanes[:l.rank]
	depth, age := fresh, time.Duration(0)
	for _, up := range above {
		depth, age = depth+up.depth, max(age, oldestAge(up.oldest, w))
	}
	// Tenant limits only lower these totals, so most calls need not look at tenants.
	if yields := nextYield(l.yield, l.yielding, depth, age); !yields || !l.pool.featureLevel.has(yieldToAdmissible) {
		return yields
	}
	depth, age = fresh, 0
	for _, up := range above {
		depth += up.admissibleDepth(l.yield.Above-depth, now)
		age = max(age, up.uncappedAge(w))
	}
	return nextYield(l.yield, l.yielding, depth, age)
}

// freshDepths returns, by lane rank, how many of the pending Acquires count as backlog.
func (s *State) freshDepths(p *pool, acquires []*pendingAcquire) []int64 {
	fresh := make([]int64, len(p.lanes))
	counted := map[flowName]int64{}
	for _, a := range acquires {
		if a.op.MaxWait <= 0 || !s.serviceable(a) {
			continue
		}
		f := a.flow
		key := flowName{f.tenant.id, f.track}
		if !p.featureLevel.has(yieldToAdmissible) || f.admissible(s.t)+counted[key] < f.headroom(a.op.need(), s.t) {
			counted[key]++
			fresh[f.lane.rank]++
		}
	}
	return fresh
}

// setYield sets the lane's yield thresholds. A lane without any stops yielding.
func (l *lane) setYield(y *YieldPolicy) {
	l.yield, l.yielding = y, l.yielding && y != nil
}

// serviceable reports whether the request is free of pauses and of its tenant's own limits.
func (s *State) serviceable(a *pendingAcquire) bool {
	t := a.flow.tenant
	u := a.op.usage()
	why, _ := t.rateReason(&u, s.t)
	if t.keysReadyAt(&u, s.t) > s.t {
		return false
	}
	live, done := t.duplicate(a.op.DedupeKey, s.t)
	return why == ReasonNone && !t.paused() && !a.flow.lane.paused &&
		(a.op.RateOnly || a.flow.capReason() == ReasonNone) &&
		!live && !done && !t.lockBusy(a.op.LockKey, s.seq+1)
}

// nextYield reports whether a lane yields, given the depth and age of the backlog above it. Between the
// start and resume thresholds it keeps its state.
func nextYield(y *YieldPolicy, yielding bool, depth int64, age time.Duration) bool {
	if y.Above != Absent && depth > y.Above || y.AboveAge > 0 && age > y.AboveAge {
		return true
	}
	low := (y.Above == Absent || depth <= y.Resume) && (y.AboveAge == 0 || age <= y.ResumeAge)
	return yielding && !low
}

// A lane does not yield to backlog that a tenant's own limits hold back, because stopping the lane would
// not get that backlog served any sooner.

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
	collection.Scan(l.pressing, func(at flowAge) bool {
		depth += at.flow.admissible(now)
		unexamined -= at.flow.row.totals.depth
		examined++
		return depth <= mark && examined < yieldScanLimit
	})
	return depth + unexamined
}

// admissible returns how much of the flow's demand its tenant's own limits would admit now. Every waiter is
// assumed to cost as much as the first.
func (f *flow) admissible(now Instant) int64 {
	if f.row == nil {
		return 0
	}
	var sum, most int64
	for src := range sourceCount {
		if !f.row.sources[src].state.queued() {
			continue
		}
		n := need{Usage: *f.track.oneItem(), single: src != fromEntries}
		if w := f.headWaiter(src); w != nil {
			n = w.need()
		}
		room := f.headroom(n, now)
		sum, most = sum+min(f.size(src), room), max(most, room)
	}
	return min(sum, most) // the sources draw on the same limits
}

// headroom returns how many requests or entries like n fit the tenant's caps and buckets.
func (f *flow) headroom(n need, now Instant) int64 {
	t := f.tenant
	permits, items := int64(MaxSlots), int64(MaxSlots)
	if !n.rateOnly {
		permits = f.freeSlots()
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
		permits *= max(f.lane.batch.Size, 1)
	}
	return min(permits, items)
}

// freeSlots returns how many more permits the tenant's caps allow in the lane.
func (f *flow) freeSlots() int64 {
	t, free := f.tenant, int64(MaxSlots)
	if t.config.maxActive > 0 {
		free = t.config.maxActive - t.active
	}
	for rank, limit := range t.config.laneMax {
		if limit > 0 && rank <= f.lane.rank {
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

// pressingKey returns the flow's key in lane.pressing, given its key in lane.oldest.
func (f *flow) pressingKey(listed flowAge) flowAge {
	if listed.flow == nil {
		return flowAge{ageless, f.tenant.num, f}
	}
	listed.since = max(listed.since, f.row.uncappedAt)
	return listed
}

// noteUncapped restarts the flow's age if a limit of its tenant held a source that is about to enter the
// fair queue.
func (s *scheduler) noteUncapped(f *flow, src source) {
	why := f.row.sources[src].state.reason()
	if p := f.lane.pool; p.featureLevel.has(yieldToAdmissible) && p.yields && why != ReasonNone && why != Paused {
		s.writeFlow(f).uncappedAt = s.w
	}
}
