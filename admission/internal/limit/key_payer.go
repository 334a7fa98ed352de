package limit

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/admission/internal/policy"
)

// The rows of an all_tenants bucket belong to no tenant. Each still counts for the tenant that added it, its payer, so
// that no tenant can fill limits.keys or the memory for the others.

// keyPayer is a row's payer, if that is not the tenant in the row's name.
type keyPayer struct{ name, tenant string }

func keyPayerLess(a, b keyPayer) bool { return a.name < b.name }

// AllTenants reports whether this is a KEY bucket whose values all tenants share.
func (b *Bucket) AllTenants() bool { return b.spec.allTenants }

// Shared reports whether all tenants use the same tokens: those of a POOL bucket, or of a value with AllTenants.
func (b *Bucket) Shared() bool { return b.spec.scope == policy.ScopePool || b.spec.allTenants }

// HasAllTenants reports whether the set has a KEY bucket of that name whose values all tenants share.
func (s *Set) HasAllTenants(name string) bool {
	b := specNamed(s.keyed, name)
	return b != nil && b.allTenants
}

// RecountsPayers reports whether a concurrent all_tenants bucket is not among those that an edit keeps. Its values then get
// their payers from the order in which the live permits are charged.
func (s *Set) RecountsPayers(kept packed.Names) bool {
	return slices.ContainsFunc(s.keyed, func(b *spec) bool { return b.concurrent && b.allTenants && !kept.Has(b.name) })
}

// rowName returns the name of the row that a tenant uses for a value.
func (s *spec) rowName(tenant, value string) string {
	if s.allTenants {
		tenant = ""
	}
	return keyName(tenant, value)
}

func payerOf(payers collection.Tree[keyPayer], name string) string {
	if payers.Len() > 0 {
		if found, ok := payers.Get(keyPayer{name: name}); ok {
			return found.tenant
		}
	}
	return keyTenant(name)
}

// count adds a row to a tenant's count.
func (t *keyTable) count(name, payer string) {
	t.counts.Charge(payer, 1, rowBytes(name, payer))
	if payer != keyTenant(name) {
		t.payers.Set(keyPayer{name, payer})
	}
}

// uncount undoes count.
func (t *keyTable) uncount(name string) {
	payer := payerOf(t.payers, name)
	t.counts.Charge(payer, -1, rowBytes(name, payer))
	if payer != keyTenant(name) {
		t.payers.Delete(keyPayer{name: name})
	}
}
