package admission

import (
	"maps"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file updates queued work after a tenant's capacities in KEY buckets change. The stored keys need no update; see
// internal/limit/key_capacity.go.

// OverriddenBucket returns the bucket that a name in TenantPolicy.Buckets refers to. The name is the bucket's, or
// BUCKET/VALUE for one key of a KEY bucket.
func OverriddenBucket(name string) string {
	bucket, _, _ := policy.SplitKey(name)
	return bucket
}

// checkOverride runs policy.CheckOverride with the rules of this feature level.
func (l FeatureLevel) checkOverride(cfg *PoolPolicy, t *TenantPolicy, seen map[string]bool) []Violation {
	return policy.CheckOverride(cfg, t, seen, l.has(extendedIDs), l.has(keyCapacities), l.has(ordinaryNames))
}

// unparkResized requeues the parked waiters (see parking) whose keys have a new capacity. before has the previous
// bucket settings of each tenant that changed. A waiter that still does not fit is parked again, or shed, at its
// turn.
func (wl *waitList) unparkResized(p *pool, before map[*tenant]limit.Numbers) {
	if len(before) == 0 {
		return
	}
	for _, at := range p.parked.Items() {
		t := at.waiter.flow.tenant
		if was, ok := before[t]; ok && p.buckets.KeysDiffer(was, t.config.numbers, &at.waiter.Usage) {
			wl.park(at.waiter, parking{})
		}
	}
}

// clearDormantKeyCapacities runs at an upgrade. It clears the runtime overrides that were made for a TENANT bucket
// which has since become a KEY bucket. They had no effect before the upgrade, and must not now give each key the budget
// of a whole tenant.
func (s *State) clearDormantKeyCapacities() {
	for _, row := range s.overrides.Items() {
		p, own := row.pool, row.tenant
		dormant := p.buckets.Layout().Numbers(own.Buckets).KeyCapacities()
		if dormant == nil {
			continue
		}
		own.Buckets = maps.Clone(own.Buckets)
		for _, name := range collection.SortedKeys(dormant) {
			own.Buckets[name] = BucketOverride{} // empty it rather than delete it: an override with only a plan behaves differently
		}
		s.addOverride(&overrideRow{p, own})
		if t := p.tenants.Get(own.ID); t != nil {
			t.config = p.configWithTopUps(t.id, t.row.periods)
		}
	}
}
