package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/slots"
)

// This file finds HeldTenant.Limit. A flow stores only the reason for which it is held, so the limit is looked up when a
// report is built.

// NameLimits sets the Limit of rows from a View, which cannot check limits because it has no copy of the buckets. If the state
// has changed since the View was taken, a row may get no name.
func (s *State) NameLimits(at Instant, w Wall, pool string, rows []HeldTenant) {
	p := s.pools.byName(pool)
	if p == nil {
		return
	}
	v := s.shedView(p, at, w)
	for i := range rows {
		row := &rows[i]
		for _, f := range p.tenant(row.Tenant).flows {
			if f.lane.name != row.Lane || f.track.name != row.track {
				continue
			}
			now, _ := v.row(f)
			row.Limit = now.Limit
			if now.Reason != row.Reason {
				row.Limit = v.limitName(f, row.Reason)
			}
		}
	}
}

// limitName returns the name of the limit that holds the flow for a reason, or "" if no limit does.
func (v *shedView) limitName(f *flow, why Reason) string {
	switch why {
	case ReasonNone, WorkerWait, NodeCap, CycleCap, BatchFull:
		return ""
	case Paused:
		if !f.stopped() && len(f.pausedQueues) > 0 {
			return "paused_group"
		}
		return "paused"
	case LockBusy:
		return "lock_key"
	case BatchOnly:
		return "batch.only"
	case LaneYield:
		return "yield"
	case ReclaimWait:
		return string(slots.PreferredActive)
	}
	var room [sourceCount + 2]need
	needs := f.appendFirstNeeds(room[:0])
	name, certain := v.shortLimit(f, needs, why)
	if certain {
		return name
	}
	for _, n := range needs {
		c := v.s.newLimitCheck(f, n, v.at)
		c.full = true
		v.checkHeld(c)
		if i := slices.IndexFunc(c.consulted, func(l Consulted) bool { return l.Reason == why }); i >= 0 {
			return c.consulted[i].Name
		}
	}
	return name
}

// appendFirstNeeds appends what the first work of each of the flow's sources requires, and its first parked job and waiter.
func (f *flow) appendFirstNeeds(needs []need) []need {
	for src := range sourceCount {
		if w := f.headWaiter(src); w != nil {
			needs = append(needs, w.need())
		} else if f.hasHead(src) {
			needs = append(needs, f.headNeed(src))
		}
	}
	if len(f.parkedQueues) > 0 {
		needs = append(needs, f.parkedQueues[0].need())
	}
	if f.parked > 0 {
		needs = append(needs, f.firstWaiter().need())
	}
	return needs
}

// shortLimit returns the first limit that refuses one of the needs for a reason. If none does, the work waits behind other
// work, and it returns the shared limit that such work lacks. Failing that too, it returns the first limit that can have the
// reason, which is certain only if there is no other.
func (v *shedView) shortLimit(f *flow, needs []need, why Reason) (name string, certain bool) {
	if why == KeyPaused {
		why = ProviderPaused
	}
	var lacked string
	for i := range needs {
		var l limitList
		for l.start(f, &needs[i], claimGate|tenantSlots|poolSlots|allTokens, v.at); l.next(); {
			switch {
			case l.reason() == why:
				return l.name(), true
			case l.shortReason() != why:
			case v.isLacked(&l):
				lacked = cmp.Or(lacked, l.name())
			case l.asked() > 0:
				certain = name == "" || (certain && name == l.name())
				name = cmp.Or(name, l.name())
			}
		}
	}
	return cmp.Or(lacked, name), certain || lacked != ""
}

// isLacked reports whether the first work of some fair queue waits for the list's current limit.
func (v *shedView) isLacked(l *limitList) bool {
	if b := l.bucket(); b != nil {
		return b.Scope() == ScopePool && v.lacked.Has(b)
	}
	return l.kind == poolSlots && v.lacksSlot
}

// name returns the Limit.Name of the current limit, which must be a bucket, a cap or the claimGate.
func (l *limitList) name() string {
	switch l.kind {
	case allTokens:
		return l.bucket().Name()
	case claimGate:
		return memoryLimitName
	}
	return string(l.cap.Kind)
}
