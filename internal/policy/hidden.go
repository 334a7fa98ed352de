package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// OverrideEdit is a change to one tenant's override in the policy.
//
// A runtime override that sets more than a plan replaces the tenant's whole override in the policy. For example,
// once "admitctl tenant update" has raised one of a tenant's budgets, a policy edit to another of its budgets is
// stored, but has no effect. Such an edit is called hidden.
type OverrideEdit struct {
	Pool, Tenant string
	// was and is are the old and the new override. One is nil if the override is added or removed.
	was, is *admitv1.Tenant
}

// OverrideEdits returns the overrides that are added, changed or removed in the pools that both policies have.
func OverrideEdits(was, is *admitv1.Policy) (edits []OverrideEdit) {
	for _, pool := range is.GetPools() {
		previous := FindPool(was, pool.GetName())
		if previous == nil {
			continue
		}
		before, after := Overrides(previous), Overrides(pool)
		either := maps.Clone(before)
		maps.Copy(either, after)
		for _, id := range slices.Sorted(maps.Keys(either)) {
			if !proto.Equal(before[id], after[id]) {
				edits = append(edits, OverrideEdit{pool.GetName(), id, before[id], after[id]})
			}
		}
	}
	return edits
}

// Hidden returns the paths of the edited fields whose new values the tenant's runtime override hides. applied is true
// if the status t was read after the new policy was applied.
func (e OverrideEdit) Hidden(t *admitv1.TenantStatus, applied bool) (fields []string) {
	if t.GetSource() != admitv1.TenantStatus_SOURCE_PUT {
		return nil
	}
	onlyPlan := !applied && !t.GetFullOverride()
	unmet := differingSettings(t.GetOwn(), e.is)
	for _, field := range differingSettings(e.was, e.is) {
		// If one side lacks a bucket, the difference has the bucket's path and not a field's, so match by prefix.
		overlaps := func(other string) bool {
			return strings.HasPrefix(field, other+".") || strings.HasPrefix(other+".", field+".")
		}
		if slices.ContainsFunc(unmet, overlaps) && (!onlyPlan || field == "plan") {
			fields = append(fields, fmt.Sprintf("pools[%s].tenants.overrides[%s].%s", e.Pool, e.Tenant, field))
		}
	}
	return fields
}

func differingSettings(a, b *admitv1.Tenant) (fields []string) {
	var d differ
	d.message("", a.ProtoReflect(), b.ProtoReflect())
	for _, c := range d.changes {
		if c.Field != "id" {
			fields = append(fields, c.Field)
		}
	}
	return fields
}

// FindPool returns the pool with the given name, or nil.
func FindPool(p *admitv1.Policy, name string) *admitv1.Pool {
	for _, pool := range p.GetPools() {
		if pool.GetName() == name {
			return pool
		}
	}
	return nil
}

// Overrides returns a pool's overrides by tenant.
func Overrides(pool *admitv1.Pool) map[string]*admitv1.Tenant {
	byID := map[string]*admitv1.Tenant{}
	for _, t := range pool.GetTenants().GetOverrides() {
		byID[t.GetId()] = t
	}
	return byID
}
