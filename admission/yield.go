package admission

import "time"

// updateYields decides, once for each entry, which lanes take nothing new for the
// sake of those above them. asks are this entry's; those that would wait count as
// waiting.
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

// yieldStale says whether an entry of that moment would decide otherwise on some
// lane: what was above it may be gone since the last one, or have come.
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

// shouldYield reports whether the lane yields to the backlog of the lanes above it and
// to fresh more requests for them.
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

// freshDepths returns, by lane rank, how many of the asks count as waiting.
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

// setYield gives the lane its marks. One that has none does not yield.
func (l *lane) setYield(y *YieldPolicy) {
	l.yield, l.yielding = y, l.yielding && y != nil
}

// serviceable says whether nothing of the tenant's own holds the ask.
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

// nextYield says whether a lane yields, given whether it did and what waits above:
// between the marks it goes on as it did.
func nextYield(y *YieldPolicy, yielding bool, depth int64, age time.Duration) bool {
	if y.Above != Absent && depth > y.Above || y.AboveAge > 0 && age > y.AboveAge {
		return true
	}
	low := (y.Above == Absent || depth <= y.Resume) && (y.AboveAge == 0 || age <= y.ResumeAge)
	return yielding && !low
}
