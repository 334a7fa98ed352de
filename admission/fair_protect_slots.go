package admission

// This file applies fairness.protect to slots.

// slotReserve returns the slots that a call which does not wait must leave free. That is a sixteenth of the
// pool if the tenant holds exactly its weighted share of the slots in use, and scales with what it holds,
// up to half the pool.
func (t *tenant) slotReserve() int64 {
	p := t.pool
	if !p.fairness.Protect || t.active == 0 || p.maxActive < 4 {
		return 0
	}
	return mulDiv(max(p.maxActive/8, 2)*t.active, p.holderWeight, 2*p.active*t.config.weight, p.maxActive/2)
}

// slotsReserved reports whether the free slots are all reserved for other tenants.
func (t *tenant) slotsReserved() bool {
	reserve := t.slotReserve()
	return reserve > 0 && t.pool.maxActive-t.pool.active <= reserve
}

// holdingWeight is what the tenant adds to pool.holderWeight.
func (t *tenant) holdingWeight() int64 { return min(t.active, 1) * t.config.weight }
