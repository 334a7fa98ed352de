package usage

import (
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/packed"
)

// Other is the category of the row that has a tenant's folded detail, and the tenant of the row for
// tenants that have none. It is not a valid name of either.
const Other = "(other)"

// Key identifies a row within its day.
type Key struct {
	Tenant, Category string
	Keys             packed.Keys
}

// Row is the usage of one key on one day.
type Row struct {
	Key
	Totals
	// version marks a row that no snapshot holds, which can be written in place.
	version uint32
}

// clone returns a copy of no version.
func (r *Row) clone() *Row {
	own := &Row{Key: r.Key, Totals: r.Totals}
	own.Meters = slices.Clone(r.Meters)
	return own
}

func rowLess(a, b *Row) bool {
	switch {
	case a.Tenant != b.Tenant:
		return a.Tenant < b.Tenant
	case a.Category != b.Category:
		return a.Category < b.Category
	}
	return a.Keys < b.Keys
}

// Period says which day it is. The engine has no time zone database, so readers work out the date.
type Period struct {
	TimeZone string
	// Opened is when the ledger began to record the day.
	End, Opened logtime.Wall
	// ClosesAt is End in cluster time. Retention counts from it, so a wrong wall clock deletes nothing.
	ClosesAt logtime.Instant
}

// Day is the rows of one day.
type Day struct {
	Period
	rows collection.Tree[*Row]
}

// Len returns the number of rows.
func (d Day) Len() int { return d.rows.Len() }

// Has reports whether a tenant has a row.
func (d Day) Has(tenant string) bool {
	for range d.Rows(tenant) {
		return true
	}
	return false
}

// Rows yields a tenant's rows, or all if tenant is empty, by key. The caller must not change them.
func (d Day) Rows(tenant string) iter.Seq[*Row] {
	return func(yield func(*Row) bool) {
		collection.Ascend(d.rows, &Row{Key: Key{Tenant: tenant}}, func(r *Row) bool {
			return (tenant == "" || r.Tenant == tenant) && yield(r)
		})
	}
}
