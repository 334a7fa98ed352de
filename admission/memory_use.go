package admission

// MemoryUse describes the memory account, in bytes. It is zero, apart from Used and History, without a budget.
type MemoryUse struct {
	Budget int64
	// Used is the rows that cannot be dropped, and History those that are dropped when memory is short.
	Used, History int64
	// PerMille is how near the nearest refusal is. At 1000 the budget is used up, or the lower lanes are closed to the
	// largest tenant or to new tenants.
	PerMille int64
	// Largest is the largest holder among recent callers. The empty name holds the gateways' KEY values.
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
	held := m.heldBy(m.largest, firstHistoryTable)
	largest := held.kept()
	use.Largest, use.LargestBytes = m.largest, largest
	names, allowed := m.namesAllowance(&all)
	use.PerMille = max(use.Used*1000/m.Budget, perMilleOfLowerLanes(largest, m.allowance(use.Used, largest)), perMilleOfLowerLanes(names, allowed))
	return use
}

func perMilleOfLowerLanes(used, allowed int64) int64 { return used * 1000 / max(allowed-allowed/10, 1) }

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
	if caller == m.largest {
		return
	}
	own, other := m.heldBy(caller, firstHistoryTable), m.heldBy(m.largest, firstHistoryTable)
	if own.kept() > other.kept() {
		m.largest = caller
	}
}
