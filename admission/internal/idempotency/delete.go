package idempotency

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/slab"
)

// LiveOf returns the number of a tenant's request IDs that have live permits.
func (t *Table) LiveOf(tenant string) int64 { return t.liveCounts.Held(tenant) }

// EndedOf returns the number of its other request IDs.
func (t *Table) EndedOf(tenant string) int64 {
	if h := t.holders.Get(tenant); h != nil {
		return h.rows - t.LiveOf(tenant)
	}
	return 0
}

// DeleteTenant deletes the request IDs of a tenant that has no live permit, and reports whether none is left.
func (t *Table) DeleteTenant(tenant string, b *collection.Budget) (done bool) {
	for t.holders.Get(tenant) != nil && b.Spend(collection.RowCost) {
		t.drop(t.holders.Get(tenant).oldest)
	}
	return t.holders.Get(tenant) == nil
}

// DeleteReceipts deletes the tenant's receipts, and reports whether none is left.
func (s *receipts) DeleteReceipts(tenant string, b *collection.Budget) (done bool) {
	var first slab.Cursor
	for s.owners.Number(tenant) != 0 && b.Spend(collection.RowCost) {
		s.byKey.Seek(&first, s.withKey(tenant, ""))
		s.dropReceipt(s.byKey.At(first))
	}
	return s.owners.Number(tenant) == 0
}
