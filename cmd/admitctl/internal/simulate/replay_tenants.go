package simulate

import (
	"maps"
	"reflect"
	"slices"

	"github.com/admitd/admit/admission"
)

// overridesFor returns the runtime overrides without the plans, lanes and buckets that the pool lacks, since a baseline
// policy may predate them. It omits an override that this leaves empty. trimmed is the ID of one tenant that
// lost a setting, or "".
func (rp *Replay) overridesFor(pool *admission.PoolPolicy) (fitting []admission.TenantPolicy, trimmed string) {
	lanes := lanesOf(pool)
	for _, whole := range rp.Tenants {
		t := whole
		if _, known := pool.Plans[t.Plan]; !known {
			t.Plan = ""
		}
		if !slices.Contains(lanes, t.Lane) {
			t.Lane = ""
		}
		t.LaneMaxActive, t.Buckets = maps.Clone(t.LaneMaxActive), maps.Clone(t.Buckets)
		maps.DeleteFunc(t.LaneMaxActive, func(lane string, _ int64) bool { return !slices.Contains(lanes, lane) })
		maps.DeleteFunc(t.Buckets, func(name string, _ admission.BucketOverride) bool {
			return !slices.ContainsFunc(pool.Buckets, func(b admission.BucketPolicy) bool {
				return b.Name == admission.OverriddenBucket(name) && b.Scope != admission.ScopePool
			})
		})
		if !reflect.DeepEqual(t, whole) {
			trimmed = t.ID
		}
		fitting = append(fitting, t)
	}
	return fitting, trimmed
}

// override records a runtime override. As in the engine, it is layered over the policy's override.
func (l *ledger) override(t admission.TenantPolicy) {
	if inPolicy := l.overrides[t.ID]; inPolicy != nil {
		t = l.policy.Layer(t, *inPolicy)
	}
	l.overrides[t.ID] = &t
}
