package reference

import (
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/admitd/admit/admission"
)

func rowOf(rows []admission.TenantPolicy, tenant string) (admission.TenantPolicy, bool) {
	for _, row := range rows {
		if row.ID == tenant {
			return row, true
		}
	}
	return admission.TenantPolicy{ID: tenant}, false
}

// row is what a tenant has of its own: a row that was put, over the policy's override.
// What does not fit the pool gives way to the policy's.
func (p *naivePool) row(tenant string) (admission.TenantPolicy, bool) {
	under, listed := rowOf(p.policy.Overrides, tenant)
	put, ok := rowOf(p.puts, tenant)
	if !ok {
		return under, listed
	}
	row := p.withPolicyOverride(put)
	if under.Lane != "" && !slices.ContainsFunc(p.policy.Lanes, func(l admission.LanePolicy) bool { return l.Name == row.Lane }) {
		row.Lane = under.Lane
	}
	for name, b := range under.Buckets {
		if p.misfit(name, row.Buckets[name]) != fits {
			row.Buckets[name] = b
		}
	}
	return row, true
}

// lifts says whether a stored bucket lifts the policy's block. A capacity of -1 then stands for the plan's.
func lifts(b admission.BucketOverride) bool {
	return b.Blocked && b != admission.BucketOverride{Blocked: true}
}

// withPolicyOverride fills the gaps of a row from the policy's override.
func (p *naivePool) withPolicyOverride(row admission.TenantPolicy) admission.TenantPolicy {
	o, _ := rowOf(p.policy.Overrides, row.ID)
	row.Plan, row.Weight, row.Lane = orElse(row.Plan, o.Plan), orElse(row.Weight, o.Weight), orElse(row.Lane, o.Lane)
	row.PreferredActive, row.MaxActive = orElse(row.PreferredActive, o.PreferredActive), orElse(row.MaxActive, o.MaxActive)
	caps, buckets := map[string]int64{}, map[string]admission.BucketOverride{}
	maps.Copy(caps, o.LaneMaxActive)
	maps.Copy(caps, row.LaneMaxActive)
	maps.Copy(buckets, o.Buckets)
	for name, b := range row.Buckets {
		was := buckets[name]
		lifted := lifts(b)
		b.Capacity, b.Refill, b.Period = orElse(b.Capacity, was.Capacity), orElse(b.Refill, was.Refill), orElse(b.Period, was.Period)
		if lifted {
			b.Blocked, b.Capacity = false, max(b.Capacity, 0)
		} else if b.Blocked || was.Blocked {
			b = admission.BucketOverride{Blocked: true}
		}
		buckets[name] = b
		if lifted && b == (admission.BucketOverride{}) {
			delete(buckets, name)
		}
	}
	row.LaneMaxActive, row.Buckets = nil, nil
	if len(caps) > 0 {
		row.LaneMaxActive = caps
	}
	if len(buckets) > 0 {
		row.Buckets = buckets
	}
	return row
}

// putTenants puts all rows or none.
func (n *naive) putTenants(op *admission.PutTenants) *admission.PutTenantsResult {
	p := n.openPool(op.Pool)
	if p == nil {
		return &admission.PutTenantsResult{Err: noPool(op.Pool)}
	}
	for _, row := range op.Rows {
		if err := p.beingDeleted(row.Tenant.ID); err != nil {
			return &admission.PutTenantsResult{Err: err}
		}
	}
	if field := p.fault(op.Rows); field != "" {
		return &admission.PutTenantsResult{Err: &admission.Error{Reason: admission.InvalidField, Field: field}}
	}
	return n.putRows(p, op.Rows, func(i int) string { return "rows[" + strconv.Itoa(i) + "].tenant" })
}

func (n *naive) putRows(p *naivePool, rows []admission.TenantPut, field func(int) string) *admission.PutTenantsResult {
	for i, put := range rows {
		if bucket := n.erasedByPut(p, put); bucket != "" {
			return &admission.PutTenantsResult{Err: &admission.Error{Reason: admission.InUse, Field: field(i) + ".buckets[" + bucket + "]"}}
		}
	}
	old := *p
	var changed []string
	puts := slices.Clone(p.puts)
	for _, put := range rows {
		same := func(row admission.TenantPolicy) bool { return row.ID == put.Tenant.ID }
		before := slices.IndexFunc(puts, same)
		if put.Remove && before < 0 || !put.Remove && before >= 0 && sameRow(puts[before], put.Tenant) {
			continue
		}
		changed = append(changed, put.Tenant.ID)
		if puts = deleteIf(puts, same); !put.Remove {
			puts = append(puts, put.Tenant)
		}
	}
	if len(puts) > len(p.puts) && int64(len(puts)) > p.policy.Limits.TenantRows {
		return &admission.PutTenantsResult{Err: &admission.Error{Reason: admission.LimitReached}}
	}
	p.puts = puts
	for _, id := range changed {
		n.changeTenant(&old, p, p.tenant(id))
	}
	n.review(p, func(w *naiveWaiter) bool { return slices.Contains(changed, w.op.Tenant) })
	return &admission.PutTenantsResult{Changed: len(changed)}
}

func sameRow(a, b admission.TenantPolicy) bool {
	if len(a.LaneMaxActive)+len(b.LaneMaxActive) == 0 {
		a.LaneMaxActive, b.LaneMaxActive = nil, nil
	}
	if len(a.Buckets)+len(b.Buckets) == 0 {
		a.Buckets, b.Buckets = nil, nil
	}
	return reflect.DeepEqual(a, b)
}

// fault is the first field of some rows that does not fit the pool, or empty.
func (p *naivePool) fault(rows []admission.TenantPut) string {
	seen := make(map[string]bool)
	for i, row := range rows {
		at, t := "rows["+strconv.Itoa(i)+"].tenant", row.Tenant
		if seen[t.ID] {
			return at + ".id"
		}
		seen[t.ID] = true
		if _, known := p.policy.Plans[t.Plan]; !known && t.Plan != "" {
			return at + ".plan"
		}
		if most := p.termsWith(p.withPolicyOverride(t)).MaxActive; t.PreferredActive != nil && most > 0 && *t.PreferredActive > most {
			return at + ".preferred_active"
		}
		if t.Lane != "" && !p.takes(t.Lane) {
			return at + ".lane"
		}
		for _, name := range slices.Sorted(maps.Keys(t.LaneMaxActive)) {
			if !p.takes(name) {
				return at + ".lane_max_active[" + name + "]"
			}
		}
		for _, name := range slices.Sorted(maps.Keys(t.Buckets)) {
			if field := p.misfit(name, t.Buckets[name]); field != fits {
				return at + ".buckets[" + name + "]" + field
			}
		}
	}
	return ""
}

// takes says whether a pool has a lane that takes what is new.
func (p *naivePool) takes(lane string) bool {
	l := p.lane(lane)
	return l != nil && !l.draining
}

// fits is what misfit says of numbers that fit.
const fits = "-"

// misfit is the field of a tenant's own numbers that does not fit the bucket
// of that name, empty if all of them don't.
func (p *naivePool) misfit(name string, o admission.BucketOverride) string {
	if b := p.keyBucket(name); b != nil && b.Refill == 0 && b.AdaptiveMin == 0 && !b.Blocked && !b.AllTenants && o == (admission.BucketOverride{Capacity: o.Capacity}) {
		return fits
	}
	for _, b := range p.policy.Buckets {
		if b.Name != name || b.Scope != admission.ScopeTenant {
			continue
		}
		numbers := o.Capacity != 0 || o.Refill != 0 || o.Period != 0
		switch {
		case o.Blocked && numbers:
			return ".blocked"
		case b.Blocked && !o.Blocked && (o.Capacity == 0 || o.Refill == 0 || o.Period == 0):
			return ""
		case (b.OneShot || b.Concurrent || b.Calendar.Window != 0) && (o.Refill != 0 || o.Period != 0):
			return ""
		case b.Sliding && o.Refill != 0:
			return ""
		}
		return fits
	}
	return ""
}

// refused says why a pool takes nothing new of a tenant, or nothing.
func (p *naivePool) refused(tenant string) *admission.Error {
	if p.draining {
		return noPool(p.policy.Name)
	}
	if p.policy.RefuseUnknown && !p.named(tenant) {
		return &admission.Error{
			Reason: admission.UnknownTenant, Field: "tenant", Meta: []string{"pool", p.policy.Name, "tenant", tenant},
		}
	}
	return p.beingDeleted(tenant)
}
