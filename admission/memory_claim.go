package admission

import "github.com/admitd/admit/admission/internal/limit"

// This file holds back a tenant's claims when memory is short. A job's handler may take permits, and leave KEY values and
// dedupe keys. If those Acquires were refused, the job would use up its attempts, so it is better not to start it.
//
// Each running job therefore counts as several times its size. When another would not fit, the tenant's other jobs wait
// until it does. Lower lanes stop first (tenantRow.awaitsMemory), and then all (tenantRow.claimsCapped).
//
// A tenant without a running job is never held, so its backlog drains. The engine cannot know whether a handler will add
// anything, and other traffic may keep the tenant's memory full for ever.

const (
	// handlerFactor is how many times its own size a claim keeps free for its handler, which makes about 3 KB.
	handlerFactor = 3
	// memoryRechecks bounds a pool's tenants that await memory and are checked again in one log entry.
	memoryRechecks = 16
)

// claimsHeld reports whether the flow's jobs are held for lack of memory.
func (f *flow) claimsHeld() bool {
	t := f.tenant
	return t.registered() && (t.row.claimsCapped || (t.row.awaitsMemory && f.lane.jobsStopEarly()))
}

// jobsStopEarly reports whether the lane's jobs get the lower lanes' memory. Those of a pool's only lane do, because
// their handlers and their tenant's users may take permits in another pool.
func (l *lane) jobsStopEarly() bool { return l.rank > 0 || len(l.pool.lanes) == 1 }

// jobStanding returns the tenant's standing for what the flow's jobs add when they run.
func (f *flow) jobStanding() memoryCheck {
	c := f.lane.pool.memory.check(f.tenant.id, nil)
	c.lower = f.lane.jobsStopEarly()
	return c
}

// jobKeysFull is keysFull for a job, which also waits while its tenant has a large backlog and no memory for the key.
// Schedule checks only one job's keys, which bounds what a small backlog adds, so that always runs.
func (f *flow) jobKeysFull(b *limit.Bucket) bool {
	p := f.lane.pool
	if full := p.keysFull(b); full || !p.memory.tight || !p.featureLevel.has(splitBudget) || b.Charge() == 0 {
		return full
	}
	c := f.jobStanding()
	return !c.fits(keyValueTable, b.NewKeyBytes()) && !c.fitsTable(jobTable, 0)
}

// afterClaim holds the tenant's other jobs back if it has no memory for the next.
func (s *State) afterClaim(f *flow) {
	if s.featureLevel.has(splitBudget) {
		s.reviewClaims(f.tenant)
	} else if !s.memory.hasRoom(f.tenant.id, f.lane, claimTable, permitRowBytes) {
		s.holdClaims(f.tenant, false, true)
	}
}

// afterClaimEnd frees the tenant's jobs if they now fit. Without splitBudget, the end of any claim frees them.
func (s *State) afterClaimEnd(t *tenant) {
	if t.row.awaitsMemory {
		s.reviewClaims(t)
	} else {
		s.holdClaims(t, false, false)
	}
}

// recheckMemory frees the jobs of tenants that have room again, since their running jobs may last for hours. They take
// turns by the log index, which needs no cursor.
func (s *State) recheckMemory(p *pool) {
	for i := range min(p.awaitingMemory.Len(), memoryRechecks) {
		t, _ := p.awaitingMemory.GetAt(int((s.index*memoryRechecks + uint64(i)) % uint64(p.awaitingMemory.Len())))
		s.reviewClaims(t)
	}
}

func (s *State) reviewClaims(t *tenant) {
	lower, all := false, false
	if t.holdings.claims.Rows > 0 && s.memory.tightWithHandlers() {
		c := s.memory.check(t.id, nil)
		c.lower = true
		lower = !c.fitsAnotherJob()
		c.lower = false
		all = lower && !c.fitsAnotherJob()
	}
	s.holdClaims(t, lower, all)
}

// tightWithHandlers is tight with the present claims and their handlers added, because one poll can fill the budget. It
// only saves measuring every table for each claim, so it may count a claim twice.
func (m *memoryAccount) tightWithHandlers() bool {
	used := m.used
	for _, p := range m.pools.list {
		used += (1 + handlerFactor) * p.holdings.claims.With(p.buckets.GrantBytes())
	}
	return m.Budget > 0 && used > m.Budget/3
}

func (s *State) holdClaims(t *tenant, lower, all bool) {
	if t.row.awaitsMemory == lower && t.row.claimsCapped == all {
		return
	}
	row := s.writeTenant(t)
	row.awaitsMemory, row.claimsCapped = lower, all
	setOrDelete(t.pool.awaitingMemory, t, lower)
	s.fair.markTenantDirty(t)
}

// fitsAnotherJob reports whether the tenant has room for one more claim, and for the handlers of all running jobs.
func (c memoryCheck) fitsAnotherJob() bool {
	const claimBytes = permitRowBytes + lastQueueBytes
	bytes := claimBytes + handlerFactor*(c.held[claimTable]+claimBytes)
	c.all[claimTable] += handlerFactor * (c.all[claimTable] - c.held[claimTable]) // other tenants' handlers
	return c.fits(claimTable, bytes) && c.fits(keyValueTable, bytes) && c.fits(dedupeKeyTable, bytes)
}
