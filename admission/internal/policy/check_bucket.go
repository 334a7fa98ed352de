package policy

import (
	"fmt"
	"slices"
	"time"
)

// This file validates buckets, their settings for leased tokens, and fairness settings.

func (b *Bucket) validScope() bool {
	return b.Scope == ScopePool || b.Scope == ScopeTenant || b.Scope == ScopeKey
}

// validScopes reports whether the pool's buckets with these names all have a valid scope.
func (p *Pool) validScopes(names ...string) bool {
	return !slices.ContainsFunc(p.Buckets, func(b Bucket) bool { return !b.validScope() && slices.Contains(names, b.Name) })
}

func (c *checker) buckets(at string, p *Pool) {
	most := MaxBuckets
	if c.fewBuckets {
		most = legacyMaxBuckets
	}
	c.count(at+".buckets", len(p.Buckets), most)
	names := map[string]bool{}
	for i := range p.Buckets {
		b := &p.Buckets[i]
		at := fmt.Sprintf("%s.buckets[%d]", at, i)
		c.name(at+".name", b.Name)
		c.once(names, at+".name", b.Name)
		if slices.Contains([]string{"max_active", "leave_slots", "lane_max_active", "paused", "paused_group", "yield", "lock_key", "dedupe_key"}, b.Name) {
			c.add(at+".name", reservedNameMsg)
		}
		if !b.validScope() {
			c.add(at+".scope", "POOL or TENANT")
		}
		c.bucketNumbers(at, b)
		if b.Share != (TokenShare{}) && !b.Concurrent {
			c.tokenShare(at+".share", b)
		}
	}
}

func (c *checker) tokenShare(at string, b *Bucket) {
	t := &b.Share
	if b.Blocked || b.OneShot || b.PerPermit {
		c.add(at, "none: the bucket is blocked or one_shot, or charges PERMIT")
		return
	}
	sized := c.ifValid(inRange(b.Capacity, 1, MaxTokens))
	if t.Max < 1 || t.Max > b.Capacity {
		sized.add(at+".max", "1 to capacity, which is %d", b.Capacity)
	}
	c.duration(at+".ttl", t.TTL, MinTTL, maxShareTTL)
	c.duration(at+".idle_return", t.IdleReturn, minIdleReturn, maxShareTTL)
	if ttl := t.withDefaults().TTL; t.IdleReturn > ttl {
		c.ifValid(inRange(ttl, MinTTL, maxShareTTL) && inRange(t.IdleReturn, minIdleReturn, maxShareTTL)).
			add(at+".idle_return", "at most ttl, which is %s", FormatDuration(ttl))
	}
	switch {
	case t.OnLoss > OnLossSafe:
		c.add(at+".on_loss", "CLOSED, OPEN or SAFE")
	case t.OnLoss != OnLossSafe && t.Safe != 0:
		c.add(at+".safe", "none: on_loss is not SAFE")
	case t.OnLoss == OnLossSafe && (t.Safe < 1 || t.Safe > b.Capacity):
		sized.add(at+".safe", "1 to capacity, which is %d", b.Capacity)
	}
}

func (c *checker) bucketNumbers(at string, b *Bucket) {
	switch {
	case b.AdaptiveMin != 0 && !b.Concurrent:
		c.add(at+".adaptive", "concurrent: true beside it, since only a concurrency limit adapts")
		return
	case b.Concurrent:
		c.concurrent(at, b)
		return
	case b.Sliding:
		c.sliding(at, b)
		return
	case b.Calendar != Calendar{}:
		c.window(at, b)
		return
	case b.Blocked && (b.Capacity != 0 || b.Refill != 0 || b.Period != 0 || b.OneShot):
		c.add(at+".blocked", "no capacity, refill, period or one_shot beside it")
		return
	case b.Blocked:
		return
	case b.OneShot && (b.Refill != 0 || b.Period != 0):
		c.add(at+".one_shot", "no refill or period beside it")
	case b.Capacity == 0:
		c.add(at+".capacity", "1 to %d", int64(MaxTokens))
	}
	c.between(at+".capacity", b.Capacity, 1, MaxTokens)
	if b.OneShot {
		return
	}
	if b.Refill == 0 {
		c.add(at+".refill", "1 to %d", int64(MaxTokens))
	}
	if b.Period == 0 {
		c.add(at+".period", "a duration from 1ms to %s", FormatDuration(MaxPeriod))
	}
	c.between(at+".refill", b.Refill, 1, MaxTokens)
	c.duration(at+".period", b.Period, time.Millisecond, MaxPeriod)
}

// maxBucketCategories bounds the categories that a pool's buckets name. Each gets fair queues of its own (a track in
// package admission), and every grant visits those.
const maxBucketCategories, legacyMaxBucketCategories = 256, 64

// quotas checks meters, categories, keys, windows and fairness, and their combinations with other fields.
func (c *checker) quotas(at string, p *Pool) {
	for i := range p.Buckets {
		at, b := fmt.Sprintf("%s.buckets[%d]", at, i), &p.Buckets[i]
		c.selection(at, p, b)
		c.key(at, b)
		if b.AllTenants {
			c.allTenants(at+".all_tenants", b, p.Buckets[:i])
		}
		if b.Share != (TokenShare{}) {
			switch {
			case b.Concurrent:
				c.add(at+".share", "no share on a concurrent bucket: leased tokens serve only rate_only requests, which skip it")
			case b.Sliding:
				c.add(at+".share", "no share on a sliding bucket: leased tokens would count for the whole lease, and on_loss could exceed the limit")
			case b.Scope == ScopeKey || b.Calendar.Window != 0:
				c.add(at+".share", "no share on a KEY bucket or one with a window")
			case b.Scope == ScopePool && p.Fairness.Protect:
				c.add(at+".share", "no share on a POOL bucket with fairness.protect: sidecars would grant past the reserve")
			}
		}
	}
	most := maxBucketCategories
	if c.fewBuckets {
		most = legacyMaxBucketCategories
	}
	if n := len(slices.Collect(BucketCategories(p).All())); n > most {
		c.add(at+".buckets", "at most %d different categories in all buckets, found %d", most, n)
	}
	c.between(at+".limits.keys", p.Limits.Keys, 1, maxMemory)
	switch {
	case p.Fairness.Unit > UnitTime:
		c.add(at+".fairness.unit", "GRANT, COST or TIME")
	case p.Fairness.Unit == UnitTime && p.MaxActive == 0:
		c.add(at+".fairness.unit", "GRANT or COST, or a max_active for TIME to divide")
	}
}

// selection checks the fields that select which requests and costs a bucket charges.
func (c *checker) selection(at string, p *Pool, b *Bucket) {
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
	if b.OneShot && ((b.Meter != "" && c.plainOneShots) || b.Categories != "" || b.Scope == ScopeKey) {
		c.add(at+".one_shot", "no one_shot with a meter, categories or scope KEY; use a window instead")
	}
}

func (c *checker) key(at string, b *Bucket) {
	switch {
	case b.Scope == ScopeKey && b.Key == "":
		c.add(at+".key", "the name of a key with scope KEY, such as user")
	case b.Scope == ScopeKey:
		c.name(at+".key", b.Key)
	case b.Key != "":
		c.ifValid(b.validScope()).add(at+".key", "no key unless scope is KEY")
	}
}

// allTenants checks a bucket that has all_tenants, and compares it with the pool's earlier ones. keyCapacity refuses its
// overrides, and envoyQuota its rules.
func (c *checker) allTenants(at string, b *Bucket, earlier []Bucket) {
	// Work waits in the queue of one shared value. With two, a busy value would delay the other and waste its tokens.
	other := slices.IndexFunc(earlier, func(e Bucket) bool { return e.AllTenants && e.Scope == ScopeKey && e.Key != b.Key && e.overlaps(b) })
	// A value has one queue for all of its buckets, so work would wait behind a category whose bucket it does not use.
	sibling := slices.IndexFunc(earlier, func(e Bucket) bool {
		return e.AllTenants && e.Scope == ScopeKey && e.Key == b.Key && e.Categories != b.Categories
	})
	switch {
	case b.Scope != ScopeKey:
		c.ifValid(b.validScope()).add(at, "no all_tenants unless scope is KEY; for one bucket that all tenants share, use scope POOL")
	case b.Calendar.Window != 0:
		c.add(at, "no all_tenants on a bucket with a window; use sliding or refill instead")
	case b.AdaptiveMin != 0:
		c.add(at, "no all_tenants on an adaptive bucket; remove adaptive to give each value a fixed limit")
	case b.Concurrent && !b.PerPermit:
		c.add(at, "charge: PERMIT on a concurrent bucket with all_tenants, since large work would hold up every tenant")
	case other >= 0:
		c.add(at, "one key for all_tenants in each category, found %q here and %q in bucket %s; give the buckets separate categories, or remove all_tenants from one",
			b.Key, earlier[other].Key, earlier[other].Name)
	case sibling >= 0:
		c.add(at, "the same categories as bucket %s, which also has all_tenants and key %q; give both the same categories, or separate categories and keys",
			earlier[sibling].Name, b.Key)
	}
}

// overlaps reports whether both buckets apply to some category.
func (b *Bucket) overlaps(other *Bucket) bool {
	return b.Categories == "" || other.Categories == "" || slices.ContainsFunc(slices.Collect(b.Categories.All()), other.Categories.Has)
}

// concurrent checks the numbers of a concurrent bucket.
func (c *checker) concurrent(at string, b *Bucket) {
	if b.Refill != 0 || b.Period != 0 || b.Sliding || b.OneShot || b.Blocked || b.Calendar != (Calendar{}) {
		c.add(at+".concurrent", "no refill, period, sliding, window, time_zone, one_shot or blocked on a concurrent bucket, whose tokens return when their permit ends")
	} else if b.Capacity < 1 || b.Capacity > MaxTokens {
		c.add(at+".capacity", "1 to %d", int64(MaxTokens))
	} else if b.AdaptiveMin < 0 || b.AdaptiveMin > b.Capacity {
		c.add(at+".adaptive.min", "1 to capacity, which is %d", b.Capacity)
	}
}

// sliding checks the numbers of a sliding bucket.
func (c *checker) sliding(at string, b *Bucket) {
	if b.Refill != 0 || b.OneShot || b.Blocked || b.Calendar != (Calendar{}) {
		c.add(at+".sliding", "no refill, window, time_zone, one_shot or blocked on a sliding bucket, which allows capacity in any span of period")
		return
	}
	if b.Capacity < 1 || b.Capacity > MaxTokens {
		c.add(at+".capacity", "1 to %d", int64(MaxTokens))
	}
	if b.Period == 0 {
		c.add(at+".period", "a duration from 1ms to %s", FormatDuration(MaxPeriod))
	}
	c.duration(at+".period", b.Period, time.Millisecond, MaxPeriod)
}

// window checks the numbers of a bucket that has a window or a time zone.
func (c *checker) window(at string, b *Bucket) {
	switch w := b.Calendar.Window; {
	case w == 0:
		c.add(at+".time_zone", "no time_zone without a window")
	case w > WindowMinute:
		c.add(at+".window", "HOUR, DAY, WEEK or MONTH")
	case b.Refill != 0 || b.Period != 0 || b.OneShot || b.Blocked:
		c.add(at+".window", "no refill, period, one_shot or blocked on a bucket with a window")
	case b.Capacity < 1 || b.Capacity > MaxTokens:
		c.add(at+".capacity", "1 to %d", int64(MaxTokens))
	}
}

// envoyQuota checks a bucket that an Envoy rule names.
func (c *checker) envoyQuota(field string, r *EnvoyRule, b *Bucket) {
	switch {
	case b.Concurrent:
		c.add(field, "a bucket that is not concurrent, since Envoy does not report when a request ends, found %q", b.Name)
	case b.AllTenants:
		c.ifValid(b.Scope == ScopeKey).add(field, "a bucket without all_tenants, since a rule's keys already belong to no tenant, found %q", b.Name)
	case r.Overdraw && b.Scope != ScopeKey:
		c.ifValid(b.validScope()).add(field, "a KEY bucket, since the rule has overdraw, found %q", b.Name)
	case b.Categories != "" && !b.Categories.Has(r.Category):
		c.add(field, "a bucket for the rule's category %q, found %q", r.Category, b.Name)
	}
}
