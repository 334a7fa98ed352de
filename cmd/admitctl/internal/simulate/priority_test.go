package simulate

import "testing"

// The invariants hold where features meet.
func TestFeaturesCombined(t *testing.T) {
	const lanes = `
  lanes: [{name: high}, {name: low}]
  categories: {otp: high, news: low}
  tenants: {overrides: [{id: bank, preferred_active: 1000}]}`
	tests := map[string]struct{ pool, workload string }{
		"costly urgent jobs beside a busy lower lane": {lanes + `
  buckets: [{name: b, scope: POOL, capacity: 10, refill: 100, period: 1s}]`, `
streams:
- {name: urgent, tenant: bank, category: otp, cost: 5, arrivals: {burst: {count: 100, at: 1s}}, work: 10ms}
- {name: bulk, tenant: shop, category: news, arrivals: {burst: {count: 1000}}, work: 10ms}
workers: [{name: w, kind: long_poll, count: 4}, {name: callers, kind: wait, max_wait: 60s, count: 10, streams: [bulk]}]
expect:
- entitled_first: true`},
		"login codes and newsletters under protect": {lanes + `
  fairness: {protect: true}
  buckets: [{name: b, scope: POOL, capacity: 50, refill: 50, period: 1s}]`, `
streams:
- {name: logins, tenant: bank, category: otp, arrivals: {burst: {count: 200, at: 1s}}, work: 10ms}
- {name: news, tenants: {prefix: shop, count: 5}, category: news, arrivals: {poisson: {rate: 50}}, work: 10ms}
workers: [{name: w, kind: poll, interval: 100ms, count: 1, max_items: 100}]
expect:
- entitled_first: true`},
		"a job that no longer fits a monthly budget": {`
  buckets: [{name: b, scope: POOL, capacity: 1000, window: MONTH}]`, `
streams:
- {name: large, tenant: a, cost: 600, arrivals: {burst: {count: 2}}}
- {name: small, tenants: [b, c], arrivals: {constant: {rate: 5, from: 1s}}}
workers: [{name: w, kind: long_poll, count: 4}]
expect:
- idle_slot_time: {at_most: 0s}`},
		"costly jobs beside cheap calls of the same class": {`
  tenants: {defaults: {preferred_active: 1000}}
  buckets: [{name: b, scope: POOL, capacity: 10, refill: 100, period: 1s}]`, `
streams:
- {name: jobs, tenant: a, cost: 5, arrivals: {burst: {count: 200, at: 1s}}, work: 10ms}
- {name: calls, tenant: b, arrivals: {burst: {count: 1000}}, work: 10ms}
workers: [{name: w, kind: long_poll, count: 4}, {name: callers, kind: wait, max_wait: 60s, count: 10, streams: [calls]}]
expect:
- fair_bound: true
- reclaim_bound: true`},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			replay(t, "pools:\n- name: p"+test.pool, "duration: 10s"+test.workload).expectAll(t)
		})
	}
}
