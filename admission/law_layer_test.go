package admission

import (
	"maps"
	"slices"
	"time"
)

// This file is the tests' own model of how a runtime override applies over the policy's override. It shares no code with
// policy.Layer and policy.Difference: an override is a flat map of the fields that it sets, so layering is a copy of one
// map over another.

// overrideField names one setting. key is its lane or bucket, if it has one.
type overrideField struct{ name, key string }

// overrideFields are the settings of an override. A nil value is a mask, which hides the same field of the policy's override.
type overrideFields map[overrideField]any

// fieldsOf decodes an override. A stored mask is a negative number, the name "(inherited)", or a block that has numbers.
func fieldsOf(t TenantPolicy) overrideFields {
	fields := overrideFields{}
	set := func(name, key string, value any) {
		switch value {
		case "", int64(0):
		case "(inherited)", int64(-1):
			fields[overrideField{name, key}] = nil
		default:
			fields[overrideField{name, key}] = value
		}
	}
	set("plan", "", t.Plan)
	set("lane", "", t.Lane)
	set("weight", "", t.Weight)
	set("max_active", "", t.MaxActive)
	if t.PreferredActive != nil { // 0 is a value here
		fields[overrideField{name: "preferred_active"}] = int64(0)
		set("preferred_active", "", *t.PreferredActive)
	}
	for lane, n := range t.LaneMaxActive {
		set("lane_max_active", lane, n)
	}
	for bucket, o := range t.Buckets {
		set("capacity", bucket, o.Capacity)
		set("refill", bucket, o.Refill)
		set("period", bucket, int64(o.Period))
		if o == (BucketOverride{Blocked: true}) {
			set("blocked", bucket, true)
		} else if o.Blocked {
			fields[overrideField{"blocked", bucket}] = nil
		}
	}
	return fields
}

// over returns the settings that apply when f is layered over under. They have no masks.
func (f overrideFields) over(under overrideFields) overrideFields {
	all := maps.Clone(under)
	maps.Copy(all, f)
	maps.DeleteFunc(all, func(_ overrideField, value any) bool { return value == nil })
	return all
}

// minus returns the fewest fields that give f when they are layered over under.
func (f overrideFields) minus(under overrideFields) overrideFields {
	own := maps.Clone(f)
	for field, value := range under {
		if _, set := f[field]; !set {
			own[field] = nil
		} else if f[field] == value {
			delete(own, field)
		}
	}
	return own
}

// tenant encodes settings that have no masks. A blocked bucket has no numbers.
func (f overrideFields) tenant(id string) TenantPolicy {
	number := func(name, key string) int64 { n, _ := f[overrideField{name, key}].(int64); return n }
	text := func(name string) string { s, _ := f[overrideField{name: name}].(string); return s }
	t := TenantPolicy{
		ID: id, Plan: text("plan"), Lane: text("lane"), Weight: number("weight", ""), MaxActive: number("max_active", ""),
		LaneMaxActive: map[string]int64{}, Buckets: map[string]BucketOverride{},
	}
	for field := range f {
		switch key := field.key; {
		case field.name == "preferred_active":
			t.PreferredActive = new(number(field.name, ""))
		case field.name == "lane_max_active":
			t.LaneMaxActive[key] = number(field.name, key)
		case f[overrideField{"blocked", key}] != nil:
			t.Buckets[key] = BucketOverride{Blocked: true}
		case key != "":
			t.Buckets[key] = BucketOverride{Capacity: number("capacity", key), Refill: number("refill", key), Period: time.Duration(number("period", key))}
		}
	}
	return t
}

// layered returns a tenant's runtime override over its override in the pool's policy. The policy's lane applies if the
// tenant's is gone, and so do the policy's numbers for a bucket that the tenant's do not fit.
func layered(p *PoolPolicy, own, under TenantPolicy) TenantPolicy {
	t := fieldsOf(own).over(fieldsOf(under)).tenant(own.ID)
	if t.Lane != "" && under.Lane != "" && !slices.ContainsFunc(p.Lanes, func(l LanePolicy) bool { return l.Name == t.Lane }) {
		t.Lane = under.Lane
	}
	for _, b := range p.Buckets {
		o, set := t.Buckets[b.Name]
		if inPolicy, ok := under.Buckets[b.Name]; ok && set && misfits(o, b) {
			t.Buckets[b.Name] = inPolicy
		}
	}
	return t
}

// misfits reports whether an override refills a one_shot bucket, or lacks one of the numbers that a blocked bucket needs.
func misfits(o BucketOverride, b BucketPolicy) bool {
	complete := o.Capacity != 0 && o.Refill != 0 && o.Period != 0
	return b.OneShot && (o.Refill != 0 || o.Period != 0) || b.Blocked && !complete && !o.Blocked
}
