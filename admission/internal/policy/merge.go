package policy

import (
	"cmp"
	"maps"

	"github.com/admitd/admit/admission/internal/collection"
)

// Merge applies the non-zero fields of patch to a tenant's settings. It writes to t.Buckets.
func Merge(t, patch *Tenant, p *Pool) {
	t.Plan = cmp.Or(patch.Plan, t.Plan)
	t.Weight = cmp.Or(patch.Weight, t.Weight)
	t.PreferredActive = cmp.Or(patch.PreferredActive, t.PreferredActive)
	t.MaxActive = cmp.Or(patch.MaxActive, t.MaxActive)
	t.Lane = cmp.Or(patch.Lane, t.Lane)
	if len(patch.LaneMaxActive) > 0 {
		inForce := t.LaneMaxActive
		if len(inForce) == 0 { // a tenant's own caps replace all that it inherits
			inForce = p.Settings(Tenant{Plan: t.Plan}).LaneMaxActive
		}
		t.LaneMaxActive = map[string]int64{}
		maps.Copy(t.LaneMaxActive, inForce)
		maps.Copy(t.LaneMaxActive, patch.LaneMaxActive)
	}
	for _, name := range collection.SortedKeys(patch.Buckets) {
		b, old := patch.Buckets[name], t.Buckets[name]
		if !b.Blocked { // a blocked bucket has no capacity, refill or period
			b = BucketOverride{
				Capacity: cmp.Or(b.Capacity, old.Capacity), Refill: cmp.Or(b.Refill, old.Refill),
				Period: cmp.Or(b.Period, old.Period), Blocked: old.Blocked,
			}
		}
		if t.Buckets == nil {
			t.Buckets = map[string]BucketOverride{}
		}
		t.Buckets[name] = b
	}
}
