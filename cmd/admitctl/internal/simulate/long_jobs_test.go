package simulate

import "testing"

const (
	eightGPUs = `pools: [{name: p, permit_ttl: 1h, buckets: [{name: gpus, scope: POOL, capacity: 8, concurrent: true}]}]`
	twoLanes  = `
pools:
- name: p
  permit_ttl: 1h
  lanes: [{name: top}, {name: high}, {name: default}]
  categories: {top: top, urgent: high}
  buckets: [{name: gpus, scope: POOL, capacity: 8, concurrent: true}]`
	eightGPUsByCost = `
pools:
- name: p
  permit_ttl: 1h
  fairness: {unit: COST}
  buckets:
  - {name: gpus, scope: POOL, capacity: 8, concurrent: true}`
	backlogs = `
duration: 12h
streams:
- {name: small, tenants: [b, c], arrivals: {burst: {count: 700}}, work: {range: [5m, 15m]}}`
	polled     = "\nworkers: [{name: w, kind: long_poll, count: 1, max_items: 100}]"
	threeHours = `
duration: 4h
streams:
- {name: long, tenant: a, arrivals: {burst: {count: 1}}, work: 3h}`
	smallJobs = `
- {name: small, tenants: [b, c], arrivals: {poisson: {rate: 0.02}}, work: 1m}`
	largeJob = `
- {name: large, tenant: a, cost: 8, arrivals: {burst: {count: 1, at: 1m}}, work: 1m}`
	amongTenMinuteJobs = `
duration: 12h
streams:
- {name: large, tenant: a, cost: 8, arrivals: {constant: {rate: 0.000138889, from: 30m, until: 10h}}, work: 1m}
- {name: small, tenants: [b, c], arrivals: {poisson: {rate: 0.005}}, work: 10m}`
)

// These are the figures in docs/reference/scheduling.md, for work that waits for concurrent tokens.
func TestLongJobs(t *testing.T) {
	for name, c := range map[string]struct{ policy, workload string }{
		"small jobs pass a large one": {eightGPUs, threeHours + largeJob + smallJobs + polled + `
expect: [{wait_max: {stream: small, at_most: 90s}}, {wait_max: {stream: large, between: [179m, 181m]}}]`},
		"a large job among 10-minute jobs": {eightGPUs, amongTenMinuteJobs + polled + `
expect: [{grants: {stream: large, at_least: 5}}, {wait_max: {stream: large, between: [27m, 28m]}}]`},
		"the same as a queued Acquire": {eightGPUs, amongTenMinuteJobs + `
workers: [{name: w, kind: wait, max_wait: 1h, streams: [large, small]}]
expect: [{grants: {stream: large, at_least: 5}}, {wait_max: {stream: large, between: [27m, 28m]}}]`},
		"one large job at a time": {`
pools:
- name: p
  permit_ttl: 1h
  fairness: {unit: COST}
  tenants: {overrides: [{id: a, weight: 10}]}
  buckets: [{name: gpus, scope: POOL, capacity: 8, concurrent: true}]`, `
duration: 12h
streams:
- {name: small, tenants: [b, c], arrivals: {burst: {count: 500}}, work: {range: [5m, 15m]}}
- {name: large, tenant: a, cost: 8, arrivals: {burst: {count: 100, at: 20m}}, work: 10m}
workers: [{name: w, kind: long_poll, count: 1, max_items: 50}, {name: q, kind: wait, streams: [large], max_wait: 12h, count: 1}]
expect: [{cost_share: {tenant: a, between: [0.255, 0.265]}}]`},
		"a second long job starts just before the first ends": {eightGPUs, `
duration: 7h
streams:
- {name: long, tenant: a, arrivals: {burst: {count: 1}}, work: 3h}
- {name: second, tenant: d, arrivals: {burst: {count: 1, at: 179m}}, work: 3h}` + largeJob + smallJobs + polled + `
expect: [{wait_max: {stream: small, between: [179m, 180m]}}]`},
		"a tenant's small jobs are behind its large one": {eightGPUs, threeHours + largeJob + `
- {name: small, tenant: a, arrivals: {poisson: {rate: 0.02}}, work: 1m}` + polled + `
expect: [{wait_max: {stream: small, between: [179m, 180m]}}]`},
		"unless they have a category with a bucket": {`
pools:
- name: p
  permit_ttl: 1h
  categories: {short: default}
  buckets:
  - {name: gpus, scope: POOL, capacity: 8, concurrent: true}
  - {name: short, scope: POOL, capacity: 8, concurrent: true, categories: [short]}`, threeHours + largeJob + `
- {name: small, tenant: a, category: short, arrivals: {poisson: {rate: 0.02}}, work: 1m}` + polled + `
expect: [{wait_max: {stream: small, at_most: 90s}}]`},
		"a lower lane is behind an urgent large job": {twoLanes, threeHours + `
- {name: large, tenant: a, category: urgent, cost: 8, arrivals: {burst: {count: 1, at: 1m}}, work: 1m}` + smallJobs + polled + `
expect: [{wait_max: {stream: small, between: [179m, 180m]}}]`},
		"small jobs pass a large one that a higher lane never lets in": {twoLanes, `
duration: 4h
streams:
- {name: urgent, tenant: u, category: urgent, arrivals: {constant: {rate: 0.0167}}, work: 70s}` + largeJob + smallJobs + polled + `
expect: [{grants: {stream: small, at_least: 250}}, {wait_max: {stream: small, at_most: 2m}}]`},
		"the same if the higher lane runs one job at a time": {twoLanes, `
duration: 4h
streams:
- {name: urgent, tenant: u, category: urgent, lock_key: x, arrivals: {burst: {count: 500}}, work: 30s}` + largeJob + smallJobs + polled + `
expect: [{grants: {stream: small, at_least: 250}}, {wait_max: {stream: small, at_most: 2m}}]`},
		"or two higher lanes take turns": {twoLanes, `
duration: 4h
streams:
- {name: top, tenant: u, category: top, arrivals: {constant: {rate: 0.0167}}, work: 40s}
- {name: urgent, tenant: u, category: urgent, arrivals: {constant: {rate: 0.0167, from: 30s}}, work: 40s}` + largeJob + smallJobs + polled + `
expect: [{grants: {stream: small, at_least: 250}}, {wait_max: {stream: small, at_most: 2m}}]`},
		"or a higher lane is in its way only together with a long job": {twoLanes, threeHours + `
- {name: urgent, tenant: u, category: urgent, arrivals: {constant: {rate: 0.0167}}, work: 70s}
- {name: large, tenant: d, cost: 7, arrivals: {burst: {count: 1, at: 1m}}, work: 1m}` + smallJobs + polled + `
expect: [{grants: {stream: small, at_least: 250}}, {wait_max: {stream: small, at_most: 4m}}]`},
		"short urgent jobs do not starve a large one": {twoLanes, amongTenMinuteJobs + `
- {name: urgent, tenant: u, category: urgent, arrivals: {constant: {rate: 0.0167}}, work: 30s}` + polled + `
expect: [{grants: {stream: large, at_least: 5}}, {wait_max: {stream: large, at_most: 30m}}]`},
		"a large job ages behind its tenant's own lock": {eightGPUs, `
duration: 7h
streams:
- {name: first, tenant: a, lock_key: x, arrivals: {burst: {count: 1}}, work: 3h}
- {name: large, tenant: a, lock_key: x, cost: 8, arrivals: {burst: {count: 1, at: 1m}}, work: 1m}
- {name: long, tenant: d, arrivals: {burst: {count: 1, at: 2h}}, work: 3h}` + smallJobs + polled + `
expect: [{wait_max: {stream: small, between: [59m, 61m]}}]`},
		"small jobs use what a backlog of large ones leaves": {eightGPUsByCost, `
duration: 12h
streams:
- {name: large, tenant: a, cost: 6, arrivals: {burst: {count: 12}}, work: 1h}
- {name: small, tenant: b, arrivals: {constant: {rate: 0.01}}, work: 1m}` + polled + `
expect: [{wait_max: {stream: small, at_most: 2m}}, {wait_max: {stream: large, at_most: 661m}}, {grants: {stream: large, at_least: 12}}]`},
		"an entitled tenant that also borrows never lets a large job in": {eightGPUsByCost + `
  tenants: {overrides: [{id: b, preferred_active: 1}]}`, backlogs + largeJob + polled + `
expect: [{bucket_use: {bucket: gpus, between: [0.745, 0.755]}}]`},
		"a higher lane keeps taking a large job's key": {eightGPUsByCost + `
  - {name: user, scope: KEY, key: user, capacity: 1, concurrent: true, charge: PERMIT}
  lanes: [{name: high}, {name: default}]
  categories: {urgent: high}`, backlogs + `
- {name: large, tenant: a, cost: 8, keys: {user: x}, arrivals: {burst: {count: 1, at: 10m}}, work: 10m}
- {name: urgent, tenant: a, category: urgent, keys: {user: x}, arrivals: {constant: {rate: 0.00167}}, work: 10s}` + polled + `
expect: [{bucket_use: {bucket: gpus, between: [0.845, 0.855]}}]`},
		"one long job holds up only its host and its account": {`
pools:
- name: p
  buckets:
  - {name: host, scope: KEY, key: host, concurrent: true, capacity: 1}
  - {name: account, scope: KEY, key: account, concurrent: true, capacity: 1}`, `
duration: 5m
streams:
- {name: long, tenant: t, keys: {host: h1, account: a1}, arrivals: {burst: {count: 1}}, work: 1h}
- {name: short, tenant: t, keys: {host: {prefix: h, count: 20}, account: {prefix: a, count: 21}}, arrivals: {constant: {rate: 5, from: 1s}}, work: 1s}` + polled + `
expect: [{grants: {stream: short, at_least: 1350}}]`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			replay(t, c.policy, c.workload).expectAll(t)
		})
	}
}
