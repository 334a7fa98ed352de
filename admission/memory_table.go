package admission

import "github.com/admitd/admit/admission/internal/occupancy"

// This file lists every table in which a tenant's calls leave rows, and says how large each is and how a tenant
// is deleted from it. memory.go decides from these sizes. TestAccountCoversTheHeap fails for a table that is missing here.
//
// A size is a function of the replicated rows and the policy, so all replicas agree on it, also after a restore. Each
// table counts its own rows, so one that a policy drops needs no bookkeeping.

// memoryTable is a kind of row.
type memoryTable uint8

const (
	tenantTable memoryTable = iota
	overrideTable
	pausedGroupTable
	jobTable
	claimTable
	livePermitTable
	waiterTable
	liveRequestTable
	dedupeKeyTable
	keyValueTable
	eventTable
	usageTable

	// The rest is history. It is dropped when memory is short, and never causes a refusal.

	endedPermitTable
	endedRequestTable
	scheduleRequestTable
	finishedTable
	idleTenantTable

	tableCount
	firstHistoryTable = endedPermitTable
)

// String returns the table's name in messages.
func (k memoryTable) String() string {
	return [tableCount]string{
		tenantTable: "tenant state", overrideTable: "overrides", pausedGroupTable: "paused groups",
		jobTable: "jobs", claimTable: "claims", livePermitTable: "permits", waiterTable: "waiting requests",
		liveRequestTable: "request IDs of live permits", dedupeKeyTable: "dedupe keys", keyValueTable: "KEY values",
		eventTable: "events", usageTable: "usage", endedPermitTable: "ended permits", endedRequestTable: "request IDs",
		scheduleRequestTable: "request IDs of Schedule", finishedTable: "finished jobs", idleTenantTable: "idle tenant state",
	}[k]
}

// holdings is what a tenant, or all tenants, have in the pool's tables that hang off a tenant.
type holdings struct {
	jobs, legacyJobs, waiters int64
	claims, permits           occupancy.Size
}

// holder selects one tenant's rows of a pool, or all its rows.
type holder struct {
	occupancy.Owner
	pool *pool
	// tenant is nil for all rows, and for a tenant that is not registered. Such a tenant can still have rows.
	tenant *tenant
	holdings
}

func (p *pool) allRows() holder {
	return holder{Owner: occupancy.Owner{All: true}, pool: p, holdings: p.holdings}
}

func (p *pool) rowsOf(id string) holder {
	h := holder{Owner: occupancy.Owner{Tenant: id}, pool: p, tenant: p.tenants.Get(id)}
	if h.tenant != nil {
		h.holdings = h.tenant.holdings
	}
	return h
}

// bytes returns the size of the holder's rows in a table.
func (h *holder) bytes(k memoryTable) int64 {
	switch p := h.pool; k {
	case tenantTable:
		return h.tenantBytes() - h.bytes(idleTenantTable)
	case overrideTable:
		return h.overrideBytes()
	case pausedGroupTable:
		return p.pausedGroups.Size(h.Owner).With(pausedGroupBytes)
	case jobTable:
		if !p.featureLevel.has(packJobs) {
			return h.legacyJobs
		}
		return h.jobs + h.jobKeyBytes(true)
	case claimTable:
		return h.claims.With(p.buckets.GrantBytes())
	case livePermitTable:
		return h.permits.With(p.buckets.GrantBytes())
	case waiterTable:
		return h.waiters
	case liveRequestTable:
		return p.seen.Grants.LiveBytes(h.Owner)
	case dedupeKeyTable:
		return p.dedupeCounts.Size(h.Owner).Bytes + h.jobKeyBytes(!p.featureLevel.has(splitBudget))
	case keyValueTable:
		return p.buckets.KeyBytes(h.Owner)
	case eventTable:
		return p.events.Bytes(h.Owner)
	case usageTable:
		return p.usage.Bytes(h.Owner)
	case endedPermitTable:
		return p.ended.Size(h.Owner).Bytes + p.spentGrants.Size(h.Owner).With(p.buckets.GrantBytes())
	case endedRequestTable:
		return p.seen.Grants.EndedBytes(h.Owner)
	case scheduleRequestTable:
		return p.seen.Schedules.EndedBytes(h.Owner)
	case finishedTable:
		return p.finished.Bytes(h.Owner)
	case idleTenantTable:
		return h.evictableTenants() * p.newTenantBytes()
	}
	return 0
}

// jobKeyBytes returns the size of the dedupe keys that jobs have left, or 0 if they are not counted in this table.
func (h *holder) jobKeyBytes(counted bool) int64 {
	if !counted {
		return 0
	}
	return h.pool.seen.ReceiptBytes(h.Owner, h.pool.featureLevel.has(packRecords))
}

// rows returns the number of one tenant's rows in a table.
func (h *holder) rows(k memoryTable) int64 {
	switch p, id := h.pool, h.Tenant; k {
	case tenantTable, overrideTable, idleTenantTable:
		return min(h.bytes(k), 1)
	case pausedGroupTable:
		return p.pausedGroups.Held(id)
	case jobTable:
		return p.tenant(id).jobs
	case claimTable:
		return h.claims.Rows
	case livePermitTable:
		return h.permits.Rows
	case waiterTable:
		return p.tenant(id).waiting
	case liveRequestTable:
		return p.seen.Grants.LiveOf(id)
	case dedupeKeyTable:
		return p.dedupeCounts.Held(id) + p.seen.DedupeKeys.Held(id)
	case keyValueTable:
		return p.buckets.KeyValuesOf(id)
	case eventTable:
		return p.events.RowsOf(id)
	case usageTable:
		return p.usage.RowsOf(id)
	case endedPermitTable:
		return p.ended.Held(id)
	case endedRequestTable:
		return p.seen.Grants.EndedOf(id)
	case scheduleRequestTable:
		return p.seen.Schedules.EndedOf(id)
	case finishedTable:
		return p.finished.RecordsOf(id)
	}
	return 0
}

// tableDeletion is a table's steps in the two passes of a tenant's deletion; see tenant_delete.go.
type tableDeletion struct {
	table        memoryTable
	stop, remove func(*deleter) bool
}

// tableDeletions returns the steps of every table. Logs replay only if the rows keep their order.
func tableDeletions() [tableCount]tableDeletion {
	return [tableCount]tableDeletion{
		{table: livePermitTable, stop: (*deleter).stopPermits},
		{table: claimTable},       // as permits
		{table: liveRequestTable}, // they end with their permits
		{table: waiterTable, stop: (*deleter).endWaiters},
		{table: jobTable, stop: (*deleter).removeJobs},
		{table: endedPermitTable, remove: (*deleter).removeEnded}, // first, because a late cost adds KEY values, events and usage
		{table: endedRequestTable, remove: (*deleter).removeGrantIDs},
		{table: scheduleRequestTable, remove: (*deleter).removeScheduleIDs},
		{table: dedupeKeyTable, remove: (*deleter).removeDedupeKeys},
		{table: keyValueTable, remove: (*deleter).removeKeyValues},
		{table: finishedTable, remove: (*deleter).removeFinished},
		{table: pausedGroupTable, remove: (*deleter).removePausedGroups},
		{table: tenantTable, stop: (*deleter).removeReports, remove: (*deleter).removeTenant},
		{table: idleTenantTable}, // as any tenant
		{table: overrideTable, remove: (*deleter).removeOverride},
		{table: eventTable, remove: (*deleter).removeEvents},
		{table: usageTable, remove: (*deleter).removeUsage},
	}
}

// dropHistory removes one row from a history table that has any: the oldest of the tenant with the most rows.
func (s *State) dropHistory(p *pool, k memoryTable) {
	switch k {
	case endedPermitTable:
		p.ended.Protect(p.protectedEnded())
		s.forgetEnded(p.ended.PopFromLargest())
	case endedRequestTable:
		p.seen.Grants.Evict(0, 1)
	case scheduleRequestTable:
		p.seen.Schedules.Evict(0, 1)
	case finishedTable:
		p.finished.Evict(p.laneRank)
	case idleTenantTable:
		longest, _ := p.evictable.Min()
		s.evict(longest.tenant, trimBatch)
	}
}

func (h *holder) tenantBytes() int64 {
	switch p, t := h.pool, h.tenant; {
	case h.All:
		return p.tenantBytes + int64(p.tenants.Len())*p.newTenantBytes()
	case t != nil:
		return t.ownBytes() + int64(len(t.flows))*flowBytes + p.newTenantBytes()
	}
	return 0
}

func (h *holder) evictableTenants() int64 {
	switch {
	case h.All:
		return int64(h.pool.evictable.Len())
	case h.tenant != nil && h.tenant.row.evictable:
		return 1
	}
	return 0
}

func (h *holder) overrideBytes() int64 {
	if h.All {
		return h.pool.overrideBytes
	}
	return h.pool.runtimeOverrides[h.Tenant].bytes()
}
