package history

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
)

// Policy draws a valid policy.
func (g *Generator) Policy(t *rapid.T) admission.Policy {
	return rapid.Custom(func(t *rapid.T) admission.Policy {
		g.t = t
		return g.validPolicy()
	}).Draw(t, "policy")
}

func (g *Generator) validPolicy() admission.Policy {
	for {
		p := admission.Policy{Pools: []admission.PoolPolicy{g.poolPolicy(Pools[0])}}
		if !g.Uses(Contention) && g.oneIn(3, "two pools") {
			p.Pools = append(p.Pools, g.poolPolicy(Pools[1]))
		}
		if g.oneIn(40, "without the first pool") {
			p.Pools = p.Pools[1:]
		}
		if len(p.Validate()) == 0 {
			return p
		}
	}
}

// applyPolicy draws a new policy, the same one, or the same one with one part of a pool drawn again.
func (g *Generator) applyPolicy() admission.ApplyPolicy {
	p, revision, _ := g.s.Policy()
	switch {
	case len(p.Pools) == 0 || g.oneIn(3, "new policy"):
		p = g.validPolicy()
	case !g.oneIn(8, "same policy"):
		changed := admission.Policy{Pools: slices.Clone(p.Pools)}
		change := pick(g, "change", g.setBuckets, g.setLanes, g.reorderLanes, g.setTenants, g.setLimits, g.setSlots, g.setCadences, g.moveCategory)
		if g.Uses(Plans) && g.oneIn(3, "edits plans") {
			change = g.setPlans
		}
		if g.sometimes(Keys, 4, "edits a KEY bucket") {
			change = g.editKeyBucket
		}
		change(&changed.Pools[g.number("pool", 0, int64(len(p.Pools)-1))])
		p = changed
		if !g.Uses(InvalidPolicies) && len(p.Validate()) > 0 {
			p = g.validPolicy()
		}
	}
	return admission.ApplyPolicy{
		Policy: p, Drain: g.oneIn(2, "drain"), Force: !g.oneIn(3, "unforced"),
		ExpectedRevision: pick(g, "expected_revision", admission.AnyRevision, admission.AnyRevision, admission.AnyRevision, revision, revision, revision-1),
	}
}

// remap draws a policy edit that changes the lane or the buckets of queued work, and changes nothing else.
func (g *Generator) remap() admission.ApplyPolicy {
	p, _, _ := g.s.Policy()
	changed := admission.Policy{Pools: slices.Clone(p.Pools)}
	if len(p.Pools) > 0 {
		g.moveCategory(&changed.Pools[0])
	}
	if len(changed.Validate()) > 0 {
		changed = p
	}
	return admission.ApplyPolicy{Policy: changed, ExpectedRevision: admission.AnyRevision}
}

// moveCategory gives a category another lane, or a bucket or the workers other categories.
func (g *Generator) moveCategory(p *admission.PoolPolicy) {
	if g.sometimes(Kinds, 3, "other worker categories") {
		g.setWorkerCategories(p)
		return
	}
	category := pick(g, "category", categories...)
	if len(p.Buckets) > 0 && g.sometimes(BucketCategories, 2, "of a bucket") {
		p.Buckets = slices.Clone(p.Buckets)
		p.Buckets[g.number("bucket", 0, int64(len(p.Buckets)-1))].Categories = admission.NewNames(pick(g, "categories", []string{category}, nil))
		return
	}
	p.Categories = setKey(maps.Clone(p.Categories), category, pick(g, "lane", laneNames(p)...))
}

func (g *Generator) poolPolicy(name string) admission.PoolPolicy {
	p := admission.PoolPolicy{
		Name:          name,
		PermitTTL:     pick(g, "permit_ttl", 0, 0, 5*time.Second, time.Second),
		MaxPause:      pick(g, "max_pause", 0, 2*time.Second, time.Minute),
		DeadRetention: pick(g, "dead_retention", 0, time.Minute, 5*time.Minute),
		DoneRetention: pick(g, "done_retention", 0, time.Second, 3*time.Second, time.Minute),
		LockMaxActive: pick[int64](g, "lock_max_active", 0, 0, 2),
		Shadow:        !g.Uses(Contention) && g.oneIn(14, "shadow"),
		Retry: admission.RetryPolicy{
			MaxAttempts: int32(g.number("max_attempts", 0, 3)),
			Base:        pick(g, "base", 0, time.Millisecond, 700*time.Millisecond, 3*time.Second),
			Max:         pick(g, "max", 0, 5*time.Second),
		},
	}
	p.StopAtDeadLetter = g.sometimes(EntryKeys, 2, "stop_at_dead_letter")
	if g.Uses(Events) && !g.oneIn(3, "no events") {
		p.Events = admission.EventsPolicy{Enabled: true, MaxCount: rarely[int64](g, 4, "max_count", 20), MaxAge: pick(g, "max_age", 0, time.Minute)}
	}
	if g.Uses(Units) {
		p.Fairness.Unit = pick(g, "unit", admission.UnitCost, admission.UnitTime, admission.UnitCost, admission.UnitGrant)
	}
	p.MaxHold = g.maxHold()
	p.Fairness.Protect = g.Uses(Protect) && !g.oneIn(6, "unprotected")
	g.setSlots(&p)
	g.setBuckets(&p)
	g.setLanes(&p)
	g.setTenants(&p)
	g.setLimits(&p)
	g.setCadences(&p)
	if g.Uses(ManyBuckets) {
		g.addSpareBuckets(&p)
	}
	return p
}

// addSpareBuckets inserts many buckets of an extra category at the front, so that the real buckets get high indexes.
func (g *Generator) addSpareBuckets(p *admission.PoolPolicy) {
	const category = "spare"
	p.Categories = setKey(p.Categories, category, laneNames(p)[0])
	for i := range pick(g, "spare buckets", 31, 63) {
		p.Buckets = slices.Insert(p.Buckets, 0, admission.BucketPolicy{
			Name: category + strconv.Itoa(i), Scope: admission.ScopePool, Capacity: 5, Refill: 1, Period: time.Second,
			Categories: admission.NewNames([]string{category}),
		})
	}
}

func (g *Generator) setSlots(p *admission.PoolPolicy) {
	most := int64(4)
	if g.Uses(LargePools) {
		most = 6
	}
	p.MaxActive = pick(g, "max_active", 0, 0, 1, 1, 2, 3, 4, most)
	if p.Fairness.Unit == admission.UnitTime {
		p.MaxActive = cmp.Or(p.MaxActive, 3)
	}
	if p.Fairness.Protect && p.MaxActive > 0 && g.oneIn(2, "more slots") {
		p.MaxActive = g.number("max_active", 4, 5)
	}
}

func (g *Generator) setBuckets(p *admission.PoolPolicy) {
	p.Buckets = nil
	shared := !g.oneIn(3, "no token shares")
	for i, name := range buckets {
		// A name mostly keeps its scope, so that buckets survive a change of policy.
		scopes := []admission.Scope{admission.ScopePool, admission.ScopeTenant}
		switch {
		case i == 0 && g.Uses(Protect|BucketCategories):
			p.Buckets = append(p.Buckets, g.bucket(p, name, admission.ScopePool, shared))
		case g.oneIn(2+i/2*2, "bucket") || (i == 1 && g.sometimes(Allowances, 2, "tenant bucket")):
			p.Buckets = append(p.Buckets, g.bucket(p, name, scopes[(i+rarely(g, 4, "other scope", 1))%2], shared))
		}
	}
	if g.Uses(Keys) {
		for _, name := range keyBuckets[:pick(g, "key buckets", 1, 1, 2, 0)] {
			p.Buckets = append(p.Buckets, g.bucket(p, name, admission.ScopeKey, false))
		}
	}
}

func (g *Generator) bucket(p *admission.PoolPolicy, name string, scope admission.Scope, shared bool) admission.BucketPolicy {
	b := admission.BucketPolicy{
		Name: name, Scope: scope, PerPermit: g.oneIn(3, "per_permit"),
		Capacity: pick[int64](g, "capacity", 3, 2, 1, 2, 3, 4, 5, 6, 7, 8, 10), Refill: pick[int64](g, "refill", 1, 1, 1, 2, 3, 4, 7),
		Period: pick(g, "period", time.Second, time.Second, 7*time.Second, 7*time.Second, 100*time.Millisecond, time.Second/3, time.Minute),
	}
	if g.Uses(Contention) {
		b.Capacity, b.Period = b.Capacity+2, max(b.Period, time.Second)
	}
	switch {
	case scope == admission.ScopeKey:
		b.Key, b.Capacity, b.Refill = pick(g, "key", "user", "user", "user", "ip"), pick[int64](g, "capacity", 1, 1, 2, 3, 3, 5), 1
		b.Period = max(b.Period, pick(g, "least period", 7*time.Second, time.Minute, 0))
	case g.oneIn(15, "blocked"):
		b.Capacity, b.Refill, b.Period, b.Blocked = 0, 0, 0, true
	case g.oneIn(10, "one_shot") || g.sometimes(Allowances, 6, "one_shot"):
		b.Refill, b.Period, b.OneShot = 0, 0, true
		if g.Uses(Meters) && !b.PerPermit {
			b.Meter = pick(g, "meter", "", "in", "out")
		}
		return b
	}
	if !b.Blocked && g.sometimes(Windows, 2, "calendar") {
		b.Refill, b.Period, b.Calendar.Window = 0, 0, pick(g, "window", admission.WindowHour, admission.WindowDay)
		if g.oneIn(3, "minute") {
			b.Calendar.Window = admission.WindowMinute
		}
		if b.Calendar.Window == admission.WindowDay && g.sometimes(ClockJumps, 2, "time zone") {
			b.Calendar = tokyoDay
		}
	}
	if !b.Blocked && g.sometimes(Concurrent, 2, "concurrent") {
		b.Refill, b.Period, b.Calendar, b.Concurrent = 0, 0, admission.Calendar{}, true
		if g.Uses(Adaptive) {
			b.AdaptiveMin = min(pick[int64](g, "adaptive min", 1, 1, 2, 0), b.Capacity)
		}
	}
	if b.Refill > 0 && g.sometimes(Sliding, 2, "sliding") {
		b.Refill, b.Sliding = 0, true
	}
	if protected := p.Fairness.Protect && scope == admission.ScopePool; shared && b.Refill > 0 && !protected && !g.oneIn(10, "no token share") {
		b.PerPermit, b.Share = false, g.tokenShare(b.Capacity)
	}
	if g.Uses(Meters) && !b.PerPermit {
		b.Meter = pick(g, "meter", "in", "out", "in", "")
	}
	if g.Uses(BucketCategories) {
		b.Categories = admission.NewNames(pick(g, "categories", categories[:1], nil, categories[1:2], categories[:2]))
	}
	if scope == admission.ScopeKey {
		g.shareKey(p, &b)
	}
	return b
}

func (g *Generator) tokenShare(capacity int64) admission.TokenShare {
	share := admission.TokenShare{
		Max:        pick(g, "share max", capacity, g.number("share max", 1, capacity)),
		TTL:        pick(g, "share ttl", 0, time.Second, time.Minute),
		IdleReturn: pick(g, "idle_return", 0, time.Second, 100*time.Millisecond),
		OnLoss:     pick(g, "on_loss", 0, admission.OnLossClosed, admission.OnLossOpen, admission.OnLossSafe),
	}
	if share.OnLoss == admission.OnLossSafe {
		share.Safe = g.number("safe", 1, capacity)
	}
	return share
}

func (g *Generator) setLanes(p *admission.PoolPolicy) {
	p.Lanes, p.Categories = nil, map[string]string{}
	count := pick(g, "lane count", 1, 2, 3, 0, 2, 3)
	if g.Uses(Contention) {
		count = min(count, pick(g, "lane count", 1, 2))
	}
	for _, name := range rapid.Permutation(lanes).Draw(g.t, "lanes")[:count] {
		p.Lanes = append(p.Lanes, g.lanePolicy(p, name))
	}
	for _, category := range categories {
		named := slices.ContainsFunc(p.Buckets, func(b admission.BucketPolicy) bool { return b.Categories.Has(category) })
		if named || g.Uses(Contention) || !g.oneIn(8, "unmapped") {
			p.Categories[category] = pick(g, "lane", laneNames(p)...)
		}
	}
	g.setWorkerCategories(p)
}

func (g *Generator) setWorkerCategories(p *admission.PoolPolicy) {
	if !g.Uses(Kinds) {
		return
	}
	p.WorkerCategories = admission.NewNames(slices.DeleteFunc(slices.Clone(categories), func(category string) bool {
		return p.Categories[category] == "" || g.oneIn(4, "no worker category")
	}))
}

func laneNames(p *admission.PoolPolicy) (names []string) {
	if len(p.Lanes) == 0 {
		return []string{"default"}
	}
	for _, l := range p.Lanes {
		names = append(names, l.Name)
	}
	return names
}

// lanePolicy draws the lane below those that p already has.
func (g *Generator) lanePolicy(p *admission.PoolPolicy, name string) admission.LanePolicy {
	l := admission.LanePolicy{Name: name, TenantCycleLimit: rarely[int64](g, 2, "tenant_cycle_limit", 1, 1, 2)}
	if g.oneIn(3, "batches") {
		l.Batch = admission.BatchPolicy{
			Size: g.number("batch size", 2, 3), Only: !g.Uses(Contention) && g.oneIn(3, "only batches"),
			Linger: rarely(g, 2, "linger", 400*time.Millisecond, time.Second, 3*time.Second, 10*time.Second),
			Shared: g.Uses(SharedCalls) && g.oneIn(2, "shared calls"),
		}
	}
	if p.MaxActive > 1 && g.oneIn(3, "leaves slots") {
		l.LeaveSlots = pick(g, "leave_slots", 1, min(2, p.MaxActive-1), p.MaxActive-1)
	}
	for _, b := range p.Buckets {
		if b.Scope == admission.ScopePool && !b.Blocked && b.AdaptiveMin == 0 && g.oneIn(4, "leaves tokens") {
			l.LeaveTokens = setKey(l.LeaveTokens, b.Name, g.number("leave_tokens", 0, b.Capacity-1))
		}
	}
	if len(p.Lanes) > 0 && g.oneIn(3, "yields") {
		y := &admission.YieldPolicy{Above: pick[int64](g, "above", 0, 1, 3, admission.Absent, admission.Absent)}
		y.Resume = g.number("resume", admission.Absent, max(y.Above, 0))
		if y.Above == admission.Absent || g.oneIn(3, "by age") {
			y.AboveAge = pick(g, "above_age", time.Second, 100*time.Millisecond, 4*time.Second, 5*time.Second)
			y.ResumeAge = pick(g, "resume_age", 0, y.AboveAge/2, y.AboveAge)
		}
		l.Yield = y
	}
	leavesTokens := func(l admission.LanePolicy) bool { return l.LeaveTokens != nil }
	mayShare := g.Uses(SharedReserves) || (!leavesTokens(l) && !slices.ContainsFunc(p.Lanes, leavesTokens))
	if len(p.Lanes) > 0 && mayShare && g.sometimes(MinShares, 2, "has a min_share") {
		l.MinShare = pick[int64](g, "min_share", 49, 30, 10)
	}
	l.AccountThrottling = g.oneIn(2, "account_throttling")
	if g.oneIn(3, "own retry") {
		l.Retry = admission.RetryPolicy{
			MaxAttempts: int32(g.number("max_attempts", 0, 3)), Base: pick(g, "base", 0, 50*time.Millisecond, 4*time.Second), Max: pick(g, "max", 0, 8*time.Second),
		}
	}
	return l
}

// setKey sets a key of a map that may be nil.
func setKey[V any](m map[string]V, key string, v V) map[string]V {
	if m == nil {
		m = map[string]V{}
	}
	m[key] = v
	return m
}

func (g *Generator) reorderLanes(p *admission.PoolPolicy) {
	if len(p.Lanes) > 0 {
		p.Lanes = rapid.Permutation(p.Lanes).Draw(g.t, "lanes")
		p.Lanes[0].Yield, p.Lanes[0].MinShare = nil, 0
	}
}

func (g *Generator) setTenants(p *admission.PoolPolicy) {
	p.Defaults, p.Overrides = admission.TenantPolicy{}, nil
	p.Defaults = g.tenantPolicy(p, "")
	g.setPlans(p)
	for _, id := range Tenants {
		if g.oneIn(3, "override") {
			p.Overrides = append(p.Overrides, g.tenantPolicy(p, id))
		}
	}
	p.RefuseUnknown = !g.Uses(Contention) && g.oneIn(6, "refuse_unknown")
}

func (g *Generator) setPlans(p *admission.PoolPolicy) {
	p.Plans, p.DefaultPlan = nil, ""
	if !g.Uses(Plans) || g.oneIn(3, "no plans") {
		return
	}
	all := map[string]admission.TenantPolicy{}
	for _, name := range plans[:pick(g, "plans", 3, 3, 2)] {
		plan := g.tenantPolicy(p, name)
		for _, b := range p.Buckets {
			if own, ok := plan.Buckets[b.Name]; ok && b.Sliding {
				own.Period = 0
				plan.Buckets[b.Name] = own
			}
		}
		plan.ID = ""
		all[name] = plan
	}
	p.Plans, p.DefaultPlan = all, pick(g, "default plan", plans[0], plans[1], "")
}

// tenantPolicy draws an override or a plan, or the defaults if id is empty. It is occasionally invalid.
func (g *Generator) tenantPolicy(p *admission.PoolPolicy, id string) admission.TenantPolicy {
	t := admission.TenantPolicy{
		ID: id, Weight: pick[int64](g, "weight", 0, 1, 2, 3, 7), MaxActive: pick[int64](g, "tenant max_active", 0, 0, 0, 1, 1, 2, 2, 3, 4),
	}
	if id != "" && len(p.Plans) > 0 && !g.oneIn(3, "no plan") {
		t.Plan = pick(g, "plan", plans...)
		if g.oneIn(2, "only a plan") {
			return admission.TenantPolicy{ID: id, Plan: t.Plan}
		}
	}
	if g.oneIn(2, "prefers") {
		t.PreferredActive = new(pick[int64](g, "preferred_active", 1, 2, 0, 3, 4))
		if most := cmp.Or(t.MaxActive, p.Defaults.MaxActive); most > 0 && !g.oneIn(10, "above max_active") {
			*t.PreferredActive = min(*t.PreferredActive, most)
		}
	}
	if len(p.Lanes) > 0 && g.oneIn(3, "own lane") {
		t.Lane = pick(g, "lane", p.Lanes...).Name
	}
	if len(p.Lanes) > 0 && g.oneIn(3, "lane cap") {
		t.LaneMaxActive = map[string]int64{pick(g, "capped lane", p.Lanes...).Name: pick[int64](g, "lane_max_active", 1, 1, 2)}
	}
	for _, b := range p.Buckets {
		if id != "" && b.Scope == admission.ScopeTenant && g.oneIn(2, "own bucket") {
			t.Buckets = setKey(t.Buckets, b.Name, g.bucketOverride(b))
		}
		if id != "" && b.Scope == admission.ScopeKey {
			g.addKeyCapacities(&t, b)
		}
	}
	return t
}

// addKeyCapacities draws capacity overrides in a KEY bucket: one for all keys of the tenant or plan, and for a tenant
// also one for a single key.
func (g *Generator) addKeyCapacities(t *admission.TenantPolicy, b admission.BucketPolicy) {
	if b.Refill > 0 || b.AdaptiveMin > 0 || b.AllTenants {
		return
	}
	names := []string{b.Name}
	if !slices.Contains(plans, t.ID) {
		names = append(names, b.Name+"/"+g.keyValue())
	}
	for _, name := range names {
		if g.oneIn(2, "own key capacity") {
			t.Buckets = setKey(t.Buckets, name, admission.BucketOverride{Capacity: pick[int64](g, "key capacity", 1, 2, 4, 12)})
		}
	}
}

func (g *Generator) bucketOverride(b admission.BucketPolicy) admission.BucketOverride {
	if g.oneIn(7, "blocked") {
		return admission.BucketOverride{Blocked: true}
	}
	o := admission.BucketOverride{Capacity: g.number("own capacity", 1, 12)}
	if !b.OneShot && !b.Concurrent && b.Calendar.Window == 0 {
		o.Refill, o.Period = g.number("own refill", 1, 5), pick(g, "own period", time.Second, 3*time.Second)
	}
	if b.Sliding {
		o.Refill = 0
	}
	if !b.Blocked && g.oneIn(2, "inherits") { // a blocked bucket has no numbers to inherit
		o = admission.BucketOverride{
			Capacity: pick(g, "own capacity", 0, 1, o.Capacity), Refill: pick(g, "own refill", 0, o.Refill), Period: pick(g, "own period", 0, o.Period),
		}
	}
	return o
}

func (g *Generator) setLimits(p *admission.PoolPolicy) {
	limit := func(label string, of ...int64) int64 { return rarely(g, 4, label, of...) }
	if !g.Uses(Contention) {
		p.Limits = admission.LimitsPolicy{
			Entries:             limit("entries", 6, 5, 10),
			EntriesPerTenant:    limit("entries_per_tenant", 3, 4),
			Tenants:             limit("tenants", 2, 3, 1),
			NewTenantsPerSecond: limit("new_tenants_per_second", 1, 2),
			TenantRows:          limit("tenant_rows", 1, 2),
			RequestIDs:          limit("request_ids", 2, 2, 4, 10),
			EndedPermits:        limit("ended_permits", 2, 1, 4),
			Waiting:             limit("waiting", 3, 2, 2, 10),
			WaitingPerTenant:    limit("waiting_per_tenant", 1, 1, 2, 10),
			DedupeKeys:          limit("dedupe_keys", 2, 1, 1, 10),
			PausedGroups:        limit("paused_groups", 1),
			Shares:              rarely[int64](g, 3, "shares", 1, 2, 3),
		}
	}
	if g.Uses(Keys) {
		p.Limits.Keys = pick[int64](g, "keys", 0, 0, 2, 1)
	}
}

func (g *Generator) setCadences(p *admission.PoolPolicy) {
	p.Cadences = nil
	for i, name := range []string{"c", "d"} {
		if !g.oneIn(3-i, "no cadence") {
			base := time.Duration(g.number("cadence base", 1, 3)) * time.Second
			p.Cadences = append(p.Cadences, admission.CadencePolicy{
				Name: name, Base: base, Factor: g.number("factor", 0, 3),
				Max: pick(g, "cadence max", 0, base, 3*time.Second, 5*time.Second, 10*time.Second),
			})
		}
	}
}
