package simulate

import "testing"

// A worker that polls for less than its share must not leave a waiting tenant in debt to those that come later.
func TestSlowPollsLeaveNoDebt(t *testing.T) {
	for name, limit := range map[string]string{
		"slots":  "max_active: 10",
		"tokens": "buckets: [{name: b, scope: POOL, capacity: 10, refill: 100, period: 1s}]",
	} {
		t.Run(name, func(t *testing.T) {
			replay(t, "pools: [{name: p, "+limit+"}]", `
duration: 30s
streams:
- {name: jobs, tenant: polled, arrivals: {burst: {count: 1000}}, work: 100ms}
- {name: early, tenant: early, arrivals: {burst: {count: 4000}}, work: 100ms}
- {name: late, tenant: late, arrivals: {burst: {count: 4000, at: 20s}}, work: 100ms}
workers:
- {name: poller, kind: poll, interval: 1s, count: 1, max_items: `+map[string]string{"slots": "1", "tokens": "100"}[name]+`}
- {name: early, kind: wait, max_wait: 60s, count: 50, streams: [early]}
- {name: late, kind: wait, max_wait: 60s, count: 50, streams: [late]}
expect:
- fair_bound: true
`).expectAll(t)
		})
	}
}

// Entries that a slow worker polls must not pace the waiters of their category.
func TestSlowPollsDoNotHoldTheirTrack(t *testing.T) {
	replay(t, `
pools:
- name: p
  max_active: 10
  categories: {x: default, y: default}
  buckets: [{name: never-reached, scope: POOL, capacity: 100000, refill: 1000, period: 1s, categories: [x]}]
`, `
duration: 20s
streams:
- {name: jobs, tenant: polled, category: x, arrivals: {burst: {count: 100}}, work: 100ms}
- {name: a, tenant: a, category: x, arrivals: {burst: {count: 2000}}, work: 100ms}
- {name: b, tenant: b, category: y, arrivals: {burst: {count: 2000}}, work: 100ms}
workers:
- {name: poller, kind: poll, interval: 1s, count: 1}
- {name: a, kind: wait, max_wait: 60s, count: 50, streams: [a]}
- {name: b, kind: wait, max_wait: 60s, count: 50, streams: [b]}
expect:
- fair_bound: true
- share: {tenant: a, between: [0.45, 0.55]}
`).expectAll(t)
}
