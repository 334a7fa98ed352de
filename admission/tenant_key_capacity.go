package admission

import (
	"maps"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file makes queued work follow a change of a tenant's capacities in KEY buckets. The keys themselves need no
// visit; see internal/limit/key_capacity.go.

const keyCapacityFeature = "an override of a KEY bucket"

// OverriddenBucket returns the bucket that a name in TenantPolicy.Buckets refers to. The name is the bucket's, or
// BUCKET/VALUE for one key of a KEY bucket.
func OverriddenBucket(name string) string {
	bucket, _, _ := policy.SplitKey(name)
	return bucket
}

// checkOverride is policy.CheckOverride at this level. Only the policy shows that a runtime override is for a KEY bucket,
// so no gate keeps it out of the log. It fails as on an earlier release, and only the message names the level.
func (l FeatureLevel) checkOverride(cfg *PoolPolicy, t *TenantPolicy, seen map[string]bool) []Violation {
	bad := policy.CheckOverride(cfg, t, seen, l.has(extendedIDs), l.has(keyCapacities))
	if len(bad) > 0 && !l.has(keyCapacities) && !l.HashesMessages() && policy.NamesKeyBucket(cfg, *t) {
		bad[0].Message += "; " + l.Require(ruleLevels[keyCapacities], keyCapacityFeature).Message
	}
	return bad
}

// unparkResized requeues the parked waiters whose keys have a new capacity. before has the earlier numbers of the
// tenants that changed. Those that still do not fit are parked again, or shed, at their turn.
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

// clearDormantKeyCapacities empties what runtime overrides set for a TENANT bucket that has since become a KEY bucket.
// It had no effect before the upgrade, which must not give each key the budget of a whole tenant.
func (s *State) clearDormantKeyCapacities() {
	for _, row := range s.overrides.Items() {
		p, own := row.pool, row.tenant
		dormant := p.buckets.TenantNumbers(own.Buckets).KeyCapacities()
		if dormant == nil {
			continue
		}
		own.Buckets = maps.Clone(own.Buckets)
		for _, name := range collection.SortedKeys(dormant) {
			own.Buckets[name] = BucketOverride{} // an override with only a plan would mean something else
		}
		s.addOverride(&overrideRow{p, own})
		if t := p.tenants.Get(own.ID); t != nil {
			t.config = p.configWithTopUps(t.id, t.row.periods)
		}
	}
}
