package admission

import "github.com/admitd/admit/admission/internal/slots"

// This file is the engine's use of package slots: who may take a slot. It ignores the slots that are set aside for
// queued work; see fair_aside.go.

// capReason returns the tenant cap that denies the flow another slot, or ReasonNone.
func (f *flow) capReason() Reason {
	for _, limit := range f.tenantCaps() {
		if limit.Room(&f.tenant.active) <= 0 {
			return tenantCapReason(limit)
		}
	}
	return ReasonNone
}

func (f *flow) tenantCaps() []slots.Cap { return f.tenant.config.caps.For(f.lane.rank) }

func tenantCapReason(limit slots.Cap) Reason {
	if limit.Kind == slots.MaxActive {
		return TenantCap
	}
	return LaneCap
}

// hasCaps reports whether the tenant sets or inherits a max_active or a lane_max_active.
func (t *tenant) hasCaps() bool { return t.config.capped }

// debt returns by how much the tenant exceeds its max_active.
func (t *tenant) debt() int64 { return t.config.caps.Debt(&t.active) }

// freeSlots returns the unused slots of a pool that has a max_active.
func (p *pool) freeSlots() int64 { return p.caps.Max() - p.active.Total() }

// slotFree reports whether max_active and leave_slots allow one more permit in the lane.
func (l *lane) slotFree() bool { return l.pool.caps.Room(&l.pool.active, l.rank) > 0 }

// slotFor reports whether the lane's class can take a slot: one is free, and it is not reserved for demand
// reported (see ReportDemand) in a higher lane. A tenant that has reached its preferred_active must also leave the
// slots reserved in this lane.
func (l *lane) slotFor(k classKind) bool { return l.usableSlots(k) > 0 }

// usableSlots counts the slots that the lane's class can take.
func (l *lane) usableSlots(k classKind) int64 {
	usable := int64(slots.Unlimited)
	for _, limit := range l.pool.caps.For(l.rank) {
		usable = min(usable, l.roomUnder(limit, k))
	}
	return usable
}

// roomUnder returns how many slots one of the pool's caps leaves for the lane's class.
func (l *lane) roomUnder(limit slots.Cap, k classKind) int64 {
	room := limit.Room(&l.pool.active)
	if limit.Kind == slots.MaxActive {
		room -= l.pool.keptFor(l, k)
	}
	return room
}

// keptFor counts the slots that are reserved for reported demand, and that the lane's class therefore cannot use.
func (p *pool) keptFor(l *lane, k classKind) int64 {
	kept := int64(0)
	for place, ahead := range p.order[:l.slotPlace()] {
		switch {
		case place != ahead.slotPlace(): // it is in the order twice
		case ahead.rank < l.rank:
			kept += ahead.kept
		default: // an owed lane goes first for one grant at a time
			kept += min(ahead.kept, 1)
		}
	}
	if k == borrowing {
		kept += l.kept
	}
	return kept
}

// countSlots adds n of the flow's slots to its tenant and its pool.
func (f *flow) countSlots(n int64) {
	f.tenant.active.Add(f.lane.rank, n)
	f.lane.pool.active.Add(f.lane.rank, n)
}

// recountSlots recomputes the slot counts, which are indexed by lane rank, after the ranks have changed.
// tenants must include all that hold a slot.
func (p *pool) recountSlots(tenants []*tenant) {
	p.active = slots.Counts{}
	for _, t := range tenants {
		t.active, t.seats = slots.Counts{}, nil
		for _, f := range t.flows {
			if f.active > 0 {
				f.countSlots(f.active)
			}
		}
	}
	for _, c := range p.calls.Items() {
		if !c.Slotless {
			p.active.Add(c.flow.lane.rank, 1)
		}
		//unordered: each tenant is counted by itself
		for t := range c.seats {
			t.addSeats(c.flow.lane, 1)
		}
	}
}
