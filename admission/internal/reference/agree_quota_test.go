package reference

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

var (
	meterNames = []string{"in", "out"}
	keyNames   = []string{"user", "ip"}
	// windows are short, so that histories cross their boundaries. The engine knows no lengths.
	windows = map[admission.Window]time.Duration{admission.WindowHour: 7 * time.Second, admission.WindowDay: 3 * time.Minute}
)

// drawQuotas picks the quota features of one history. Each has only some, so that they are
// not lost in one another's refusals.
func (g *generator) drawQuotas() {
	g.busy = !g.chance(3, "not busy")
	for _, feature := range []string{"meters", "windows", "keys", "terms", "units", "protect", "categories"} {
		if !g.chance(3, "without "+feature) {
			g.quotas = append(g.quotas, feature)
		}
	}
}

// uses is true in one of n draws, if the history has the feature.
func (g *generator) uses(feature string, n int) bool {
	return slices.Contains(g.quotas, feature) && (n == 1 || g.chance(n, feature))
}

// boundaries are those of all calendars at a time.
func boundaries(w admission.Wall) (all []admission.Boundary) {
	for _, window := range []admission.Window{admission.WindowHour, admission.WindowDay} {
		length := admission.Wall(windows[window])
		all = append(all, admission.Boundary{Calendar: admission.Calendar{Window: window}, End: (w/length + 1) * length})
	}
	return all
}

// asLogged is an entry with only the boundaries that the engine asks for.
func (a *agreement) asLogged(e admission.Entry) admission.Entry {
	missing := a.core.MissingBoundaries(e.W, e.Ops)
	e.Boundaries = deleteIf(e.Boundaries, func(b admission.Boundary) bool { return !slices.Contains(missing, b.Calendar) })
	return e
}

// addQuotas changes a pool that has its buckets and categories.
func (g *generator) addQuotas(p *admission.PoolPolicy) {
	if g.busy {
		g.clearTheWay(p)
	}
	if g.uses("units", 1) {
		p.Fairness.Unit = pick(g, "fairness unit", admission.UnitCost, admission.UnitTime, admission.UnitCost, admission.UnitGrant)
		if p.Fairness.Unit == admission.UnitTime && p.MaxActive == 0 {
			p.MaxActive = 3
		}
	}
	if g.uses("protect", 1) && !g.chance(6, "unprotected") {
		p.Fairness.Protect = true
		if p.MaxActive > 0 && g.chance(2, "more slots") {
			p.MaxActive = pick[int64](g, "slots", 4, 5)
		}
	}
	if g.uses("keys", 1) {
		p.Limits.Keys = pick[int64](g, "keys", 0, 0, 2, 1)
		for _, name := range []string{"k", "l"}[:pick(g, "key buckets", 1, 1, 2, 0)] {
			p.Buckets = append(p.Buckets, admission.BucketPolicy{
				Name: name, Scope: admission.ScopeKey, Key: pick(g, "key", "user", "user", "user", "ip"),
				Capacity: pick[int64](g, "capacity", 2, 3, 1), Refill: 1, PerPermit: g.chance(3, "per permit"),
				Period: pick(g, "period", 7*time.Second, time.Second, time.Minute),
			})
		}
	}
	for i := range p.Buckets {
		g.addBucketQuotas(p, &p.Buckets[i])
	}
}

// clearTheWay removes most of what refuses a request before it meets others at a bucket.
func (g *generator) clearTheWay(p *admission.PoolPolicy) {
	p.Limits, p.Shadow, p.RefuseUnknown = admission.LimitsPolicy{}, false, false
	p.Lanes = p.Lanes[:min(len(p.Lanes), pick(g, "busy lanes", 1, 2))]
	lanes := filled(*p).Lanes
	for _, category := range []string{"otp", "news", "bulk"} {
		p.Categories[category] = pick(g, "mapped", lanes...).Name
	}
	for i := range p.Lanes {
		p.Lanes[i].Batch.Only = false
	}
	for i := range p.Buckets {
		if b := &p.Buckets[i]; b.Refill > 0 {
			b.Capacity, b.Period = b.Capacity+2, max(b.Period, time.Second)
		}
	}
}

// busyOp draws what makes tenants contend.
func (g *generator) busyOp() admission.Op {
	switch pick(g, "busy op", "acquire", "release", "next", "acquire", "schedule", "acquire", "release", "renew", "acquire") {
	case "release":
		return g.release()
	case "next":
		return &admission.NextDue{Pool: g.pool(), MaxItems: pick(g, "items", 1, 3), TTL: g.ttl(), Nonce: g.nonce, Batch: true}
	case "schedule":
		return g.schedule()
	case "renew":
		return &admission.Renew{Tokens: []admission.Token{g.token()}}
	}
	op := g.acquire()
	op.RequestID, op.LockKey, op.DedupeKey, op.IssuedAt, op.Backlog = "", "", "", 0, 0
	op.Category, op.Cost = pick(g, "category", "otp", "", "news"), pick[int64](g, "cost", 1, 2, 1, 3)
	if !g.chance(3, "does not wait") {
		op.MaxWait = g.maxWait()
	}
	return op
}

func (g *generator) addBucketQuotas(p *admission.PoolPolicy, b *admission.BucketPolicy) {
	if b.OneShot {
		return
	}
	if !b.PerPermit && g.uses("meters", 1) {
		b.Meter = pick(g, "meter", "in", "out", "in", "")
	}
	if !b.Blocked && g.uses("windows", 2) {
		b.Calendar.Window = pick(g, "window", admission.WindowHour, admission.WindowDay)
		b.Refill, b.Period, b.Share = 0, 0, admission.TokenShare{}
	}
	if p.Fairness.Protect && b.Scope == admission.ScopePool {
		b.Share = admission.TokenShare{}
	}
	if g.uses("categories", 1) {
		named := pick(g, "bucket categories", []string{"otp"}, nil, []string{"news"}, []string{"otp", "news"})
		b.Categories = admission.NewNames(deleteIf(named, func(category string) bool { return p.Categories[category] == "" }))
	}
}

// amounts draws values for some names.
func (g *generator) amounts(names []string, values ...int64) admission.Amounts {
	m := map[string]int64{}
	for _, name := range names {
		if !g.chance(3, "no amount") {
			m[name] = pick(g, "amount", values...)
		}
	}
	return admission.NewAmounts(m)
}

// costs draws costs, mostly of meters that the pool has.
func (g *generator) costs(pool string) admission.Amounts {
	meters := meterNames
	if p := policyOf(g.policy, pool); p != nil && !g.chance(12, "any meter") {
		meters = deleteIf(meters, func(meter string) bool {
			return !slices.ContainsFunc(p.Buckets, func(b admission.BucketPolicy) bool { return b.Meter == meter })
		})
	}
	return g.amounts(meters, 1, 0, 2, 3, 1, 2, 5)
}

func (g *generator) withUsage(op *admission.Acquire) *admission.Acquire {
	if g.uses("meters", 1) {
		op.Costs = g.costs(op.Pool)
	}
	if g.uses("keys", 1) { // few values of few tenants, so that they meet
		keys := map[string]string{}
		for _, name := range keyNames[:pick(g, "keys", 1, 1, 2, 0)] {
			keys[name] = pick(g, "value", "u", "u", "v=1:,")
		}
		if op.Keys = admission.NewKeys(keys); !g.chance(3, "any tenant") {
			op.Tenant = "a"
		}
	}
	return op
}

func (g *generator) addTerms(pool string, spec *admission.EntrySpec) {
	if g.uses("terms", 2) {
		spec.Cost = pick[int64](g, "entry cost", 2, 1, 3, 5, 0)
		if g.uses("meters", 2) {
			spec.Costs = g.costs(pool)
		}
	}
	switch {
	case spec.Every > 0 || spec.Cadence != "" || !g.uses("terms", 3):
	case g.chance(2, "deadline at"):
		spec.DeadlineAt = g.wall.Add(pick(g, "deadline", 5*time.Second, time.Minute, time.Second, 0))
	default:
		spec.DeadlineIn = pick(g, "deadline", 5*time.Second, time.Minute, time.Millisecond)
	}
}

func (g *generator) withSettlement(op *admission.Release) *admission.Release {
	if g.uses("units", 2) {
		op.ActualCost = pick[int64](g, "actual", 0, 2, 1, 5)
	}
	if g.uses("meters", 2) {
		op.ActualCosts = g.amounts(meterNames, 0, 2, 1, 5, 50)
	}
	if g.uses("meters", 3) {
		op.Observed = g.amounts([]string{"b", "c", "f", "k"}, 0, 1, 2, 50)
	}
	return op
}
