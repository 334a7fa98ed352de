package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/occupancy"
)

// This file decides whether the tables that a pool's tenants share have room. Package occupancy has the
// rule, which keeps one tenant from filling a table for all.

// Occupancy counts the rows of a shared table by tenant, and decides who may add one.
type Occupancy = occupancy.Table

// TableLimit returns the limit of a shared table with that many rows.
func TableLimit(rows int64) occupancy.Limit { return occupancy.LimitOf(rows) }

// tableLimit returns the size limit of a shared table in which no rows are reserved for the top lane.
func (p *pool) tableLimit(rows int64) occupancy.Limit {
	if !p.featureLevel.has(shareCounts) {
		return p.cappedTableLimit(rows)
	}
	return occupancy.LimitOf(rows).Shared()
}

// cappedTableLimit is tableLimit for a table that may grow only a tenth beyond its limit.
func (p *pool) cappedTableLimit(rows int64) occupancy.Limit {
	if !p.featureLevel.has(tableOverflow) {
		return legacyTableLimit(rows)
	}
	return occupancy.LimitOf(rows)
}

// tableLimit returns the size limit of a shared table for a request in this lane. Lower lanes leave a tenth of the rows
// to the top lane; see allowance.
func (l *lane) tableLimit(rows int64) occupancy.Limit {
	p := l.pool
	if l.rank == 0 || p.featureLevel.has(shareCounts) || !p.featureLevel.has(tableOverflow) {
		return p.tableLimit(l.allowance(rows))
	}
	return occupancy.LimitOf(rows).LeavingTenth()
}

// unmetered returns the limit for a row that is never refused for memory, such as a paused group. Its table may grow more
// than a tenth beyond the limit only while memory lasts.
func (p *pool) unmetered(l occupancy.Limit) occupancy.Limit {
	if p.memory.restFull && p.featureLevel.has(shareCounts) {
		return occupancy.LimitOf(l.Rows)
	}
	return l
}

// fullFor reports whether a limit on the pool's jobs or waiters refuses another one from a tenant that has held of them.
func (l *lane) fullFor(held, total, limit int64, counts *peak) bool {
	rows := l.allowance(limit)
	return total >= rows && !(l.pool.featureLevel.has(shareCounts) && occupancy.BelowShare(held, 0, counts.holders, rows))
}

// roomForKeys reports whether limits.keys lets the KEY bucket b track n more key values of its tenant.
func (p *pool) roomForKeys(b *limit.Bucket, n int64) bool {
	return b.AcceptsKeys(n, p.tableLimit(p.limits.Keys))
}

// roomForLateKey is roomForKeys for the new value of a cost that is booked after its grant.
func (p *pool) roomForLateKey(b *limit.Bucket) bool {
	return b.AcceptsKeys(1, p.unmetered(p.tableLimit(p.limits.Keys)))
}

// jobDedupeKeysFull reports whether limits.dedupe_keys has no room for another of the tenant's jobs with Dedupe set.
func (t *tenant) jobDedupeKeysFull(l *lane) bool {
	return !t.pool.seen.DedupeKeys.Accepts(t.id, 1, l.tableLimit(t.pool.limits.DedupeKeys))
}

// sharesFull reports whether limits.shares has no room for a token lease of the flow.
func (f *flow) sharesFull() bool {
	p := f.tenant.pool
	return !p.shareCounts.Accepts(f.tenant.id, 1, p.unmetered(f.lane.tableLimit(p.limits.Shares)))
}

// pausedGroupsFull reports whether limits.paused_groups has no room for another of the tenant's groups.
func (t *tenant) pausedGroupsFull() bool {
	p := t.pool
	if !p.featureLevel.has(pausedGroupsOverflow) {
		return p.pausedGroups.Total() >= p.limits.PausedGroups
	}
	return !p.pausedGroups.Accepts(t.id, 1, p.unmetered(p.tableLimit(p.limits.PausedGroups)))
}

// peak tracks the maximum of a per-tenant count that changes by one at a time, and the number of tenants that have any.
type peak struct {
	most, holders int64
	// tenants maps each non-zero count to the number of tenants that have it.
	tenants map[int64]int64
}

// move records that one tenant's count went up or down by one.
func (p *peak) move(from, to int64) {
	if p.tenants == nil {
		p.tenants = map[int64]int64{}
	}
	p.holders += min(to, 1) - min(from, 1)
	if from > 0 {
		p.tenants[from]--
		if p.tenants[from] == 0 {
			delete(p.tenants, from)
		}
	}
	if to > 0 {
		p.tenants[to]++
	}
	if to > p.most || p.tenants[p.most] == 0 { // a new maximum, or its only holder went down
		p.most = to
	}
}
