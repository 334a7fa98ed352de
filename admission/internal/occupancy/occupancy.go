// Package occupancy keeps one tenant from filling a table that all tenants share. It counts each
// tenant's rows, and a full table accepts more only from tenants that hold less than an equal share. It also
// counts the rows' bytes, for the engine's memory account.
package occupancy

import (
	"math"

	"github.com/admitd/admit/admission/internal/collection"
)

// Table counts the rows of a shared table by tenant. Rows that belong to no tenant count under
// the empty name. The zero Table is empty.
type Table struct {
	total Size
	held  collection.Map[string, Size]
}

// Add counts n more rows of a tenant, or fewer if n is negative.
func (t *Table) Add(tenant string, n int64) { t.Charge(tenant, n, 0) }

// Charge is Add for rows of that many bytes each.
func (t *Table) Charge(tenant string, n, bytes int64) {
	t.total.Add(n, bytes)
	held := t.held.Get(tenant)
	held.Add(n, bytes)
	if held.Rows == 0 {
		t.held.Delete(tenant)
	} else {
		t.held.Set(tenant, held)
	}
}

// Total returns the number of rows.
func (t *Table) Total() int64 { return t.total.Rows }

// Held returns the number of rows of a tenant.
func (t *Table) Held(tenant string) int64 { return t.held.Get(tenant).Rows }

// Size returns the size of an owner's rows.
func (t *Table) Size(of Owner) Size {
	if of.All {
		return allOwned(t.total, t.held.Len())
	}
	return owned(t.held.Get(of.Tenant))
}

// Limit is the size of a table, as it applies to one request.
type Limit struct {
	// Rows is the size at which the table is full.
	Rows int64
	// Overflow is how many more it accepts from tenants that hold less than an equal share.
	Overflow int64
}

// LimitOf returns the limit of a table with that many rows. Its overflow is a tenth, and at least one.
func LimitOf(rows int64) Limit { return Limit{rows, max(rows/10, 1)} }

// LeavingTenth returns the limit for a less urgent request, for which the table is full at nine tenths of its rows. A
// tenant that holds less than an equal share can still use the last tenth, and all but a tenth of the overflow. So it
// is not shut out when urgent requests have filled the table.
func (l Limit) LeavingTenth() Limit {
	return Limit{l.Rows - l.Rows/10, l.Rows/10 + l.Overflow - l.Overflow/10}
}

// Shared returns the limit with no end to its overflow, so that a tenant below an equal share is never refused. Each
// newcomer gets a smaller share, so n tenants can hold about Rows × (1 + ln n) together, plus one row each.
func (l Limit) Shared() Limit { return Limit{l.Rows, math.MaxInt64 - l.Rows} }

// Accepts reports whether the tenant may add n rows.
func (t *Table) Accepts(tenant string, n int64, l Limit) bool {
	if t.Total()+n <= l.Rows {
		return true
	}
	return t.Total()+n <= l.Rows+l.Overflow && t.BelowShare(tenant, n-1, l.Rows)
}

// BelowShare reports whether the tenant, with extra more rows, would hold less than an equal share of rows. The rows
// are divided among this tenant and all tenants that hold any.
func (t *Table) BelowShare(tenant string, extra, rows int64) bool {
	return BelowShare(t.Held(tenant), extra, int64(t.held.Len()), rows)
}

// BelowShare is Table.BelowShare for a table that counts its own rows. holders is the number of tenants that have any.
func BelowShare(held, extra, holders, rows int64) bool {
	if held == 0 {
		holders++
	}
	return (held+extra)*holders < rows
}
