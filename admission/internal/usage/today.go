package usage

import (
	"strings"

	"github.com/admitd/admit/admission/internal/occupancy"
)

// today is the day that is being written, with each tenant's count of rows.
//
// When the day is full, it makes room by folding (merging) a row of the tenant with the most rows into that tenant's
// Other row. So the rows are shared max-min fairly, and the total of each tenant that has a row stays exact. A
// tenant that has had a row folded gets no new detailed row that day, unless the limit is raised. So a folded key's
// row is not created again, and every row except Other has all of its key's usage.
type today struct {
	Day
	counts occupancy.Ranking
	// countsBytes is the memory of counts.
	countsBytes int64
}

// open makes a day the current one.
func (d *today) open(day Day) {
	*d = today{Day: day}
	for r := range day.Rows("") {
		d.count(Key{strings.Clone(r.Tenant), r.Category, r.Keys}, 1)
	}
}

// count counts one row more or less: n is 1 or -1.
func (d *today) count(k Key, n int64) {
	before := d.counts.Held(k.Tenant)
	d.counts.Charge(k.Tenant, n, k.bytes())
	if before == 0 || before+n == 0 {
		d.countsBytes += n * (countBytes + occupancy.TextBytes(k.Tenant))
	}
}

// record adds usage to a key's row, or to an Other row. The day is full at limit rows, but may grow to tenants rows to
// give each tenant one.
func (d *today) record(k Key, used *Totals, limit, tenants int64) {
	if d.rows.addTo(k, used) {
		return
	}
	own := d.counts.Held(k.Tenant)
	switch largest, most := d.counts.Largest(); {
	case int64(d.Len()) < limit:
		d.insert(k, used)
	case most > own+1:
		other := d.other(largest)
		d.rows.addTo(other, d.removeDetail(largest))
		d.insert(k, used)
	case own > 0:
		other := d.other(k.Tenant)
		d.rows.addTo(other, used)
	case int64(d.Len()) < tenants: // every tenant is down to one row, so exceed the limit to give this one a row too
		d.insert(k, used)
	default:
		other := d.other(Other)
		d.rows.addTo(other, used)
	}
}

// other returns the key of a tenant's Other row. If it creates that row, it merges one of the tenant's existing rows
// into it, so that the row count stays the same. A tenant without rows gains one.
func (d *today) other(tenant string) Key {
	k := Key{Tenant: tenant, Category: Other}
	if d.rows.has(k) {
		return k
	}
	d.insert(k, &Totals{})
	if d.counts.Held(tenant) > 1 {
		d.rows.addTo(k, d.removeDetail(tenant))
	}
	return k
}

// removeDetail removes the tenant's first row that is not its Other row, and returns its totals.
func (d *today) removeDetail(tenant string) *Totals {
	var r *Row
	for r = range d.Rows(tenant) {
		if r.Category != Other {
			break
		}
	}
	d.remove(r.Key)
	return &r.Totals
}

func (d *today) remove(k Key) {
	d.delete(k)
	d.count(k, -1)
}

func (d *today) insert(k Key, used *Totals) {
	sum := Totals{Meters: make([]Meter, 0, usualMeters)}
	sum.Add(used) // sorts the meters
	d.load(k, &sum)
	d.count(k, 1)
}
