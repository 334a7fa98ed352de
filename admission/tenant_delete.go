package admission

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file deletes a tenant. DeleteTenant only records the deletion in each pool, and later log entries carry it out,
// so it survives its caller, a change of leader and a restore. From that record on, the pool refuses the tenant like an
// unknown one, or a producer could keep the deletion from ending.
//
// A deletion makes two passes over the tables (see tableDeletions), and waits in between:
//
//  1. It stops the tenant's work: it asks the holders of permits to stop, and removes waiters, jobs and demand reports.
//     The tenant is paused meanwhile, so that no job starts while it waits to be removed.
//  2. Once the last permit has ended, it removes all the rest, including what those permits left. Removing that
//     earlier would free the locks and concurrent keys of work that still runs.

// DeleteTenant starts to delete all that a pool holds of a tenant. Repeating it during the deletion changes nothing,
// except that it can add Usage. Its result is a *DeleteTenantResult.
type DeleteTenant struct {
	// Pool is empty for every pool.
	Pool, Tenant string
	// Usage deletes the tenant's rows of the usage ledger too.
	Usage bool
}

// DeleteTenantResult is the result of DeleteTenant.
type DeleteTenantResult struct{ Err *Error }

func (*DeleteTenant) isOp() {}

// TenantDeletion is the progress of one tenant's deletion from a pool.
type TenantDeletion struct {
	Tenant string
	Usage  bool
	// Stopped means that the first pass is complete.
	Stopped bool
	// Table is the row of tableDeletions that the pass has reached. Index and Position are the next row to examine, in
	// a table that has no index by tenant.
	Table    uint32
	Index    uint64
	Position uint32
}

const (
	// MaxDeletions bounds the tenants that a pool deletes at one time.
	MaxDeletions = 1000
	// deletionBudget is the work of all deletions in one log entry, and passCost is that of a pass that finds nothing.
	deletionBudget = 20_000
	passCost       = 200
)

func (s *State) deleteTenant(op *DeleteTenant) *DeleteTenantResult {
	pools, err := s.poolsToDeleteFrom(op)
	if err != nil {
		return &DeleteTenantResult{Err: err}
	}
	for _, p := range pools {
		if _, found := p.findDeletion(op.Tenant); !found && len(p.deletions) >= MaxDeletions {
			return &DeleteTenantResult{Err: &Error{
				Reason: LimitReached, Meta: []string{"pool", p.name, "limit", "deletions", "capacity", strconv.Itoa(MaxDeletions)},
				Message: fmt.Sprintf("pool %q is already deleting %d tenants; wait until some are finished", p.name, MaxDeletions),
			}}
		}
	}
	for _, p := range pools {
		s.startDeletion(p, op)
	}
	return &DeleteTenantResult{}
}

// poolsToDeleteFrom returns the pools that op names. It fails for a pool that is sealed for a move, even among all
// pools, because the new cluster gets a copy of the tenant.
func (s *State) poolsToDeleteFrom(op *DeleteTenant) (pools []*pool, err *Error) {
	if op.Pool != "" {
		p := s.pools.byName(op.Pool)
		if p == nil {
			return nil, s.moves.notServed(op.Pool)
		}
		return []*pool{p}, nil
	}
	for _, p := range s.pools.list {
		if p.move == MoveSealed {
			return nil, s.moves.notServed(p.name)
		}
		if s.pools.byName(p.name) == p {
			pools = append(pools, p)
		}
	}
	return pools, nil
}

func (s *State) startDeletion(p *pool, op *DeleteTenant) {
	i, found := p.findDeletion(op.Tenant)
	if found {
		p.deletions[i].Usage = p.deletions[i].Usage || op.Usage
		return
	}
	p.deletions = slices.Insert(p.deletions, i, TenantDeletion{Tenant: op.Tenant, Usage: op.Usage})
	if t := p.tenant(op.Tenant); t.resident() { // any other has no work
		s.writeTenant(t).paused = true
		s.fair.markTenantDirty(t)
		s.noteIdle(t)
	}
}

func (p *pool) findDeletion(tenant string) (int, bool) {
	return slices.BinarySearchFunc(p.deletions, tenant, func(d TenantDeletion, id string) int { return cmp.Compare(d.Tenant, id) })
}

// beingDeleted returns the error for a call that would add to a tenant during its deletion, or nil.
func (p *pool) beingDeleted(tenant string) *Error {
	if len(p.deletions) == 0 {
		return nil
	}
	if _, found := p.findDeletion(tenant); !found {
		return nil
	}
	return &Error{
		Reason: UnknownTenant, Field: "tenant", Meta: []string{"pool", p.name, "tenant", tenant, "deleting", "true"},
		Message: fmt.Sprintf("tenant %q is being deleted from pool %q; stop sending its calls, or wait until the deletion has finished", tenant, p.name),
	}
}

// canStep reports whether a step would advance the deletion. A sealed pool stays as it is: its copy goes on.
// The second pass also waits for the other pools that delete the tenant, because a handler that still runs in one
// could add the tenant to this pool again.
func (s *State) canStep(p *pool, d *TenantDeletion) bool {
	runs := func(in *pool) bool {
		if _, deletes := in.findDeletion(d.Tenant); !deletes || in.move >= MoveSealed {
			return false
		}
		t := in.tenants.Get(d.Tenant)
		return t != nil && t.permits > 0
	}
	return p.move < MoveSealed && (!d.Stopped || !slices.ContainsFunc(s.pools.list, runs))
}

func (s *State) deletesTenants() bool {
	for _, p := range s.pools.list {
		for i := range p.deletions {
			if s.canStep(p, &p.deletions[i]) {
				return true
			}
		}
	}
	return false
}

// stepDeletions continues the deletions until the log entry's budget is spent. The first passes go first, so that a
// large tenant's history does not delay another's request to stop. A second pass begins in a later log entry than the
// first has ended, because only then has the tenant left the fair queues.
func (s *State) stepDeletions() {
	budget := collection.Budget(deletionBudget)
	var stopped []*TenantDeletion
	for _, p := range s.pools.list {
		for i := range p.deletions {
			if d := &p.deletions[i]; !d.Stopped && s.canStep(p, d) && budget.Spend(passCost) {
				if (&deleter{s, p, d, &budget}).pass() {
					stopped = append(stopped, d)
				}
			}
		}
	}
	finished := map[*TenantDeletion]bool{} // they stay in their lists for now, which canStep searches
	for _, p := range s.pools.list {
		for i := range p.deletions {
			if d := &p.deletions[i]; d.Stopped && s.canStep(p, d) && budget.Spend(passCost) {
				x := &deleter{s, p, d, &budget}
				finished[d] = x.pass() && x.nothingLeft()
			}
		}
	}
	for _, d := range stopped {
		d.Stopped = true
	}
	for _, p := range s.pools.list {
		kept := p.deletions[:0]
		for i := range p.deletions {
			if !finished[&p.deletions[i]] {
				kept = append(kept, p.deletions[i])
			}
		}
		clear(p.deletions[len(kept):])
		p.deletions = kept
	}
}

// A deleter takes one step of a deletion.
type deleter struct {
	s *State
	p *pool
	*TenantDeletion
	budget *collection.Budget
}

// pass continues the current pass, and reports whether it has reached its end.
func (x *deleter) pass() bool {
	for tables := tableDeletions(); x.Table < uint32(tableCount); x.Table++ {
		step := tables[x.Table].stop
		if x.Stopped {
			step = tables[x.Table].remove
		}
		if step != nil && !step(x) {
			return false
		}
		x.Index, x.Position = 0, 0
	}
	x.Table = 0
	return true
}

// nothingLeft reports whether no table has a row of the tenant. A pass can miss one: an operator may correct the
// tenant's usage or edit the policy between two steps. The pass is then repeated.
func (x *deleter) nothingLeft() bool { return len(x.p.countRows(x.Tenant, x.Usage)) == 0 }

// TenantData is what one pool holds of a tenant.
type TenantData struct {
	Pool string
	// Tables has the tables in which the tenant has rows.
	Tables []TableRows
	// Deleting means that a deletion is in progress, and Running is the live permits for which it has to wait.
	Deleting bool
	Running  int64
	// InPolicy means that the policy has an override for the tenant, which a deletion leaves.
	InPolicy bool
}

// TableRows is the number of a tenant's rows in one table.
type TableRows struct {
	Table string
	Rows  int64
}

// CheckDeleteTenant is a dry run of DeleteTenant. It leaves out the pools that have nothing to report.
func (s *State) CheckDeleteTenant(op *DeleteTenant) (found []TenantData, err *Error) {
	pools, err := s.poolsToDeleteFrom(op)
	for _, p := range pools {
		data := TenantData{
			Pool: p.name, Tables: p.countRows(op.Tenant, op.Usage), Deleting: p.beingDeleted(op.Tenant) != nil,
			Running: p.tenant(op.Tenant).permits, InPolicy: p.configs.overrideOf(op.Tenant) != nil,
		}
		if len(data.Tables) > 0 || data.Deleting || data.InPolicy {
			found = append(found, data)
		}
	}
	return found, err
}

func (p *pool) countRows(tenant string, withUsage bool) (found []TableRows) {
	h := p.rowsOf(tenant)
	for k := range tableCount {
		if k == usageTable && !withUsage {
			continue
		}
		if n := h.rows(k); n > 0 {
			found = append(found, TableRows{k.String(), n})
		}
	}
	return found
}
