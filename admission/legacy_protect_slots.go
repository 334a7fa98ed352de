package admission

// legacySlotReserve is flow.slotReserve before protectSlotsByLane. It compares the tenant with the holders
// of all lanes, which pool.holderWeight sums: it leaves a sixteenth of the pool if it holds exactly its
// weighted share of the slots in use, and in proportion up to half the pool.
func (t *tenant) legacySlotReserve() int64 {
	p := t.pool
	if t.active.Total() == 0 {
		return 0
	}
	return mulDiv(max(p.caps.Max()/8, 2)*t.active.Total(), p.holderWeight, 2*p.active.Total()*t.config.weight, p.caps.Max()/2)
}
