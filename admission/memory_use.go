package admission

// MemoryUse describes the memory account, in bytes. It is zero, apart from Used and History, without a budget.
type MemoryUse struct {
	Budget int64
	// Used is the rows that cannot be dropped, and History those that are dropped when memory is short.
	Used, History int64
	// PerMille is how near the nearest refusal is. At 1000 the lower lanes are closed to a part of the budget, to its
	// largest tenant or to new tenants.
	PerMille int64
	// Largest is the recent caller that is nearest to its allowance, and LargestBytes what it holds in that part of the
	// budget. The empty name holds the gateways' KEY values.
	Largest      string
	LargestBytes int64
	// Refused counts the jobs, events and Acquires that this process has refused in log entries.
	Refused int64
}

// MemoryBudget returns the budget in force, or 0 if there is none.
func (s *State) MemoryBudget() int64 { return s.memory.Budget }

// Memory returns how much of the budget is used.
func (s *State) Memory() MemoryUse {
	m := &s.memory
	all := m.totals(tableCount)
	use := MemoryUse{Budget: m.Budget, Used: all.kept(), History: all.history(), Refused: m.refused}
	if m.Budget == 0 {
		return use
	}
	nearest, split := int64(-1), m.featureLevel.has(splitBudget)
	needs := func(b *tableBytes, part memoryPart) int64 {
		switch {
		case !split:
			return b.kept()
		case part == restPart:
			return b.in(part) + handlerFactor*b[claimTable]
		}
		return b.in(part)
	}
	for part := range partCount {
		for _, id := range m.largest { // the tenant with the largest backlog may have the most claims
			c := m.check(id, nil)
			c.lower = true
			at := c.limit(part, 0)
			if perMille := needs(&c.held, part) * 1000 / max(at.Capacity-at.Reserve, 1); perMille > nearest {
				nearest, use.Largest, use.LargestBytes = perMille, id, at.Used
			}
		}
		if split {
			use.PerMille = max(use.PerMille, needs(&all, part)*1000/max(belowTopLane(all.room(part, m.Budget)), 1))
		}
	}
	names, allowed := m.namesAllowance(&all)
	use.PerMille = max(use.PerMille, use.Used*1000/m.Budget, nearest, names*1000/max(belowTopLane(allowed), 1))
	return use
}

// sampleCaller updates memoryAccount.largest from one operation of a log entry. A tenant that grows makes many calls, so
// it is soon found, and no index of tenants by size is needed.
func (m *memoryAccount) sampleCaller(e *Entry) {
	if m.Budget == 0 || len(e.Ops) == 0 {
		return
	}
	caller := "" // a Take's KEY values belong to no tenant
	switch op := e.Ops[e.Index%uint64(len(e.Ops))].(type) {
	case *Acquire:
		caller = op.Tenant
	case *Schedule:
		if len(op.Jobs) > 0 {
			caller = op.Jobs[e.Index%uint64(len(op.Jobs))].Tenant
		}
	case *Publish:
		if len(op.Events) > 0 {
			caller = op.Events[e.Index%uint64(len(op.Events))].Tenant
		}
	}
	if m.largest == [partCount]string{caller, caller} {
		return
	}
	own := m.heldBy(caller, firstHistoryTable)
	for part := range partCount {
		if other := m.heldBy(m.largest[part], firstHistoryTable); own.in(part) > other.in(part) {
			m.largest[part] = caller
		}
	}
}
