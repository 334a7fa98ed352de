package admission

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// quotaDice generates the policies and operations of TestQuotaLaws. Each step of a history has its
// own seed, so steps can be left out.
//
// It is separate from package history because it scales amounts up to MaxTokens, and keeps to what
// quotaAudit can book: one pool, no shadow mode, and no override that raises a bucket.
type quotaDice struct {
	*rand.Rand
	// scale multiplies capacities and costs.
	scale int64
	quotaKinds
}

// quotaKinds are the kinds of buckets of level 4 that a history may have. With long, permits and waits last for minutes, so
// that work steps aside.
type quotaKinds struct{ concurrent, adaptive, long bool }

var (
	quotaTenants    = []string{"a", "b", "c"}
	quotaCategories = []string{"", "x", "y", "z"}
	quotaMeters     = []string{"in", "out"}
	quotaBuckets    = []string{"b0", "b1", "b2", "b3", "b4"}
)

func pick[T any](g quotaDice, of ...T) T { return of[g.IntN(len(of))] }

func (g quotaDice) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g quotaDice) tokens(of ...int64) int64 { return min(pick(g, of...)*g.scale, MaxTokens) }

// windowLength is short, so that histories cross boundaries. The engine knows no lengths.
func windowLength(c Calendar) Wall { return Wall(c.Window) * Wall(7*time.Second) }

func (g quotaDice) bucket(name string) BucketPolicy {
	b := BucketPolicy{Name: name, Scope: pick(g, ScopePool, ScopePool, ScopeTenant, ScopeKey)}
	if b.Scope == ScopeKey {
		b.Key = pick(g, "user", "user", "ip")
	}
	b.Categories = NewNames(pick(g, nil, nil, nil, []string{"x"}, []string{"y"}, []string{"x", "y"}))
	if b.Meter = pick(g, "", "", "in", "out"); b.Meter == "" {
		b.PerPermit = g.oneIn(2)
	}
	g.resize(&b)
	return b
}

func (g quotaDice) resize(b *BucketPolicy) {
	if b.PerPermit {
		g.scale = 1
	}
	b.Capacity, b.Refill, b.Period, b.Calendar = g.tokens(2, 4, 4, 4, 8, 8, 20), 0, 0, Calendar{}
	if b.AdaptiveMin, b.Concurrent = 0, g.concurrent && g.oneIn(2); b.Concurrent {
		if g.adaptive {
			b.AdaptiveMin = pick(g, 0, 1, g.scale, b.Capacity/2, b.Capacity)
		}
		return
	}
	if g.oneIn(3) {
		b.Calendar.Window = pick(g, WindowHour, WindowDay)
	} else {
		b.Refill, b.Period = g.tokens(1, 1, 3), pick(g, time.Second, 3*time.Second, 10*time.Second)
	}
}

func (g quotaDice) pool() PoolPolicy {
	p := PoolPolicy{
		Name: "p", MaxActive: pick[int64](g, 0, 0, 2, 4, 16), PermitTTL: pick(g, 5*time.Second, time.Minute),
		Lanes: []LanePolicy{{Name: "high"}, {Name: "low"}}, Categories: map[string]string{"x": "low", "y": "low", "z": "low"},
	}
	for _, name := range quotaBuckets[:1+g.IntN(4)] {
		p.Buckets = append(p.Buckets, g.bucket(name))
	}
	if g.concurrent && g.oneIn(2) { // by chance, a key is seldom what refuses
		last := &p.Buckets[len(p.Buckets)-1]
		*last = BucketPolicy{Name: last.Name, Scope: ScopeKey, Key: "user", Concurrent: true, PerPermit: true, Capacity: 1}
		if g.adaptive {
			last.AdaptiveMin, last.Capacity = 1, 3
		}
	}
	if g.long {
		p.PermitTTL, p.Buckets[0] = 10*time.Minute, BucketPolicy{Name: "b0", Scope: ScopePool, Concurrent: true, Capacity: g.tokens(4, 8)}
	}
	p = g.withFairness(p)
	for range g.IntN(5) {
		p = g.changed(p)
	}
	return p
}

func (g quotaDice) withFairness(p PoolPolicy) PoolPolicy {
	p.Fairness = FairnessPolicy{Unit: pick(g, UnitGrant, UnitCost, UnitTime), Protect: g.oneIn(2)}
	if p.Fairness.Unit == UnitTime && p.MaxActive == 0 {
		p.MaxActive = 8
	}
	return p
}

// changed returns a copy of the pool with one change.
func (g quotaDice) changed(p PoolPolicy) PoolPolicy {
	p.Buckets, p.Lanes, p.Categories = slices.Clone(p.Buckets), slices.Clone(p.Lanes), maps.Clone(p.Categories)
	b := &p.Buckets[g.IntN(len(p.Buckets))]
	switch g.IntN(14) {
	case 0:
		*b = g.bucket(b.Name)
	case 1, 2:
		g.resize(b)
	case 3:
		if len(p.Buckets) < len(quotaBuckets) {
			p.Buckets = append(p.Buckets, g.bucket(quotaBuckets[len(p.Buckets)]))
		}
	case 4:
		p.Buckets = p.Buckets[:max(len(p.Buckets)-1, 1)]
	case 5:
		p = g.withFairness(p)
	case 6:
		p.Categories[pick(g, quotaCategories[1:]...)] = pick(g, "high", "low")
	case 7, 8:
		p.Overrides = []TenantPolicy{{
			ID: pick(g, quotaTenants...), Weight: pick[int64](g, 1, 3, MaxWeight),
			MaxActive: pick[int64](g, 0, 0, 2), PreferredActive: new(pick[int64](g, 0, 0, 1)),
		}}
	case 9:
		p.Limits.Keys = pick[int64](g, 0, 2)
	case 10:
		p.Lanes[1].Batch.Size = pick[int64](g, 0, 3)
	case 11:
		p.Lanes[1].Yield = pick(g, nil, &YieldPolicy{Above: 1})
	case 12, 13:
		for i := range p.Buckets {
			p.Buckets[i].AllTenants = !g.oneIn(3)
		}
	}
	p.Lanes[1].LeaveTokens = nil
	if first := p.Buckets[0]; first.Scope == ScopePool && first.AdaptiveMin == 0 && g.oneIn(5) {
		p.Lanes[1].LeaveTokens = map[string]int64{first.Name: 1}
	}
	shared, own := g.oneIn(4), map[string]BucketOverride{}
	for i := range p.Buckets {
		b := &p.Buckets[i]
		b.AllTenants = b.AllTenants && b.Key == "user" && b.Calendar.Window == 0 && b.AdaptiveMin == 0 && (b.PerPermit || !b.Concurrent)
		if b.AllTenants {
			b.Categories = p.Buckets[slices.IndexFunc(p.Buckets, func(o BucketPolicy) bool { return o.AllTenants })].Categories
		}
		lends := b.Refill > 0 && !b.PerPermit && (b.Scope == ScopeTenant || b.Scope == ScopePool && !p.Fairness.Protect)
		if b.Share.Max = 0; shared && lends {
			b.Share.Max = 1
		}
		if b.Scope == ScopeTenant && b.Calendar.Window != 0 && g.oneIn(3) {
			own[b.Name] = BucketOverride{Capacity: b.Capacity / 2}
		}
	}
	if p.Overrides = slices.Clone(p.Overrides); len(p.Overrides) > 0 {
		p.Overrides[0].Buckets = own
	}
	return p
}

// costs draws some of the pool's meters.
func (g quotaDice) costs(p *PoolPolicy, of ...int64) Amounts {
	costs := map[string]int64{}
	for _, meter := range quotaMeters {
		n, given := g.tokens(of...), !g.oneIn(3)
		if given && slices.ContainsFunc(p.Buckets, func(b BucketPolicy) bool { return b.Meter == meter }) {
			costs[meter] = n
		}
	}
	return NewAmounts(costs)
}

func (g quotaDice) acquire(p *PoolPolicy) *Acquire {
	a := &Acquire{
		Pool: "p", Tenant: pick(g, quotaTenants...), Category: pick(g, quotaCategories...), Cost: g.tokens(1, 1, 1, 2, 2, 2, 4, 4, 8),
		MaxWait: pick(g, 0, 0, 3*time.Second, time.Minute), RateOnly: g.oneIn(4), Nonce: g.Uint64(),
	}
	a.Settle = g.oneIn(2) && a.RateOnly
	a.Keys = NewKeys(pick(g, nil, map[string]string{"user": "u"}, map[string]string{"user": "v", "ip": "1"}, map[string]string{"user": "u", "ip": "1\x00=,"}))
	a.LockKey = pick(g, "", "", "", "", "", "", "l")
	if g.oneIn(4) {
		a.RequestID = fmt.Sprint("id", a.Nonce%1000)
	}
	a.Costs = g.costs(p, 0, 1, 2, 4)
	if g.long && a.MaxWait > 0 {
		a.MaxWait = pick(g, time.Minute, 10*time.Minute)
	}
	return a
}

func (g quotaDice) entry(p *PoolPolicy, w Wall) JobSpec {
	e := JobSpec{
		Tenant: pick(g, quotaTenants...), Key: fmt.Sprint("k", g.IntN(12)), Category: pick(g, quotaCategories...),
		Route: pick(g, "", "", "r"), DueAt: w.Add(pick(g, 0, 0, -time.Second, 2*time.Second)), MaxAttempts: 2,
	}
	switch g.IntN(6) {
	case 0:
		e.DeadlineIn = pick(g, time.Second, 8*time.Second)
	case 1:
		e.DeadlineAt = w.Add(pick(g, 0, time.Second, 8*time.Second))
	}
	if g.oneIn(2) {
		e.Cost, e.Costs = g.tokens(0, 1, 2, 4), g.costs(p, 0, 1, 2, 4)
	}
	if g.long {
		e.Keys = NewKeys(pick(g, nil, nil, map[string]string{"user": "u"}, map[string]string{"user": "v", "ip": "1"}))
	}
	return e
}

func (g quotaDice) release(p *PoolPolicy, token Token) *Release {
	r := &Release{
		Token: token, Outcome: pick(g, OutcomeDone, OutcomeDone, OutcomeDone, OutcomeFailed, OutcomeNotStarted, OutcomeThrottled),
		ActualCost: Absent, RetryAfter: pick(g, Absent, time.Second),
	}
	if g.oneIn(2) {
		r.ActualCost = g.tokens(0, 0, 1, 3, 30)
	}
	if g.oneIn(6) {
		r.Observed = NewAmounts(map[string]int64{pick(g, quotaBuckets...): g.tokens(0, 1, 30)})
	}
	r.ActualCosts = g.costs(p, 0, 0, 1, 3, 30)
	if r.Overloaded = g.adaptive && g.oneIn(8); g.adaptive && g.oneIn(2) { // by chance, work seldom waits for a paused key
		r.Outcome, r.RetryAfter = OutcomeThrottled, pick(g, Absent, 20*time.Second, time.Minute)
	}
	return r
}

// take draws what an Envoy rule may ask for.
func (g quotaDice) take(p *PoolPolicy) *Take {
	part := TakePart{Tenant: pick(g, "", "a", "b"), Category: pick(g, quotaCategories...), Tokens: g.tokens(1, 2)}
	for _, b := range p.Buckets {
		if b.Scope != ScopeKey && !b.Concurrent && (b.Categories == "" || b.Categories.Has(part.Category)) && !g.oneIn(3) {
			part.Buckets = append(part.Buckets, b.Name)
		}
	}
	return &Take{Pool: "p", Parts: []TakePart{part}}
}
