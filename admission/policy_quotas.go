package admission

import (
	"fmt"
	"slices"
)

// maxBucketCategories bounds the tracks of a pool, which each grant looks at.
const maxBucketCategories = 64

// requiredLevel returns the level that the policy's fields need, and the first such field.
func (p Policy) requiredLevel() (FeatureLevel, string) {
	for i := range p.Pools {
		pool := &p.Pools[i]
		if pool.Fairness != (FairnessPolicy{}) {
			return Level2, "fairness"
		}
		if pool.Events != (EventsPolicy{}) {
			return Level2, "events"
		}
		if pool.Limits.Keys != 0 {
			return Level2, "limits.keys"
		}
		for _, b := range pool.Buckets {
			switch {
			case b.Meter != "":
				return Level2, "meter"
			case b.Categories != "":
				return Level2, "a bucket's categories"
			case b.Scope == ScopeKey || b.Key != "":
				return Level2, "scope KEY"
			case b.Calendar != Calendar{}:
				return Level2, "window"
			}
		}
		if field := pool.level2EnvoyField(); field != "" {
			return Level2, field
		}
	}
	return Level1, ""
}

// quotas checks meters, categories, keys, windows and fairness, and what they are combined with.
func (c *checker) quotas(at string, p *PoolPolicy) {
	for i := range p.Buckets {
		at, b := fmt.Sprintf("%s.buckets[%d]", at, i), &p.Buckets[i]
		c.selection(at, p, b)
		c.key(at, b)
		if b.Share != (TokenShare{}) {
			switch {
			case b.Scope == ScopeKey || b.Calendar.Window != 0:
				c.add(at+".share", "no share on a KEY bucket or one with a window")
			case b.Scope == ScopePool && p.Fairness.Protect:
				c.add(at+".share", "no share on a POOL bucket with fairness.protect: sidecars would grant past the reserve")
			}
		}
	}
	if n := len(slices.Collect(p.bucketCategories().All())); n > maxBucketCategories {
		c.add(at+".buckets", "at most %d different categories in all buckets, found %d", maxBucketCategories, n)
	}
	c.between(at+".limits.keys", p.Limits.Keys, 1, maxMemory)
	switch {
	case p.Fairness.Unit > UnitTime:
		c.add(at+".fairness.unit", "GRANT, COST or TIME")
	case p.Fairness.Unit == UnitTime && p.MaxActive == 0:
		c.add(at+".fairness.unit", "GRANT or COST, or a max_active for TIME to divide")
	}
}

// selection checks which requests a bucket charges, and by what.
func (c *checker) selection(at string, p *PoolPolicy, b *BucketPolicy) {
	if b.Meter != "" {
		c.name(at+".meter", b.Meter)
		if b.PerPermit {
			c.add(at+".meter", "no meter on a bucket that charges PERMIT")
		}
	}
	for category := range b.Categories.All() {
		if _, ok := p.Categories[category]; !ok {
			c.add(at+".categories", "categories of this pool, found %q", category)
		}
	}
	if b.OneShot && (b.Meter != "" || b.Categories != "" || b.Scope == ScopeKey) {
		c.add(at+".one_shot", "no one_shot with a meter, categories or scope KEY; use a window instead")
	}
}

func (c *checker) key(at string, b *BucketPolicy) {
	switch {
	case b.Scope == ScopeKey && b.Key == "":
		c.add(at+".key", "the name of a key with scope KEY, such as user")
	case b.Scope == ScopeKey:
		c.name(at+".key", b.Key)
	case b.Key != "":
		c.given(b.validScope()).add(at+".key", "no key unless scope is KEY")
	}
}

// window checks the numbers of a bucket that has a window or a time zone.
func (c *checker) window(at string, b *BucketPolicy) {
	switch w := b.Calendar.Window; {
	case w == 0:
		c.add(at+".time_zone", "no time_zone without a window")
	case w > WindowMonth:
		c.add(at+".window", "HOUR, DAY, WEEK or MONTH")
	case b.Refill != 0 || b.Period != 0 || b.OneShot || b.Blocked:
		c.add(at+".window", "no refill, period, one_shot or blocked on a bucket with a window")
	case b.Capacity < 1 || b.Capacity > MaxTokens:
		c.add(at+".capacity", "1 to %d", int64(MaxTokens))
	}
}

// envoyQuota checks a bucket that an Envoy rule names.
func (c *checker) envoyQuota(field string, r *EnvoyRule, b *BucketPolicy) {
	switch {
	case r.Overdraw && b.Scope != ScopeKey:
		c.given(b.validScope()).add(field, "a KEY bucket, since the rule has overdraw, found %q", b.Name)
	case b.Categories != "" && !b.Categories.Has(r.Category):
		c.add(field, "a bucket for the rule's category %q, found %q", r.Category, b.Name)
	}
}
