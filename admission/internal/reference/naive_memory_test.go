package reference

import "github.com/admitd/admit/admission"

// The model knows a memory budget only by the defaults that follow it. No history here is large enough to be refused.

func (n *naive) setBudget(op admission.SetMemoryBudget) {
	n.budget = op.Bytes
	for _, p := range n.pools {
		before := p.newcomerTerms()
		p.policy.Limits = filledLimits(p.written.Limits, n.budget)
		p.newcomers.change(before, p.newcomerTerms(), n.t, false)
	}
}

// filledLimits is a pool's limits with the documented defaults.
func filledLimits(l admission.LimitsPolicy, budget int64) admission.LimitsPolicy {
	if l.Entries == 0 {
		l.Entries = max(10_000_000, budget/64)
		l.EntriesPerTenant = orElse(l.EntriesPerTenant, max(1_000_000, budget/64))
	}
	tenants := max(100_000, budget/512)
	l.EntriesPerTenant = orElse(l.EntriesPerTenant, max(l.Entries/10, 1))
	l.Tenants = orElse(l.Tenants, tenants)
	l.RequestIDs = orElse(l.RequestIDs, 1_000_000)
	l.EndedPermits = orElse(l.EndedPermits, 100_000)
	l.Waiting = orElse(l.Waiting, 10_000)
	l.WaitingPerTenant = orElse(l.WaitingPerTenant, 1_000)
	l.NewTenantsPerSecond = orElse(l.NewTenantsPerSecond, tenants/100)
	l.TenantRows = orElse(l.TenantRows, tenants)
	l.PausedGroups = orElse(l.PausedGroups, 10_000)
	l.DedupeKeys = orElse(l.DedupeKeys, max(1_000_000, budget/32))
	l.Shares = orElse(l.Shares, 10_000)
	l.Keys = orElse(l.Keys, max(2_000_000, budget/128))
	return l
}
