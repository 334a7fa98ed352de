package usage

import (
	"slices"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/packed"
)

// Find returns the row with the key k on the day that ends at end. If there is no exact match, it returns up to most of
// the tenant's rows that have all of k's keys, and k's category if that is set.
func (l *Ledger) Find(end logtime.Wall, k Key, most int) (found []*Row) {
	d := l.day(end)
	if d == nil {
		return nil
	}
	if t, ok := d.rows.get(k); ok {
		return []*Row{{k, t}}
	}
	for r := range d.Rows(k.Tenant) {
		if r.has(k) {
			found = append(found, &Row{r.clone(), r.Totals})
			if len(found) == most {
				break
			}
		}
	}
	return found
}

func (r *Row) has(k Key) bool {
	for name, value := range k.Keys.All() {
		own, _ := r.Keys.Get(name)
		if r.Category == Other { // reports show Other for every key of this row
			own = Other
		}
		if own != value {
			return false
		}
	}
	return r.Tenant == k.Tenant && (k.Category == "" || r.Category == k.Category)
}

func (l *Ledger) day(end logtime.Wall) *Day {
	if l.today.End == end {
		return &l.today.Day
	}
	if i := slices.IndexFunc(l.past, func(d Day) bool { return d.End == end }); i >= 0 {
		return &l.past[i]
	}
	return nil
}

// Correct adds cost and meters to a row that Find has returned, and returns the row's new totals. The row's cost, or
// each meter, stops counting as estimated or expired if it is corrected.
func (l *Ledger) Correct(end logtime.Wall, k Key, cost int64, meters packed.Amounts) Totals {
	l.past = slices.Clone(l.past) // snapshots share the list
	d := l.day(end)
	d.rows.share() // and the rows
	r, _ := d.rows.get(k)
	if cost != 0 {
		add(&r.Cost, cost)
		r.ExpiredCost, r.EstimatedCost = 0, 0
	}
	for name, n := range meters.All() {
		m := r.meter(l.meters[name])
		add(&m.Amount, n)
		m.Expired, m.Estimated = 0, 0
	}
	if d != &l.today.Day {
		l.chargePast(d, k.Tenant, -1)
		defer l.chargePast(d, k.Tenant, 1)
	}
	d.rows.set(k, &r)
	l.setPast(l.past)
	return r
}
