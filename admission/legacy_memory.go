package admission

// These are the rules of the memory account without splitBudget. The budget is not divided, and a tenant may hold as much
// of it as is still free, or an equal share while it lasts. MemoryRow.Inherited is the size of the whole state when the
// budget was lowered or first set.

const (
	// legacyMarginDivisor gives the part of the budget that a tenant's handlers may add to its backlog.
	legacyMarginDivisor = 8
	// legacySmallDivisor gives the part of the free memory that any tenant may hold in each table.
	legacySmallDivisor = 64
)

// legacyFree returns what is left of the budget and the reserve.
func (m *memoryAccount) legacyFree(used int64) int64 {
	return max(max(m.Budget, m.Inherited)+m.reserve()-used, 0)
}

// legacyLimit describes how much the tenant may hold in all.
func (c *memoryCheck) legacyLimit(bytes int64) Limit {
	m, held := c.account, c.held.kept()
	tenants := 2 // a tenant that is alone leaves room for the next
	for _, p := range m.pools.list {
		tenants = max(tenants, p.tenants.Len())
	}
	left := m.Budget - c.all.kept()
	// A tenant that adds n bytes also takes them from what is left, so the two meet halfway.
	allowed := max(min(max((held+left)/2, m.Budget/int64(tenants)), held+left), 0)
	return Limit{Name: memoryLimitName, Scope: ScopeTenant, Capacity: allowed, Reserve: allowed - c.inLane(allowed), Used: held, Asked: bytes}
}

func (c *memoryCheck) legacyFitsTable(k memoryTable, bytes int64) bool {
	return c.held[k]+bytes <= c.inLane(c.account.legacyFree(c.all.kept())/legacySmallDivisor)
}

// legacyFitsHandler reports whether the bytes fit the margin of a tenant whose jobs are running, which lies above the most
// that its jobs can have been accepted with.
func (c *memoryCheck) legacyFitsHandler(bytes int64) bool {
	m := c.account
	return !m.featureLevel.has(splitBudget) && c.held[claimTable] > 0 &&
		c.held.kept()+bytes <= max(m.Budget/2, m.Inherited)+m.Budget/legacyMarginDivisor && bytes <= m.legacyFree(c.all.kept())-m.reserve()/2
}
