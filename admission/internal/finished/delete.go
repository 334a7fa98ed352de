package finished

import "github.com/admitd/admit/admission/internal/collection"

// RecordsOf returns the number of a tenant's records. The log may be disabled.
func (l *Log) RecordsOf(tenant string) (n int64) {
	for _, in := range l.lanes {
		n += in.counts.Held(tenant)
	}
	return n
}

// DeleteTenant deletes the tenant's records, and reports whether none is left. The log may be disabled.
func (l *Log) DeleteTenant(tenant string, b *collection.Budget) (done bool) {
	for _, in := range l.lanes {
		for in.counts.Held(tenant) > 0 && b.Spend(collection.RowCost) {
			l.remove(l.oldestOf(in, tenant))
		}
	}
	return l.RecordsOf(tenant) == 0
}
