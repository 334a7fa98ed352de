package simulate

import "testing"

// Each tenant's share is reported by grants, by settled cost and by slot time.
func TestShares(t *testing.T) {
	r := replay(t, `pools: [{name: p, max_active: 4}]`, `
duration: 10s
streams:
- {name: a, tenant: a, cost: 5, actual_cost: 70, arrivals: {burst: {count: 1}}, work: 1m}
- {name: b, tenant: b, cost: 10, arrivals: {burst: {count: 3}}, work: 5s}
workers: [{name: w, kind: acquire, streams: [a, b]}]
expect:
- share: {tenant: a, between: [0.25, 0.25]}
- cost_share: {tenant: a, between: [0.7, 0.7]}
- slot_time_share: {tenant: a, between: [0.4, 0.4]}
- slot_use: {between: [0.625, 0.625]}
`)
	r.expectAll(t)
	b := r.report(1).Pools[0].Tenants[0]
	if b.Tenant != "b" || b.Cost != 30 || b.CostShare != 0.3 || b.SlotSeconds != 15 || b.SlotTimeShare != 0.6 {
		t.Errorf("got %+v", b)
	}
}

func TestQuotaWorkloads(t *testing.T) {
	tests := map[string]struct{ pool, workload string }{
		"meters are settled, and categories charge only their bucket": {`
  lanes: [{name: all}]
  categories: {large: all, small: all}
  buckets:
  - {name: output, scope: POOL, capacity: 100, window: DAY, meter: output}
  - {name: large, scope: POOL, capacity: 4, window: DAY, charge: PERMIT, categories: [large]}`, `
streams:
- {name: a, tenant: a, category: small, costs: {output: 50}, actual_costs: {output: 10}, arrivals: {constant: {rate: 1}}, report_limits: true}
workers: [{name: w, kind: acquire, retry: false, streams: [a]}]
expect:
- grants: {between: [6, 6]}
- granted: {between: [0.1, 0.1]}
- remaining_min: {bucket: output, between: [0, 0]}
- bucket_use: {bucket: output, between: [0.6, 0.6]}
- bucket_use: {bucket: large, at_most: 0}
- bucket_bound: true`},
		"work that waits for a value of all tenants leaves no slot idle": {`
  max_active: 50
  buckets: [{name: host, scope: KEY, key: host, all_tenants: true, capacity: 10, refill: 10, period: 1s}]`, `
streams:
- {name: flood, tenant: a, keys: {host: x}, arrivals: {burst: {count: 2000}}, work: 200ms}
- {name: others, tenants: [b, c], keys: {host: x}, arrivals: {burst: {count: 300}}, work: 200ms}
- {name: cold, tenant: d, keys: {host: {prefix: h, count: 100}}, arrivals: {burst: {count: 500}}, work: 200ms}
workers: [{name: w, kind: long_poll, count: 10, max_items: 5}]
expect:
- grants: {tenant: a, between: [199, 210]}
- grants: {tenant: b, between: [199, 210]}
- grants: {tenant: d, between: [500, 500]}
- bucket_bound: true
- idle_slot_time: {at_most: 0s}`},
		"work on a value with tokens to spare is audited": {`
  max_active: 2
  buckets: [{name: host, scope: KEY, key: host, all_tenants: true, capacity: 1000, refill: 1000, period: 1s}]`, `
streams: [{name: s, tenants: [a, b], keys: {host: x}, arrivals: {burst: {count: 50}}, work: 200ms}]
workers: [{name: w, kind: long_poll, count: 4, max_items: 1}]
expect:
- fair_bound: true
- bucket_bound: true`},
		"a window resets at its boundary": {`
  buckets: [{name: b, scope: POOL, capacity: 10, window: MONTH, time_zone: Europe/Berlin}]`, `
start: 2030-01-31T22:59:30Z
streams: [{name: a, tenant: a, cost: 2, arrivals: {burst: {count: 20}}}]
workers: [{name: w, kind: long_poll, count: 1}]
expect:
- grants: {between: [10, 10]}
- wait_max: {between: [30s, 30005ms]}
- bucket_use: {bucket: b, between: [1, 1]}
- bucket_bound: true`},
		"each key has its own limit": {`
  buckets: [{name: b, scope: KEY, key: user, capacity: 2, window: DAY}]`, `
streams:
- {name: one, tenant: a, keys: {user: u}, arrivals: {burst: {count: 50}}}
- {name: list, tenant: b, keys: {user: [u, v]}, arrivals: {burst: {count: 50}}}
- {name: many, tenant: c, keys: {user: {prefix: u, count: 7}}, arrivals: {burst: {count: 50}}}
workers:
- {name: w, kind: wait, max_wait: 1s, retry: false, streams: [one, list]}
- {name: s, kind: sidecar, count: 1, streams: [many]}
expect:
- grants: {stream: one, between: [2, 2]}
- grants: {stream: list, between: [4, 4]}
- grants: {stream: many, between: [14, 14]}
- sheds: {reason: KEY_RATE, between: [130, 130]}
- idle_slot_time: {at_most: 0s}`},
		"a concurrent bucket gives weighted slots, which sidecars skip": {`
  buckets: [{name: b, scope: POOL, capacity: 8, concurrent: true}]`, `
streams:
- {name: a, tenant: a, cost: 3, actual_cost: 1, work: 7s, arrivals: {burst: {count: 50}}}
- {name: b, tenant: b, cost: 3, work: 7s, arrivals: {burst: {count: 50}}}
- {name: c, tenant: c, arrivals: {burst: {count: 50}}}
workers:
- {name: w, kind: long_poll, count: 4}
- {name: s, kind: sidecar, count: 1, streams: [c]}
expect:
- grants: {stream: a, between: [8, 10]}
- grants: {stream: b, between: [8, 10]}
- grants: {stream: c, between: [50, 50]}
- bucket_use: {bucket: b, between: [0.74, 0.75]}
- idle_slot_time: {at_most: 0s}
- fair_bound: true
- bucket_bound: true`},
		"observed lowers a bucket": {`
  buckets: [{name: b, scope: POOL, capacity: 100, window: DAY}]`, `
streams: [{name: a, tenant: a, observed: {b: 3}, arrivals: {constant: {rate: 1}}}]
workers: [{name: w, kind: acquire, retry: false, streams: [a]}]
expect:
- grants: {between: [4, 4]}`},
		"stale entries make way for fresh ones": {`
  buckets: [{name: b, scope: POOL, capacity: 1, refill: 1, period: 1s}]`, `
streams:
- {name: stale, tenant: a, deadline_in: 4500ms, arrivals: {burst: {count: 3000}}}
- {name: fresh, tenant: a, arrivals: {burst: {count: 1, at: 10s}}}
- {name: failing, tenant: a, deadline_at: 2030-01-01T00:00:25Z, arrivals: {burst: {count: 1, at: 20s}}, work: 10s, failure_rate: 1}
workers: [{name: w, kind: long_poll, count: 2}]
expect:
- grants: {stream: stale, between: [5, 5]}
- given_up: {stream: stale, between: [2995, 2995]}
- wait_max: {stream: fresh, at_most: 0s}
- grants: {stream: failing, between: [1, 1]}
- left: {at_most: 0}
- idle_slot_time: {at_most: 0s}`},
		"a tenant's categories take turns": {`
  fairness: {unit: COST}
  lanes: [{name: all}]
  categories: {large: all, small: all}
  buckets:
  - {name: tokens, scope: POOL, capacity: 2000, refill: 200, period: 1s}
  - {name: large, scope: POOL, capacity: 5, refill: 50, period: 1s, charge: PERMIT, categories: [large]}
  - {name: small, scope: POOL, capacity: 500, refill: 500, period: 1s, charge: PERMIT, categories: [small]}`, `
streams:
- {name: large, tenant: a, category: large, cost: 10, arrivals: {burst: {count: 1500}}}
- {name: small, tenant: a, category: small, cost: 10, arrivals: {burst: {count: 1500}}}
- {name: other, tenant: b, category: small, cost: 100, arrivals: {burst: {count: 150}}}
workers: [{name: w, kind: long_poll, count: 4, start: 1s}]
expect:
- cost_share: {stream: large, between: [0.15, 0.35]}
- cost_share: {stream: small, between: [0.15, 0.35]}`},
		"the bound between two tenants holds by cost": {`
  max_active: 1
  fairness: {unit: COST}
  tenants: {overrides: [{id: b, weight: 3}]}`, `
streams:
- {name: a, tenant: a, cost: 100, arrivals: {burst: {count: 7000}}, work: 10ms}
- {name: b, tenant: b, cost: 7, arrivals: {burst: {count: 7000}}, work: 10ms}
workers: [{name: w, kind: long_poll, count: 2}]
expect:
- fair_bound: true
- jain: {at_least: 0.999}
- cost_share: {tenant: a, between: [0.245, 0.255]}`},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			replay(t, "pools:\n- name: p"+test.pool, "duration: 1m"+test.workload).expectAll(t)
		})
	}
}
