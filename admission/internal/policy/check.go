package policy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/ident"
)

// The ranges that the API documents.
const (
	MaxTokens        = 1 << 53
	MaxSlots         = 1 << 31
	MinTTL           = time.Second
	MaxTTL           = 24 * time.Hour
	MaxPeriod        = 366 * 24 * time.Hour
	MaxPools         = 1000
	MaxBuckets       = 256
	legacyMaxBuckets = 32 // below feature level 3
	MaxLanes         = 16
	MaxCategories    = 1000
	// MaxWorkerCategories is lower, because each of them has fair queues of its own.
	MaxWorkerCategories = 64
	MaxOverrides        = 10_000
	MaxPlans            = 100
	MaxTenantRows       = 1000 // per PutTenants
	MaxWeight           = 1_000_000
	MaxAttempts         = 1000
	MaxItems            = 1000
	maxMinShare         = 99 // percent
	maxLinger           = time.Hour
	maxShareTTL         = time.Hour
	minIdleReturn       = 100 * time.Millisecond
	MaxUsageKeys        = 4 // in usage.by
	MaxCadences         = 100
	MinEvery            = time.Second
	maxRetryBase        = 24 * time.Hour
	maxRetryMax         = 30 * 24 * time.Hour
	maxMemory           = 1_000_000_000 // upper bound of every field of Limits
	maxEventCount       = 1_000_000
	reservedNameMsg     = "another name: max_active, leave_slots, lane_max_active, paused, yield, lock_key and dedupe_key name limits of their own"
)

// checker collects the violations of a policy.
type checker struct {
	// extendedIDs allows tenant IDs that only ident.Valid accepts.
	extendedIDs bool
	// ordinaryNames allows those that only ident.Tenant accepts.
	ordinaryNames bool
	// causesOnly omits violations that only follow from another invalid field. Check leaves it off, because logged
	// results must replay the same.
	causesOnly bool
	// fewBuckets applies the limits of feature levels 1 and 2.
	fewBuckets bool
	// plainOneShots refuses a meter on a one_shot bucket, as feature levels below 6 do.
	plainOneShots bool
	// uniformKeys refuses overrides of KEY buckets, as feature levels below 6 do.
	uniformKeys bool
	// strictReserves refuses a min_share beside leave_tokens, as feature levels below 11 do.
	strictReserves bool
	found          []Violation
}

// Validate returns every rule that the policy breaks, each with the path of the field and what was expected there. It
// omits violations that only follow from another invalid field.
func (p Policy) Validate() []Violation {
	found := (&checker{ordinaryNames: true, causesOnly: true}).policy(p)
	for i := range found {
		found[i].Message = Reworded(found[i].Message)
	}
	return found
}

// Check is Validate for applying a log entry. The flags say which rules of later feature levels apply. It returns the
// original wording of messages, which must not change; see Reworded.
func Check(p Policy, extendedIDs, manyBuckets, meteredOneShots, keyCapacities, shareReserves, ordinaryNames bool) []Violation {
	c := checker{
		extendedIDs: extendedIDs, ordinaryNames: ordinaryNames,
		fewBuckets: !manyBuckets, plainOneShots: !meteredOneShots, uniformKeys: !keyCapacities, strictReserves: !shareReserves,
	}
	return c.policy(p)
}

// CheckOverride checks one tenant's settings against a pool, with the same wording as Check. Its field paths are
// relative to the tenant. It adds the tenant's ID to seen, and reports a violation if it was there already.
func CheckOverride(p *Pool, t *Tenant, seen map[string]bool, extendedIDs, keyCapacities, ordinaryNames bool) []Violation {
	c := checker{extendedIDs: extendedIDs, ordinaryNames: ordinaryNames, uniformKeys: !keyCapacities}
	c.tenantOverride("", p, t, seen)
	return c.found
}

func (c *checker) policy(p Policy) []Violation {
	c.count("pools", len(p.Pools), MaxPools)
	names := map[string]bool{}
	for i := range p.Pools {
		at := fmt.Sprintf("pools[%d]", i)
		c.name(at+".name", p.Pools[i].Name)
		c.once(names, at+".name", p.Pools[i].Name)
		c.pool(at, &p.Pools[i])
	}
	c.envoyDomains(p, names)
	return c.found
}

func (c *checker) add(field, format string, args ...any) {
	c.found = append(c.found, Violation{Field: field, Message: "expected " + fmt.Sprintf(format, args...)})
}

// ifValid returns the checker to use for a rule that depends on other fields. If those are not valid and causesOnly is
// set, it returns a checker whose violations are discarded.
func (c *checker) ifValid(valid bool) *checker {
	if c.causesOnly && !valid {
		return new(checker) // discarded
	}
	return c
}

func inRange[N ~int64](n, least, most N) bool { return least <= n && n <= most }

func (c *checker) count(field string, n, most int) {
	if n > most {
		c.add(field, "at most %d, found %d", most, n)
	}
}

func (c *checker) once(seen map[string]bool, field, name string) {
	if seen[name] && name != "" {
		c.add(field, "each name once, found %q again", name)
	}
	seen[name] = true
}

func (c *checker) name(field, name string) {
	if !ident.ValidName(name) {
		c.add(field, "1 to %d of A-Z a-z 0-9 . _ -", ident.MaxName)
	}
}

// between checks a number's range. 0 means absent, and always passes.
func (c *checker) between(field string, n, least, most int64) {
	if n != 0 && (n < least || n > most) {
		c.add(field, "%d to %d", least, most)
	}
}

func (c *checker) duration(field string, d, least, most time.Duration) {
	if d != 0 && (d < least || d > most) {
		c.add(field, "a duration from %s to %s", FormatDuration(least), FormatDuration(most))
	}
}

// FormatDuration prints a duration without trailing zero minutes or seconds, such as 1h for 1h0m0s.
func FormatDuration(d time.Duration) string {
	if days := d / (24 * time.Hour); days > 1 && d%(24*time.Hour) == 0 {
		return fmt.Sprintf("%dh", days*24)
	}
	s := d.String()
	for _, zero := range []string{"m0s", "h0m"} {
		if len(s) > len(zero) && s[len(s)-len(zero):] == zero {
			s = s[:len(s)-2]
		}
	}
	return s
}

func (c *checker) pool(at string, p *Pool) {
	c.between(at+".max_active", p.MaxActive, 1, MaxSlots)
	c.duration(at+".permit_ttl", p.PermitTTL, MinTTL, MaxTTL)
	c.duration(at+".max_hold", p.MaxHold, MinTTL, MaxPeriod)
	c.duration(at+".max_pause", p.MaxPause, time.Second, 24*time.Hour)
	c.between(at+".lock_max_active", p.LockMaxActive, 1, MaxSlots)
	c.duration(at+".done_retention", p.DoneRetention, time.Second, MaxPeriod)
	c.duration(at+".dead_retention", p.DeadRetention, time.Minute, MaxPeriod)
	c.between(at+".events.max_count", p.Events.MaxCount, 1, maxEventCount)
	c.duration(at+".events.max_age", p.Events.MaxAge, time.Minute, MaxPeriod)
	c.buckets(at, p)
	c.lanes(at, p)
	c.categories(at, p)
	c.tenants(at, p)
	c.cadences(at, p)
	c.retry(at+".retry", &p.Retry, defaultRetryBase)
	c.limits(at+".limits", &p.Limits)
	c.envoy(at+".envoy", p)
	c.quotas(at, p)
	c.records(at, p)
}

func (c *checker) lanes(at string, p *Pool) {
	c.count(at+".lanes", len(p.Lanes), MaxLanes)
	names := map[string]bool{}
	for i := range p.Lanes {
		l := &p.Lanes[i]
		at := fmt.Sprintf("%s.lanes[%d]", at, i)
		c.name(at+".name", l.Name)
		c.once(names, at+".name", l.Name)
		c.between(at+".tenant_cycle_limit", l.TenantCycleLimit, 1, MaxItems)
		c.batch(at+".batch", &l.Batch)
		c.retry(at+".retry", &l.Retry, cmp.Or(p.Retry.Base, defaultRetryBase))
		switch {
		case l.LeaveSlots < 0:
			c.add(at+".leave_slots", "0 or more")
		case l.LeaveSlots > 0 && p.MaxActive == 0:
			c.add(at+".leave_slots", "a max_active of the pool to leave slots of")
		case l.LeaveSlots > 0 && l.LeaveSlots >= p.MaxActive:
			c.ifValid(p.MaxActive > 0).add(at+".leave_slots", "0 to max_active - 1, which is %d", p.MaxActive-1)
		}
		for _, name := range collection.SortedKeys(l.LeaveTokens) {
			c.leaveTokens(at+".leave_tokens["+name+"]", p, name, l.LeaveTokens[name])
		}
		if l.Yield != nil {
			c.yield(at+".yield", i, l.Yield)
		}
		if l.MinShare != 0 {
			c.minShare(at+".min_share", p, i)
		}
	}
}

// minShare checks the share of the lane at a rank.
func (c *checker) minShare(at string, p *Pool, rank int) {
	above, l, taken := p.Lanes[:rank], &p.Lanes[rank], int64(0)
	for i := range above {
		if inRange(above[i].MinShare, 1, maxMinShare) {
			taken += above[i].MinShare
		}
	}
	protected := slices.IndexFunc(p.Buckets, func(b Bucket) bool { return p.Fairness.Protect && b.Scope == ScopePool && b.Refill > 0 })
	switch {
	case len(above) == 0:
		c.add(at, "no min_share on the highest lane, which already goes first")
	case !inRange(l.MinShare, 1, maxMinShare):
		c.add(at, "a percentage from 1 to %d", maxMinShare)
	case taken+l.MinShare > maxMinShare:
		c.add(at, "shares that total at most %d, so that the highest lane gets some, found %d", maxMinShare, taken+l.MinShare)
	case c.strictReserves && slices.ContainsFunc(p.Lanes[:rank+1], Lane.leavesTokens):
		c.add(at, "no leave_tokens on this lane or a higher one before feature level 11; finish the upgrade (see `admitctl cluster status`)")
	case protected >= 0:
		c.add(at, "no fairness.protect with a POOL bucket that refills, found bucket %q; remove min_share or protect", p.Buckets[protected].Name)
	}
}

func (l Lane) leavesTokens() bool {
	return slices.ContainsFunc(collection.SortedKeys(l.LeaveTokens), func(name string) bool { return l.LeaveTokens[name] > 0 })
}

func (c *checker) yield(at string, rank int, y *Yield) {
	switch {
	case rank == 0:
		c.add(at, "none: there is no lane above this one")
		return
	case y.Above == Absent && y.AboveAge == 0:
		c.add(at, "above or above_age")
	}
	if y.Above < Absent || y.Above > maxMemory {
		c.add(at+".above", "0 to %d", maxMemory)
	} else if y.Resume < Absent || y.Resume > y.Above {
		c.add(at+".resume", "0 to above")
	}
	c.duration(at+".above_age", y.AboveAge, time.Millisecond, MaxPeriod)
	if y.AboveAge >= 0 && (y.ResumeAge < 0 || y.ResumeAge > y.AboveAge) {
		c.ifValid(y.AboveAge == 0 || inRange(y.AboveAge, time.Millisecond, MaxPeriod)).add(at+".resume_age", "a duration of at most above_age")
	}
}

func (c *checker) batch(at string, b *Batch) {
	if b.Size == 0 && *b != (Batch{}) {
		c.add(at+".size", "2 to %d", int64(MaxItems))
	}
	c.between(at+".size", b.Size, 2, MaxItems)
	c.duration(at+".linger", b.Linger, time.Nanosecond, maxLinger)
}

func (c *checker) leaveTokens(at string, p *Pool, name string, n int64) {
	i := slices.IndexFunc(p.Buckets, func(b Bucket) bool { return b.Name == name && b.Scope == ScopePool })
	switch {
	case i < 0:
		c.ifValid(p.validScopes(name)).add(at, "the name of a POOL bucket of this pool")
	case p.Buckets[i].Blocked:
		c.add(at, "a bucket that is not blocked")
	case p.Buckets[i].AdaptiveMin != 0:
		c.add(at, "a bucket that is not adaptive, since a limit grows only while all of it is in use")
	case n < 0 || n >= p.Buckets[i].Capacity:
		c.ifValid(p.Buckets[i].Capacity > 0).add(at, "0 to capacity - 1, which is %d", p.Buckets[i].Capacity-1)
	}
}

func (c *checker) categories(at string, p *Pool) {
	c.count(at+".categories", len(p.Categories), MaxCategories)
	for _, category := range collection.SortedKeys(p.Categories) {
		field := at + ".categories[" + category + "]"
		if !ident.ValidBasic(category) {
			c.add(field, "a category of 1 to %d of A-Z a-z 0-9 . _ : / -", ident.MaxLength)
		}
		c.laneName(field, p, p.Categories[category])
	}
	c.count(at+".worker_categories", len(slices.Collect(p.WorkerCategories.All())), MaxWorkerCategories)
	for category := range p.WorkerCategories.All() {
		if _, ok := p.Categories[category]; !ok {
			c.add(at+".worker_categories", "categories of this pool, found %q", category)
		}
	}
}

func (c *checker) laneName(field string, p *Pool, name string) {
	known := slices.ContainsFunc(p.Lanes, func(l Lane) bool { return l.Name == name })
	if !known && !(len(p.Lanes) == 0 && name == defaultLane) {
		c.add(field, "the name of a lane of this pool, found %q", name)
	}
}

// retry checks retry settings. base applies if they have none.
func (c *checker) retry(at string, r *Retry, base time.Duration) {
	c.between(at+".max_attempts", int64(r.MaxAttempts), 1, MaxAttempts)
	c.duration(at+".base", r.Base, time.Millisecond, maxRetryBase)
	c.duration(at+".max", r.Max, time.Millisecond, maxRetryMax)
	if base = cmp.Or(r.Base, base); r.Max != 0 && r.Max < base {
		c.ifValid(base <= maxRetryBase && r.Max >= time.Millisecond).add(at+".max", "at least base, which is %s", FormatDuration(base))
	}
}

func (c *checker) cadences(at string, p *Pool) {
	c.count(at+".cadences", len(p.Cadences), MaxCadences)
	names := map[string]bool{}
	for i := range p.Cadences {
		cad := &p.Cadences[i]
		at := fmt.Sprintf("%s.cadences[%d]", at, i)
		c.name(at+".name", cad.Name)
		c.once(names, at+".name", cad.Name)
		if cad.Base == 0 {
			c.add(at+".base", "a duration from %s to %s", FormatDuration(MinEvery), FormatDuration(MaxPeriod))
		}
		c.duration(at+".base", cad.Base, MinEvery, MaxPeriod)
		c.between(at+".factor", cad.Factor, 1, 1000)
		c.duration(at+".max", cad.Max, MinEvery, MaxPeriod)
		if d := cad.withDefaults(); d.Max < d.Base {
			c.ifValid(d.Base <= MaxPeriod && d.Max >= MinEvery).add(at+".max", "at least base, which is %s", FormatDuration(d.Base))
		}
	}
}

func (c *checker) limits(at string, l *Limits) {
	c.between(at+".entries", l.Entries, 1, maxMemory)
	c.between(at+".entries_per_tenant", l.EntriesPerTenant, 1, maxMemory)
	c.between(at+".tenants", l.Tenants, 1, maxMemory)
	c.between(at+".new_tenants_per_second", l.NewTenantsPerSecond, 1, maxMemory)
	c.between(at+".tenant_rows", l.TenantRows, 1, maxMemory)
	c.between(at+".request_ids", l.RequestIDs, 1, maxMemory)
	c.between(at+".ended_permits", l.EndedPermits, 1, maxMemory)
	c.between(at+".waiting", l.Waiting, 1, maxMemory)
	c.between(at+".waiting_per_tenant", l.WaitingPerTenant, 1, maxMemory)
	c.between(at+".dedupe_keys", l.DedupeKeys, 1, maxMemory)
	c.between(at+".paused_groups", l.PausedGroups, 1, maxMemory)
	c.between(at+".shares", l.Shares, 1, maxMemory)
}
