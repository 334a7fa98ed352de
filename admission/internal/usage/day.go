package usage

import (
	"iter"
	"strings"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/packed"
)

// Other names the overflow rows of a full day. As a category, it marks the row into which a tenant's detailed rows were
// merged. As a tenant, it marks the row for all tenants that got no row of their own. It is not a valid category or
// tenant ID.
const Other = "(other)"

// Key identifies a row within its day.
type Key struct {
	Tenant, Category string
	Keys             packed.Keys
}

// clone returns a key that can be kept without keeping a block of rows in memory.
func (k Key) clone() Key {
	return Key{strings.Clone(k.Tenant), strings.Clone(k.Category), packed.Keys(strings.Clone(string(k.Keys)))}
}

// Row is the usage of one key on one day.
type Row struct {
	Key
	Totals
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

// Period identifies a day of the ledger by its end. The engine has no time zone database, so readers work out the date.
type Period struct {
	TimeZone string
	// End is when the day ends, and Opened is when the ledger began to record it.
	End, Opened logtime.Wall
	// ClosesAt is End in cluster time. Retention counts from it, so a wrong wall clock deletes nothing.
	ClosesAt logtime.Instant
}

// Day is the rows of one day.
type Day struct {
	Period
	rows table
	// keyBytes is the sum of Key.bytes.
	keyBytes int64
}

// Len returns the number of rows.
func (d Day) Len() int { return d.rows.rows }

// Has reports whether a tenant has a row.
func (d Day) Has(tenant string) bool {
	for range d.Rows(tenant) {
		return true
	}
	return false
}

// Rows yields a tenant's rows, or all if tenant is empty, by key. It reuses one Row, so copy a row to keep it.
func (d Day) Rows(tenant string) iter.Seq[*Row] { return d.scan(tenant, tenant != "") }

// From is Rows for a tenant and all that sort after it.
func (d Day) From(tenant string) iter.Seq[*Row] { return d.scan(tenant, false) }

func (d Day) scan(tenant string, only bool) iter.Seq[*Row] {
	return func(yield func(*Row) bool) {
		first := packKey(Key{Tenant: tenant})
		at, _ := d.rows.seek(first)
		r, current := Row{Key: Key{Tenant: tenant}}, new(reader(first)).text()
		for row := range d.rows.from(at) {
			if next := row.text(); next != current {
				if only {
					return
				}
				current, r.Tenant = next, next.unpack()
			}
			r.Category = row.text().unpack()
			r.Keys = packed.Keys(row.text().unpack())
			r.Totals = row.totals(nil)
			if !yield(&r) {
				return
			}
		}
	}
}

// load inserts a row that the day does not have.
func (d *Day) load(k Key, t *Totals) {
	d.rows.set(k, t)
	d.keyBytes += k.bytes()
}

func (d *Day) delete(k Key) {
	d.rows.delete(k)
	d.keyBytes -= k.bytes()
}
