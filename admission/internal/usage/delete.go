package usage

import "github.com/admitd/admit/admission/internal/collection"

// RowsOf returns the number of a tenant's rows in all days. The ledger may be disabled.
func (l *Ledger) RowsOf(tenant string) (n int64) {
	if !l.Enabled() {
		return 0
	}
	for _, d := range l.past {
		n += int64(d.rows.count(tenant))
	}
	return n + l.today.counts.Held(tenant)
}

// DeleteTenant deletes the tenant's rows and the records of its resets, and reports whether none is left. The ledger
// may be disabled.
func (l *Ledger) DeleteTenant(tenant string, b *collection.Budget) (done bool) {
	if !l.Enabled() {
		return true
	}
	for _, k := range l.today.firstKeys(tenant, b) {
		l.today.remove(k)
	}
	l.deletePast(tenant, b)
	l.deleteResets(tenant, b)
	return *b > 0
}

// firstKeys returns the keys of as many of the tenant's rows as the budget can pay to delete.
func (d Day) firstKeys(tenant string, b *collection.Budget) (found []Key) {
	for r := range d.Rows(tenant) {
		if !b.Spend(collection.RowCost) {
			break
		}
		found = append(found, r.Key)
	}
	return found
}

// deletePast deletes from copies of the past days, because snapshots share them.
func (l *Ledger) deletePast(tenant string, b *collection.Budget) {
	past := make([]Day, 0, len(l.past))
	for _, d := range l.past {
		if found := d.firstKeys(tenant, b); len(found) > 0 {
			b.Spend(collection.RowCost) // the chunks are copied
			d.rows.share()
			l.chargePast(&d, tenant, -1)
			for _, k := range found {
				d.delete(k)
			}
			l.chargePast(&d, tenant, 1)
		}
		if d.Len() > 0 { // as in closeDay
			past = append(past, d)
		}
	}
	l.setPast(past)
}

// deleteResets deletes, bucket by bucket, the resets of the tenant's own budgets and its part in those of POOL budgets.
func (l *Ledger) deleteResets(tenant string, b *collection.Budget) {
	deleteFrom := func(from Reset, within func(Reset) bool) {
		for {
			r, ok := collection.AtOrAfter(l.resets, from)
			if !ok || !within(r) || !b.Spend(collection.RowCost) {
				return
			}
			l.resets.Delete(r)
		}
	}
	for first, ok := l.resets.Min(); ok; {
		shared := Budget{Bucket: first.Budget.Bucket}
		deleteFrom(Reset{Budget: shared, Row: Key{Tenant: tenant}, Amount: 1}, func(r Reset) bool { return r.Budget == shared && r.Row.Tenant == tenant })
		deleteFrom(Reset{Budget: Budget{Bucket: shared.Bucket, Tenant: tenant}}, func(r Reset) bool {
			return r.Budget.Bucket == shared.Bucket && r.Budget.Tenant == tenant
		})
		first, ok = collection.AtOrAfter(l.resets, Reset{Budget: Budget{Bucket: shared.Bucket + "\x00"}})
	}
}
