package policy

import (
	"fmt"
	"slices"

	"github.com/admitd/admit/admission"
)

const (
	// minProtectedTokens is the smallest burst for which fairness.protect is useful. It gives a
	// reserve of 5 tokens; a few simultaneous calls would use up a smaller one.
	minProtectedTokens = 10
	// minProtectedSlots is the smallest max_active at which fairness.protect reserves a slot.
	minProtectedSlots = 4
)

// Suggest returns fairness settings that could improve the pools of a valid policy. Whether they help depends on the
// workload, so unlike Lint's warnings they fail no check. For an invalid policy it returns the same error as Load.
func Suggest(name string, data []byte) ([]Problem, error) {
	return inspect(name, data, func(l *linter) {
		// Skip pools with batches. Batched jobs have no costs and wait in the fair queue, so they need neither
		// another fairness unit nor fairness.protect.
		if l.stated.GetFairness() == nil && !slices.ContainsFunc(l.pool.Lanes, hasBatches) {
			l.suggestUnit()
			l.suggestProtect()
		}
	})
}

func (l *linter) suggestUnit() {
	if len(l.pool.Envoy) > 0 && l.pool.MaxActive == 0 {
		return // Envoy's calls never wait, so they have no fair order
	}
	for _, b := range l.pool.Buckets {
		if (refillsForAll(b) || (b.Scope == admission.ScopePool && (b.Sliding || b.Concurrent))) && !b.PerPermit {
			l.say(l.at, fmt.Sprintf("if costs differ between tenants, set fairness.unit: COST so that weights divide the tokens of bucket %q, not grants", b.Name))
			return
		}
	}
	if l.pool.MaxActive > 0 {
		l.say(l.at, "if job durations differ between tenants, set fairness.unit: TIME so that weights divide slot time, not grants")
	}
}

func (l *linter) suggestProtect() {
	leased := func(b admission.BucketPolicy) bool { return b.Scope == admission.ScopePool && b.Share.Max > 0 }
	if slices.ContainsFunc(l.pool.Buckets, leased) {
		return // fairness.protect cannot be combined with leased tokens of a POOL bucket
	}
	const advice = "if callers do not wait, set fairness.protect: true so that the busiest tenant cannot take all "
	perTenant := slices.ContainsFunc(l.pool.Buckets, func(b admission.BucketPolicy) bool { return b.Scope == admission.ScopeTenant && b.Period > 0 })
	for _, b := range l.pool.Buckets {
		if refillsForAll(b) && !perTenant && l.usable(b) >= minProtectedTokens {
			l.say(l.at, advice+fmt.Sprintf("tokens of bucket %q", b.Name))
			return
		}
	}
	if l.pool.MaxActive >= minProtectedSlots && l.defaultSettings().MaxActive == 0 {
		l.say(l.at, advice+"slots")
	}
}

// protect warns where fairness.protect is set and cannot work.
func (l *linter) protect() {
	if !l.pool.Fairness.Protect {
		return
	}
	if !slices.ContainsFunc(l.pool.Buckets, refillsForAll) && l.pool.MaxActive < minProtectedSlots {
		l.say(l.at+".fairness.protect", fmt.Sprintf("has no effect: it needs a POOL bucket with refill, or a max_active of at least %d", minProtectedSlots))
	}
	for i, b := range l.pool.Buckets {
		if n := l.usable(b); refillsForAll(b) && n < minProtectedTokens {
			l.say(fmt.Sprintf("%s.buckets[%d].capacity", l.at, i), fmt.Sprintf(
				"too small for fairness.protect, which can reserve only %d tokens; allow a burst of at least %d above leave_tokens", n/2, minProtectedTokens))
		}
		if b.Scope == admission.ScopePool && b.Sliding {
			l.say(fmt.Sprintf("%s.buckets[%d].sliding", l.at, i), "fairness.protect reserves no tokens of a sliding bucket; let callers wait, or use refill")
		}
	}
	for i := range l.pool.Envoy {
		r := &l.pool.Envoy[i]
		named := func(b admission.BucketPolicy) bool { return refillsForAll(b) && slices.Contains(r.Buckets, b.Name) }
		if r.Tenant == "" && !l.ofTenant(r) && slices.ContainsFunc(l.pool.Buckets, named) {
			l.say(fmt.Sprintf("%s.envoy.rules[%d]", l.at, i), "fairness.protect does not apply to a rule without a tenant; set tenant")
		}
	}
}

// refillsForAll reports whether b is a POOL bucket that refills continuously.
func refillsForAll(b admission.BucketPolicy) bool {
	return b.Scope == admission.ScopePool && b.Refill > 0
}

// usable returns the part of a POOL bucket's capacity that the lowest lane can use, after
// leave_tokens.
func (l *linter) usable(b admission.BucketPolicy) int64 {
	leave := int64(0)
	for _, lane := range l.pool.Lanes {
		leave = max(leave, lane.LeaveTokens[b.Name])
	}
	return b.Capacity - leave
}
