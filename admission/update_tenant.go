package admission

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/policy"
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
	id, cfg := op.Tenant.ID, policy.FindPool(&s.policy, op.Pool)
	if err := p.tenant(id).refused(); err != nil { // an override would admit it
		return &PutTenantsResult{Err: err}
	}
	row := TenantPolicy{ID: id}
	if put := p.runtimeOverrides[id]; put != nil {
		row = put.tenant
	} else if i := slices.IndexFunc(cfg.Overrides, func(o TenantPolicy) bool { return o.ID == id }); i >= 0 {
		row = cfg.Overrides[i]
	}
	row.Buckets = maps.Clone(row.Buckets) // shared with snapshots and the policy
	for _, setting := range op.Clear {
		if err := clearSetting(&row, setting, cfg); err != nil {
			return &PutTenantsResult{Err: err}
		}
	}
	policy.Merge(&row, &op.Tenant, &cfg.Defaults)
	if err := op.check(&row, cfg); err != nil {
		return &PutTenantsResult{Err: err}
	}
	return s.putRows(p, []TenantPut{{Tenant: row}})
}

// check validates the settings that the update touches. The others may refer to lanes
// and buckets of an earlier policy, which must not get in the update's way.
func (op *UpdateTenant) check(merged *TenantPolicy, cfg *PoolPolicy) *Error {
	touched := op.Tenant
	if touched.MaxActive != 0 || touched.PreferredActive != nil || slices.Contains(op.Clear, "max_active") {
		touched.MaxActive, touched.PreferredActive = merged.MaxActive, merged.PreferredActive
	}
	touched.Buckets = map[string]BucketOverride{}
	for _, name := range collection.SortedKeys(op.Tenant.Buckets) {
		if merged.Buckets[name].Blocked && !op.Tenant.Buckets[name].Blocked {
			return &Error{Reason: InvalidField, Field: "tenant.buckets[" + name + "]", Message: fmt.Sprintf(
				"bucket %q is blocked for this tenant; clear it in the same update to unblock it", name)}
		}
		touched.Buckets[name] = merged.Buckets[name]
	}
	if bad := policy.CheckOverride(cfg, &touched, map[string]bool{}, true); len(bad) > 0 {
		return &Error{Reason: InvalidField, Field: "tenant" + bad[0].Field, Message: bad[0].Message}
	}
	if n := len(merged.Buckets) + len(merged.LaneMaxActive); n > MaxTenantKeys {
		return &Error{Reason: InvalidField, Field: "tenant", Message: fmt.Sprintf(
			"would name %d lanes and buckets, at most %d are allowed; clear those of earlier policies", n, MaxTenantKeys)}
	}
	return nil
}

// clearSetting resets one of a tenant's settings to the pool's default.
func clearSetting(t *TenantPolicy, setting string, cfg *PoolPolicy) *Error {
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
		if !overridden && !slices.ContainsFunc(cfg.Buckets, func(b BucketPolicy) bool { return b.Name == name && b.Scope == ScopeTenant }) {
			return &Error{Reason: InvalidField, Field: "clear", Message: fmt.Sprintf("expected a TENANT bucket of this pool, got %q", name)}
		}
		delete(t.Buckets, name)
	}
	return nil
}
