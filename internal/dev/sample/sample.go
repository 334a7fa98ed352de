// Package sample builds states with a history, for tests and benchmarks.
package sample

import (
	"fmt"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/calendar"
)

// Models are the values of the key "model".
var Models = []string{"large", "small", "reasoning", "embedding", "vision"}

// Tenant names the i-th tenant. The first ones use the most.
func Tenant(i int) string { return fmt.Sprintf("tenant-%04d", i) }

// Usage returns a state with the given number of days of usage, ending at until. In its pool "llm", each tenant has
// called each model once a day.
func Usage(days, tenants int, until time.Time, zone string) *admission.State {
	const day = 24 * time.Hour
	s, first := admission.NewAt(admission.LatestLevel()), until.Add(-time.Duration(days-1)*day)
	apply := func(d int, ops ...admission.Op) {
		since := time.Duration(d) * day
		w := admission.Wall(first.Add(since).UnixNano())
		s.Apply(admission.Entry{Index: s.Index() + 1, T: admission.Instant(since), W: w, Ops: ops, Boundaries: calendar.Boundaries(s.MissingBoundaries(w, ops), w)})
	}
	apply(0, admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{{
		Name: "llm", Usage: admission.UsagePolicy{Enabled: true, By: "model,", TimeZone: zone},
		Limits:  admission.LimitsPolicy{NewTenantsPerSecond: int64(tenants)},
		Buckets: []admission.BucketPolicy{{Name: "prepaid", Scope: admission.ScopeTenant, Capacity: int64(days) * 11_000_000, OneShot: true}},
	}}}})
	for d := range days {
		for t := range tenants {
			for m, model := range Models {
				n := 1 + int64(700_000*(3+(d+t/3)%7)/(1+m)/(1+t))
				apply(d, &admission.Acquire{
					Pool: "llm", Tenant: Tenant(t), RateOnly: true, Cost: n, Keys: admission.NewKeys(map[string]string{"model": model}),
					Costs: admission.NewAmounts(map[string]int64{"input": n - n/4, "output": n / 4, "money": 3 * n}),
				})
			}
		}
	}
	return s
}
