package reference

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

// amounts unpacks "a=1,b=2,".
func amounts(packed admission.Amounts) map[string]int64 {
	all := map[string]int64{}
	for item := range strings.SplitSeq(string(packed), ",") {
		if name, digits, ok := strings.Cut(item, "="); ok {
			all[name], _ = strconv.ParseInt(digits, 10, 64)
		}
	}
	return all
}

// tokens is what a grant takes of a bucket that it needs.
func (w naiveWant) tokens(b admission.BucketPolicy) int64 {
	if metered, ok := amounts(w.costs)[b.Meter]; ok {
		return w.scaled(b, metered)
	}
	return w.scaled(b, costIn(b, w.cost))
}

// scaled is what an amount counts as in a bucket.
func (w naiveWant) scaled(b admission.BucketPolicy, n int64) int64 {
	rate := b.Refill > 0 || b.Sliding && b.Period < time.Hour || b.Calendar.Window == admission.WindowMinute
	n = max(n-amounts(w.prepaid)[b.Name], 0)
	if w.percent == 0 || b.Scope != admission.ScopePool || !rate {
		return n
	}
	return (n*int64(w.percent) + 50) / 100
}

// needs reports whether a grant is charged to a bucket.
func (w naiveWant) needs(b admission.BucketPolicy) bool {
	if w.only != "" && !strings.Contains(","+string(w.only), ","+b.Name+",") {
		return false
	}
	if w.rides && perCall(b) || w.isCall && !perCall(b) {
		return false
	}
	if b.Concurrent && w.rateOnly || b.Scope == admission.ScopeKey && keyValues(w.keys)[b.Key] == "" {
		return false
	}
	return b.Categories == "" || names(b, w.category)
}

// bucketNamed is the index of a bucket in the policy, or -1.
func (p *naivePool) bucketNamed(name string) int {
	return slices.IndexFunc(p.policy.Buckets, func(b admission.BucketPolicy) bool { return b.Name == name })
}

// unknownMeter is the error for costs with a meter that no bucket has ever had, or nil.
func (p *naivePool) unknownMeter(costs admission.Amounts) *admission.Error {
	for _, meter := range slices.Sorted(maps.Keys(amounts(costs))) {
		if !slices.Contains(p.metersEverRead, meter) {
			return &admission.Error{Reason: admission.InvalidField, Field: "costs", Meta: []string{"pool", p.policy.Name, "meter", meter}}
		}
	}
	return nil
}

// chargeIn is what a permit took of the pool's i-th bucket, if it was charged to it.
func (p *naivePermit) chargeIn(i int) (naiveCharge, bool) {
	for _, c := range p.charged {
		if c.bucket == p.bucket(i) {
			return c, true
		}
	}
	return naiveCharge{}, false
}

// scaled is what an amount counts as in a bucket that the permit has charged.
func (p *naivePermit) scaled(c naiveCharge, n int64) int64 { return p.want.scaled(c.policy, n) }

// forgiven reports whether an outcome refunds a bucket for which no cost is reported.
func (p *naivePermit) forgiven(outcome admission.Outcome, terms naiveTerms) bool {
	return p.asked == 0 && (outcome == admission.OutcomeNotStarted || outcome == admission.OutcomeThrottled && terms.fixed())
}

// idle reports whether a release says that the provider did nothing, and names no cost against it.
func (p *naivePermit) idle(op *admission.Release) bool {
	costs := append(slices.Collect(maps.Values(amounts(op.ActualCosts))), op.ActualCost)
	return (op.Outcome == admission.OutcomeNotStarted || op.Outcome == admission.OutcomeThrottled) && p.asked == 0 && slices.Max(costs) <= 0
}

// settlePermit replaces the estimates by the actual costs, and reports whether a meter
// was ignored.
func (n *naive) settlePermit(p *naivePermit, op *admission.Release, tenantOnly bool) (ignored bool) {
	unused := amounts(op.ActualCosts)
	for i, b := range p.pool.policy.Buckets {
		c, charged := p.chargeIn(i)
		actual, told := amounts(op.ActualCosts)[c.meter]
		if _, metered := amounts(p.want.costs)[c.meter]; !told && !metered {
			actual, told = op.ActualCost, op.ActualCost != admission.Absent
		}
		if !charged {
			continue
		}
		terms := p.pool.termsFor(i, p.tenant, p.want.keys)
		if op.Observed != "" || c.estimated && (op.ActualCost != admission.Absent || op.ActualCosts != "" || op.Unbilled || p.idle(op)) {
			c.bucket.written(n.t)
		}
		unspent := p.forgiven(op.Outcome, terms) && (c.estimated || p.idle(op))
		if _, named := amounts(op.ActualCosts)[c.meter]; op.Unbilled && p.asked == 0 && terms.fixed() {
			unspent, told = true, named
		}
		switch {
		case !c.estimated: // one token, also for a whole batch
			if !unspent {
				delete(c.bucket.lows, p.payer(c).grantFence())
			}
			others := slices.ContainsFunc(n.permits, func(o *naivePermit) bool {
				return o != p && (p.whole != nil && o.whole == p.whole || o.call == p.payer(c))
			})
			if others || c.bucket.lows[p.payer(c).grantFence()] == nil {
				continue
			}
			actual = 0
		case told:
			delete(unused, c.meter)
			actual = p.scaled(c, actual)
		case unspent:
			actual = 0
		default:
			continue
		}
		if p.over(c) || b.Concurrent {
			continue
		}
		switch {
		case actual > c.amount:
			if !tenantOnly || !sharedByAll(b) {
				c.bucket.overspend(terms, n.t, actual-c.amount)
			}
		case p.asked > 0 && terms.sliding:
			c.bucket.unspend(n.t, c.amount-actual)
		case p.asked > 0:
			c.bucket.take(terms, n.t, actual-c.amount)
		default:
			c.bucket.refund(terms, n.t, p.granted, p.payer(c).grantFence(), c.amount-actual)
		}
	}
	n.countKeys(p.pool)
	return len(unused) > 0
}

// lower gives back what a permit took beyond the costs of a renewal.
func (n *naive) lower(p *naivePermit, op *admission.Renew) {
	if op.Cost > 0 {
		p.cost, p.want.cost = min(p.cost, op.Cost), min(p.want.cost, op.Cost)
	}
	costs := amounts(p.want.costs)
	for meter, to := range amounts(op.Costs) {
		if was, named := costs[meter]; named {
			costs[meter] = min(was, to)
		}
	}
	p.want.costs = packed(costs)
	for j, c := range p.charged {
		to, metered := costs[c.meter]
		if !metered {
			to = p.want.cost
		}
		to = p.scaled(c, to)
		if !c.estimated || to >= c.amount {
			continue
		}
		p.charged[j].amount = to
		for i, b := range p.pool.policy.Buckets {
			if p.bucket(i) == c.bucket && !p.over(c) && !b.Concurrent {
				c.bucket.refund(p.pool.termsFor(i, p.tenant, p.want.keys), n.t, p.granted, p.payer(c).grantFence(), c.amount-to)
			}
		}
	}
	n.recount(p.pool)
}

// observe lowers buckets to what the provider says is left, and reports whether one was
// ignored. What sidecars hold is still to be spent, and no debt comes of it.
func (n *naive) observe(p *naivePermit, observed admission.Amounts, tenantOnly bool) (ignored bool) {
	unused := amounts(observed)
	for i, b := range p.pool.policy.Buckets {
		c, charged := p.chargeIn(i)
		left, told := unused[b.Name]
		if !charged || !told || b.Concurrent || tenantOnly && sharedByAll(b) {
			continue
		}
		if delete(unused, b.Name); p.over(c) {
			continue
		}
		terms := p.pool.termsFor(i, p.tenant, p.want.keys)
		c.bucket.settle(terms, n.t)
		if terms.sliding {
			c.bucket.observeSliding(terms, n.t, p.granted, left)
			continue
		}
		if terms.refills() {
			provider := naiveBucket{missing: rat(max(terms.capacity-left, 0)), at: p.granted}
			left = max(left, terms.capacity-provider.used(terms, n.t))
		}
		level := terms.capacity - c.bucket.used(terms, n.t)
		if left -= c.bucket.lent; left < level {
			c.bucket.missing = rat(terms.capacity - min(max(left, 0), level) - c.bucket.lent)
		}
	}
	n.countKeys(p.pool)
	return len(unused) > 0
}

// grantLevels are how the buckets of an Acquire stand, by scope.
func (n *naive) grantLevels(at admission.Instant, op *admission.Acquire) (levels []admission.TakeLevel) {
	p := n.pool(op.Pool)
	if p == nil || p.draining {
		return nil
	}
	lane, _ := p.takeLane(admission.TakePart{Tenant: op.Tenant, Category: op.Category})
	for _, scope := range []admission.Scope{admission.ScopePool, admission.ScopeTenant, admission.ScopeKey} {
		for i, b := range p.policy.Buckets {
			if b.Scope == scope && wantOf(op).needs(b) {
				levels = append(levels, n.levelOf(p, i, op.Tenant, lane, op.Keys, wantOf(op).tokens(b), at))
			}
		}
	}
	return levels
}

// names reports whether a bucket names a category.
func names(b admission.BucketPolicy, category string) bool {
	return category != "" && strings.Contains(","+string(b.Categories), ","+category+",")
}

// billedAs is a category if a bucket names it. All others are charged alike.
func (p *naivePool) billedAs(category string) string {
	if slices.ContainsFunc(p.policy.Buckets, func(b admission.BucketPolicy) bool { return names(b, category) }) {
		return category
	}
	return ""
}
