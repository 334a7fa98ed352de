package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// BudgetWarnings returns warnings about the buckets of a plan or an override that are valid, but probably mistyped.
// pool may be nil. An amount written in currency units (the money field) is never reported as too small.
func BudgetWarnings(pool *admitv1.Pool, t *admitv1.Tenant) []string {
	return budgetWarnings(pool, t, func(name string) bool { return t.GetBuckets()[name].GetMoney() != "" })
}

func budgetWarnings(pool *admitv1.Pool, t *admitv1.Tenant, inCurrency func(bucket string) bool) (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(t.GetBuckets())) {
		bucket, value, _ := strings.Cut(name, "/")
		i := slices.IndexFunc(pool.GetBuckets(), func(b *admitv1.Bucket) bool { return b.GetName() == bucket })
		if i < 0 {
			continue
		}
		b := pool.GetBuckets()[i]
		if n := t.GetBuckets()[name].GetCapacity(); IsMoney(b.GetMeter()) && BelowOneCent(n) && !inCurrency(name) {
			warnings = append(warnings, fmt.Sprintf("bucket %s counts millionths, so its capacity is %s; for %d.00, set money in place of capacity", name, Amount(n, true), n))
		}
		if bare, found := strings.CutPrefix(value, b.GetKey()+"="); found {
			warnings = append(warnings, fmt.Sprintf("bucket %s applies to the %s %q; for %q, write %s/%s", name, b.GetKey(), value, bare, bucket, bare))
		}
	}
	return warnings
}

// BelowOneCent reports whether a budget in millionths is so small that it was probably meant in currency units.
func BelowOneCent(n int64) bool { return 0 < n && n < oneCent }

// budgets reports the budget warnings of the plans and overrides.
func (l *linter) budgets() {
	check := func(at string, t *admitv1.Tenant) {
		inCurrency := func(name string) bool { return l.written(l.at + at + ".buckets[" + name + "].money") }
		for _, warning := range budgetWarnings(l.stated, t, inCurrency) {
			l.say(l.at+at, warning)
		}
	}
	plans := l.stated.GetTenants().GetPlans()
	for _, name := range slices.Sorted(maps.Keys(plans)) {
		check(".tenants.plans["+name+"]", plans[name])
	}
	for i, t := range l.stated.GetTenants().GetOverrides() {
		check(fmt.Sprintf(".tenants.overrides[%d]", i), t)
	}
}
