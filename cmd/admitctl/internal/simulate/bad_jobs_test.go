package simulate

import (
	"fmt"
	"testing"
)

// The retries of bad jobs have raised the pause to its longest, and are due before the good job. It waits for one such pause.
func TestAGoodJobAfterHoursOfBadOnes(t *testing.T) {
	replay(t, `
pools:
- name: p
  retry: {max_attempts: 100, base: 30s, max: 5m}
  buckets: [{name: endpoint, scope: KEY, key: endpoint, concurrent: true, capacity: 50, adaptive: {min: 1}}]`, `
duration: 4h
streams:
- {name: bad, tenant: a, keys: {endpoint: e}, arrivals: {burst: {count: 5}}, outage: {fails_after: 20ms}}
- {name: good, tenant: a, keys: {endpoint: e}, arrivals: {burst: {count: 1, at: 2h}}, work: 20ms}
workers: [{name: w, kind: long_poll, count: 1, max_items: 9}]
expect: [{grants: {stream: good, at_least: 1}}, {wait_max: {stream: good, at_most: 18m}}]`).expectAll(t)
}

// Jobs that always fail pause a healthy key, but their retries do not keep it paused. The reference has these figures.
func TestBadJobsBeforeAGoodOne(t *testing.T) {
	for bad, wait := range map[int]string{1: "[0s, 0s]", 3: "[19s, 20s]", 10: "[46m, 47m]"} {
		replay(t, `
pools:
- name: p
  retry: {max_attempts: 12, base: 30s, max: 6h}
  buckets: [{name: endpoint, scope: KEY, key: endpoint, concurrent: true, capacity: 50, adaptive: {min: 1}}]`, fmt.Sprintf(`
duration: 1h
streams:
- {name: bad, tenant: a, keys: {endpoint: e}, arrivals: {burst: {count: %d}}, outage: {fails_after: 20ms}}
- {name: good, tenant: a, keys: {endpoint: e}, arrivals: {burst: {count: 1, at: 5s}}, work: 20ms}
workers: [{name: w, kind: long_poll, count: 1, max_items: 9}]
expect: [{grants: {stream: good, at_least: 1}}, {wait_max: {stream: good, between: %s}}]`, bad, wait)).expectAll(t)
	}
}
