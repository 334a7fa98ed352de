package limit

import "github.com/admitd/admit/admission/internal/collection"

// KeyValuesOf returns the number of a tenant's rows in all KEY buckets.
func (s *Set) KeyValuesOf(tenant string) (n int64) {
	for _, b := range s.keyed {
		n += b.keys.counts.Held(tenant)
	}
	return n
}

// DeleteKeyValues deletes a tenant's rows of the first KEY bucket that has any, with their pauses and learned limits.
// The tenant must have no live permit and no open refund. Rows are stored by hash, so it scans from a hash on, and
// returns the hash to continue from. That is 0 if it has reached the bucket's end.
func (s *Set) DeleteKeyValues(tenant string, from uint64, budget *collection.Budget) (next uint64) {
	for _, b := range s.keyed {
		if b.keys.counts.Held(tenant) == 0 {
			continue
		}
		own := func(row keyRow) bool { return payerOf(b.keys.payers, row.name) == tenant }
		found, rest, _ := collection.Select(b.keys.rows, keyRow{hash: from}, budget, 2*collection.RowCost, own)
		for _, row := range found {
			if b.allTenants { // the other tenants' usage must stay
				b.keys.uncount(row.name)
				b.keys.count(row.name, "")
			} else {
				b.keys.delete(row)
			}
		}
		if b.keys.counts.Held(tenant) == 0 {
			return 0
		}
		return rest.hash
	}
	return 0
}

// delete removes a row and all that the table keeps under its name.
func (t *keyTable) delete(row keyRow) {
	t.storeLog(row.hash, row.name, &state{})
	t.storeLearned(row.name, nil)
	t.storeExcess(row.name, 0)
	t.pauses.Delete(keyPause{name: row.name})
	t.remove(&keyRef{name: row.name, hash: row.hash, checkAt: row.checkAt})
}
