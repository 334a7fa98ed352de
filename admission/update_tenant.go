package admission

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// MaxTenantKeys bounds the lanes and buckets that an updated override names. It keeps
// those of earlier policies, so the policy's own limits do not bound it.
const MaxTenantKeys = 256

// UpdateTenant changes some of a tenant's settings and keeps the others. It starts from
// the runtime override, or else the policy's override, and stores a runtime override.
// Its result is a *PutTenantsResult.
type UpdateTenant struct {
	Pool string
	// Tenant holds the ID and the new values. Zero fields change nothing.
	Tenant TenantPolicy
	// Clear lists the settings to reset to the pool's defaults first: weight,
	// preferred_active, max_active, lane, lane_max_active or buckets.NAME.
	Clear []string
}

func (*UpdateTenant) isOp() {}

func (*UpdateTenant) requiredLevel() (FeatureLevel, string) { return Level2, "UpdateTenant" }

func (s *State) updateTenant(op *UpdateTenant) *PutTenantsResult {
	p := s.pools.open(op.Pool)
	if p == nil {
		return &PutTenantsResult{Err: poolNotFound(op.Pool)}
	}
	id, policy := op.Tenant.ID, s.policy.pool(op.Pool)
	if err := p.tenant(id).refused(); err != nil { // an override would admit it
		return &PutTenantsResult{Err: err}
	}
	row := TenantPolicy{ID: id}
	if put := p.puts[id]; put != nil {
		row = put.tenant
	} else if i := slices.IndexFunc(policy.Overrides, func(o TenantPolicy) bool { return o.ID == id }); i >= 0 {
		row = policy.Overrides[i]
	}
	row.Buckets = maps.Clone(row.Buckets) // shared with snapshots and the policy
	for _, setting := range op.Clear {
		if err := row.clear(setting, policy); err != nil {
			return &PutTenantsResult{Err: err}
		}
	}
	row.merge(&op.Tenant, &policy.Defaults)
	if err := op.check(&row, policy); err != nil {
		return &PutTenantsResult{Err: err}
	}
	return s.putRows(p, []TenantPut{{Tenant: row}})
}

// clear resets one setting to the pool's default.
func (t *TenantPolicy) clear(setting string, policy *PoolPolicy) *Error {
	switch setting {
	case "weight":
		t.Weight = 0
	case "preferred_active":
		t.PreferredActive = nil
	case "max_active":
		t.MaxActive = 0
	case "lane":
		t.Lane = ""
	case "lane_max_active":
		t.LaneMaxActive = nil
	default:
		name, ok := strings.CutPrefix(setting, "buckets.")
		if !ok {
			return &Error{Reason: InvalidField, Field: "clear", Message: fmt.Sprintf(
				"expected weight, preferred_active, max_active, lane, lane_max_active or buckets.NAME, got %q", setting)}
		}
		_, overridden := t.Buckets[name]
		if !overridden && !slices.ContainsFunc(policy.Buckets, func(b BucketPolicy) bool { return b.Name == name && b.Scope == ScopeTenant }) {
			return &Error{Reason: InvalidField, Field: "clear", Message: fmt.Sprintf("expected a TENANT bucket of this pool, got %q", name)}
		}
		delete(t.Buckets, name)
	}
	return nil
}

// merge applies the non-zero fields of patch. It writes to t.Buckets.
func (t *TenantPolicy) merge(patch, defaults *TenantPolicy) {
	t.Weight = firstOf(patch.Weight, t.Weight)
	t.PreferredActive = firstOf(patch.PreferredActive, t.PreferredActive)
	t.MaxActive = firstOf(patch.MaxActive, t.MaxActive)
	t.Lane = firstOf(patch.Lane, t.Lane)
	if len(patch.LaneMaxActive) > 0 {
		inForce := t.LaneMaxActive
		if len(inForce) == 0 { // a tenant's own caps replace all the default ones
			inForce = defaults.LaneMaxActive
		}
		t.LaneMaxActive = map[string]int64{}
		maps.Copy(t.LaneMaxActive, inForce)
		maps.Copy(t.LaneMaxActive, patch.LaneMaxActive)
	}
	for _, name := range sortedKeys(patch.Buckets) {
		b, old := patch.Buckets[name], t.Buckets[name]
		if !b.Blocked { // a blocked bucket takes no numbers
			b = BucketOverride{
				Capacity: firstOf(b.Capacity, old.Capacity), Refill: firstOf(b.Refill, old.Refill),
				Period: firstOf(b.Period, old.Period), Blocked: old.Blocked,
			}
		}
		if t.Buckets == nil {
			t.Buckets = map[string]BucketOverride{}
		}
		t.Buckets[name] = b
	}
}

// check validates the settings that the update touches. The others may refer to lanes
// and buckets of an earlier policy, which must not get in the update's way.
func (op *UpdateTenant) check(merged *TenantPolicy, policy *PoolPolicy) *Error {
	touched := op.Tenant
	if touched.MaxActive != 0 || touched.PreferredActive != nil || slices.Contains(op.Clear, "max_active") {
		touched.MaxActive, touched.PreferredActive = merged.MaxActive, merged.PreferredActive
	}
	touched.Buckets = map[string]BucketOverride{}
	for _, name := range sortedKeys(op.Tenant.Buckets) {
		if merged.Buckets[name].Blocked && !op.Tenant.Buckets[name].Blocked {
			return &Error{Reason: InvalidField, Field: "tenant.buckets[" + name + "]", Message: fmt.Sprintf(
				"bucket %q is blocked for this tenant; clear it in the same update to unblock it", name)}
		}
		touched.Buckets[name] = merged.Buckets[name]
	}
	c := &checker{level: Level2}
	if c.named("tenant", policy, &touched, map[string]bool{}); len(c.found) > 0 {
		return &Error{Reason: InvalidField, Field: c.found[0].Field, Message: c.found[0].Message}
	}
	if n := len(merged.Buckets) + len(merged.LaneMaxActive); n > MaxTenantKeys {
		return &Error{Reason: InvalidField, Field: "tenant", Message: fmt.Sprintf(
			"would name %d lanes and buckets, at most %d are allowed; clear those of earlier policies", n, MaxTenantKeys)}
	}
	return nil
}
