package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/ident"
)

// This file validates tenant defaults, plans and overrides.

func (c *checker) tenants(at string, p *Pool) {
	defaults := at + ".tenants.defaults"
	if p.Defaults.ID != "" {
		c.add(defaults+".id", "no id: the defaults are everybody's")
	}
	if len(p.Defaults.Buckets) > 0 {
		c.add(defaults+".buckets", "none: the defaults of a TENANT bucket are the bucket's own numbers")
	}
	if p.Defaults.Plan != "" {
		c.add(defaults+".plan", "no plan here; set tenants.default_plan instead")
	}
	c.tenant(defaults, p, &p.Defaults, p.Defaults.MaxActive)
	c.plans(at+".tenants", p)
	c.count(at+".tenants.overrides", len(p.Overrides), MaxOverrides)
	ids := map[string]bool{}
	for i := range p.Overrides {
		t := &p.Overrides[i]
		at := fmt.Sprintf("%s.tenants.overrides[%d]", at, i)
		c.tenantOverride(at, p, t, ids)
	}
}

func (c *checker) plans(at string, p *Pool) {
	c.count(at+".plans", len(p.Plans), MaxPlans)
	c.planName(at+".default_plan", p, p.DefaultPlan)
	for _, name := range collection.SortedKeys(p.Plans) {
		plan, at := p.Plans[name], at+".plans["+name+"]"
		c.name(at, name)
		if plan.ID != "" {
			c.add(at+".id", "no id in a plan; to put a tenant on it, give the tenant's override `plan: %s`", name)
		}
		if plan.Plan != "" {
			c.add(at+".plan", "no plan in a plan; put what plans have in common in tenants.defaults")
		}
		c.tenant(at, p, &plan, p.Defaults.MaxActive)
		c.bucketOverrides(at, p, &plan)
		for _, b := range p.Buckets {
			if b.Sliding && plan.Buckets[b.Name].Period != 0 { // a shorter period would forget usage when a tenant changes plan
				c.add(at+".buckets["+b.Name+"].period", "no period, since a sliding bucket has the same one in every plan; set capacity alone")
			}
		}
	}
}

// planName checks a reference to a plan, which may be empty.
func (c *checker) planName(field string, p *Pool, name string) {
	switch _, known := p.Plans[name]; {
	case known || name == "":
	case len(p.Plans) == 0:
		c.add(field, "a plan of this pool, which has none in tenants.plans, found %.64q", name)
	default:
		c.add(field, "a plan of this pool (%.200s), found %.64q", strings.Join(collection.SortedKeys(p.Plans), ", "), name)
	}
}

// tenantOverride checks one tenant's override. ids holds the IDs seen so far.
func (c *checker) tenantOverride(at string, p *Pool, t *Tenant, ids map[string]bool) {
	switch {
	case c.ordinaryNames:
		if !ident.Tenant.Valid(t.ID) {
			c.add(at+".id", "%s", ident.Tenant.Rule())
		}
	case c.extendedIDs && !ident.Valid(t.ID):
		c.add(at+".id", ident.Rule)
	case !c.extendedIDs && !ident.ValidBasic(t.ID):
		c.add(at+".id", "1 to %d of A-Z a-z 0-9 . _ : / -", ident.MaxLength)
	}
	c.once(ids, at+".id", t.ID)
	c.planName(at+".plan", p, t.Plan)
	c.tenant(at, p, t, p.Settings(Tenant{Plan: t.Plan}).MaxActive)
	c.bucketOverrides(at, p, t)
}

func (c *checker) bucketOverrides(at string, p *Pool, t *Tenant) {
	for _, name := range collection.SortedKeys(t.Buckets) {
		field := at + ".buckets[" + name + "]"
		if b := KeyBucket(p.Buckets, name); b != nil && !c.uniformKeys {
			c.keyCapacity(field, p, b, t, name)
		} else {
			c.bucketOverride(field, p, name, t.Buckets[name])
		}
	}
	c.keyCount(at, p, t)
}

// tenant checks the settings other than buckets. inheritedMax is the max_active that applies if t has none.
func (c *checker) tenant(at string, p *Pool, t *Tenant, inheritedMax int64) {
	c.between(at+".weight", t.Weight, 1, MaxWeight)
	c.between(at+".max_active", t.MaxActive, 1, MaxSlots)
	if t.PreferredActive != nil {
		most := int64(MaxSlots)
		if limit := cmp.Or(t.MaxActive, inheritedMax); limit > 0 {
			most = limit
		}
		if n := *t.PreferredActive; n < 0 || n > most {
			c.add(at+".preferred_active", "0 to %d", most)
		}
	}
	if t.Lane != "" {
		c.laneName(at+".lane", p, t.Lane)
	}
	for _, name := range collection.SortedKeys(t.LaneMaxActive) {
		field := at + ".lane_max_active[" + name + "]"
		c.laneName(field, p, name)
		if n := t.LaneMaxActive[name]; n < 1 || n > MaxSlots {
			c.add(field, "1 to %d", int64(MaxSlots))
		}
	}
}

func (c *checker) bucketOverride(at string, p *Pool, name string, o BucketOverride) {
	i := slices.IndexFunc(p.Buckets, func(b Bucket) bool { return b.Name == name && b.Scope == ScopeTenant })
	if i < 0 {
		c.ifValid(p.validScopes(name)).add(at, "the name of a TENANT bucket of this pool")
		return
	}
	c.between(at+".capacity", o.Capacity, 1, MaxTokens)
	c.between(at+".refill", o.Refill, 1, MaxTokens)
	c.duration(at+".period", o.Period, time.Millisecond, MaxPeriod)
	if p.Buckets[i].Calendar.Window != 0 && !o.Blocked && (o.Refill != 0 || o.Period != 0) {
		c.add(at, "no refill or period, since the bucket has a window")
	}
	if p.Buckets[i].Concurrent && !o.Blocked && (o.Refill != 0 || o.Period != 0) {
		c.add(at, "no refill or period, since the bucket is concurrent")
	}
	if p.Buckets[i].Sliding && !o.Blocked && o.Refill != 0 {
		c.add(at, "no refill, since the bucket is sliding")
	}
	if field, expected := o.misfit(p.Buckets[i].Blocked, p.Buckets[i].OneShot); expected != "" {
		c.add(at+field, "%s", expected)
	}
}

// misfit returns the field of an override that does not suit a bucket of this kind, and what
// was expected there. expected is empty if it suits.
func (o BucketOverride) misfit(blocked, oneShot bool) (field, expected string) {
	switch {
	case o.Blocked && (o.Capacity != 0 || o.Refill != 0 || o.Period != 0):
		return ".blocked", "no capacity, refill or period beside it"
	case blocked && !o.Blocked && (o.Capacity == 0 || o.Refill == 0 || o.Period == 0):
		return "", "capacity, refill and period, since the bucket itself is blocked"
	case oneShot && (o.Refill != 0 || o.Period != 0):
		return "", "no refill or period, since the bucket is one_shot"
	}
	return "", ""
}

// OverrideFits reports whether an override suits a bucket that is blocked, or has a fixed
// allowance instead of a refill. A runtime override can outlive the bucket it was made for.
func OverrideFits(o BucketOverride, blocked, fixed bool) bool {
	_, expected := o.misfit(blocked, fixed)
	return expected == ""
}
