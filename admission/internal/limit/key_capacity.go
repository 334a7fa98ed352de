package limit

import (
	"cmp"
	"maps"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file gives tenants their own capacities in KEY buckets. A key's row stores its usage but not its capacity, which
// a view looks up in the tenant's Numbers. So a new capacity rewrites no row, however many keys it applies to.
//
// That works only if a row means the same under every capacity, as in a window, sliding or concurrent bucket. It does
// not in a refilling bucket, whose usage is cut to a lower capacity, or in an adaptive one, whose learned limit is
// bounded by the capacity.

// ownKey names what a capacity override applies to: one key of a KEY bucket, or, if value is empty, all of the
// tenant's keys that have no override of their own.
type ownKey struct{ bucket, value string }

func (s *spec) takesOwnCapacity() bool {
	return s.rules.KeyCapacities && !s.allTenants && (s.calendar != nil || s.sliding || (s.concurrent && s.adaptiveMin == 0))
}

// keySpecs returns the specs for those overrides that suit a KEY bucket, or nil.
func (l Layout) keySpecs(overrides map[string]policy.BucketOverride) (specs map[ownKey]*spec) {
	if len(l.keyed) == 0 {
		return nil
	}
	for _, name := range collection.SortedKeys(overrides) {
		bucket, value, _ := policy.SplitKey(name)
		b, o := specNamed(l.keyed, bucket), overrides[name]
		if b == nil || !b.takesOwnCapacity() || o.Capacity == 0 || !policy.OnlyCapacity(o) {
			continue
		}
		if specs == nil {
			specs = map[ownKey]*spec{}
		}
		specs[ownKey{bucket, value}] = b.override(o)
	}
	return specs
}

// keySpec returns the spec of one of the tenant's keys in a bucket.
func (n Numbers) keySpec(of *spec, value string) *spec {
	if n.keys == nil {
		return of
	}
	return cmp.Or(n.keys[ownKey{of.name, value}], n.keys[ownKey{bucket: of.name}], of)
}

// loadTenantKey is loadKey for a key of the view's tenant, with the capacity that applies to it.
func (b *Bucket) loadTenantKey(v *View, value string) {
	b.spec = v.numbers.keySpec(b.spec, value)
	b.loadKey(b.spec.rowName(v.tenant, value))
	b.key.user = v.tenant
	if b.state.excess > 0 && b.spec.takesOwnCapacity() { // the excess may have been recorded under a lower capacity
		b.state.countExcess(b.spec)
	}
}

// KeyCapacities returns the overrides that are in force in KEY buckets, or nil.
func (n Numbers) KeyCapacities() map[string]policy.BucketOverride {
	if n.keys == nil {
		return nil
	}
	all := make(map[string]policy.BucketOverride, len(n.keys))
	//unordered: it fills a map
	for key, s := range n.keys {
		name := key.bucket
		if key.value != "" {
			name = policy.JoinKey(name, key.value)
		}
		all[name] = policy.BucketOverride{Capacity: s.capacity}
	}
	return all
}

// SameKeys reports whether both have the same overrides in KEY buckets.
func (n Numbers) SameKeys(other Numbers) bool {
	return maps.EqualFunc(n.keys, other.keys, func(a, b *spec) bool { return a.capacity == b.capacity })
}

// KeysDiffer reports whether any of the usage's keys has a different capacity under next than under was.
func (s *Set) KeysDiffer(was, next Numbers, u *Usage) bool {
	for _, i := range s.index.of(u.Category).keyed {
		b := s.keyed[i]
		if value, ok := u.Keys.Get(b.key); ok && was.keySpec(b, value).capacity != next.keySpec(b, value).capacity {
			return true
		}
	}
	return false
}

// LowersKeyBelow reports whether the next numbers lower the capacity of any key to less than a cost. It skips buckets
// that charge per permit.
func (s *Set) LowersKeyBelow(was, next Numbers, cost int64) bool {
	for _, n := range [...]Numbers{was, next} {
		//unordered: any match gives the same result
		for key := range n.keys {
			b := s.index.byName[key.bucket]
			if b != nil && !b.perPermit && next.keySpec(b, key.value).capacity < min(cost, was.keySpec(b, key.value).capacity) {
				return true
			}
		}
	}
	return false
}
