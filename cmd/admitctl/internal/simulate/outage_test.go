package simulate

import (
	"fmt"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

// A call arrives each second, and has one attempt.
func TestOutages(t *testing.T) {
	for outage, failed := range map[string]int{"": 10, ", from: 7s": 3, ", from: 1s, lasts: 2s": 2, ", from: 1s, lasts: 2s, every: 4s": 5} {
		replay(t, "pools: [{name: p, retry: {max_attempts: 1}}]", fmt.Sprintf(`
duration: 15s
streams: [{name: s, tenant: a, arrivals: {constant: {rate: 1, until: 10s}}, work: 1s, outage: {fails_after: 3s%s}}]
workers: [{name: w, kind: long_poll, count: 9}]
expect: [given_up: {between: [%[2]d, %[2]d]}]`, outage, failed)).expectAll(t)
	}
}

// deliverToEndpoints sends each of 5,000 endpoints a delivery every 250 s, at random or in turn. 1,000 hang, 250 refuse,
// 100 answer 429 and 250 flap. The first minutes are the worst, because no endpoint is known to be dead yet.
func deliverToEndpoints(t *testing.T, random bool, healthyP99 string) {
	stream := func(name string, endpoints int, more string) string {
		return fmt.Sprintf(`
- {name: %s, tenant: a, keys: {endpoint: {prefix: %[1]s, count: %[2]d}}, routes: %[2]d, random_keys: %v, arrivals: {poisson: {rate: %v}}, work: {exponential: 200ms}, %s}`,
			name, endpoints, random, float64(endpoints)/250, more)
	}
	r := replay(t, `
pools:
- name: p
  max_active: 100
  retry: {max_attempts: 12, base: 30s, max: 6h}
  buckets: [{name: endpoints, scope: KEY, key: endpoint, concurrent: true, charge: PERMIT, capacity: 12, adaptive: {min: 1}}]`, `
duration: 10m
streams:`+stream("healthy", 3400, "")+stream("hanging", 1000, "outage: {fails_after: 10s}")+stream("refusing", 250, "outage: {fails_after: 20ms}")+
		stream("busy", 100, "throttle: {rate: 1, retry_after: 30s}")+stream("flapping", 250, "outage: {fails_after: 10s, lasts: 1m, every: 3m}")+`
workers: [{name: w, kind: long_poll, count: 10, max_items: 10}]
expect:
- wait_p99: {stream: healthy, at_most: `+healthyP99+`}
- granted: {stream: healthy, at_least: 0.99}
- given_up: {stream: flapping, at_most: 0}`)
	r.expectAll(t)
	t.Log(r.report(0).Checks)
}

func TestDeadEndpointsDelayNoHealthyDelivery(t *testing.T) {
	mark.Slow(t, "simulates long workloads")
	deliverToEndpoints(t, true, "5s")
}

// A known loss: until its second job comes, an endpoint that hangs takes a slot for each retry of its first.
func TestDeadEndpointsWithOneJobEach(t *testing.T) {
	mark.Nightly(t, "the simulations of the published figures take minutes of CPU")
	deliverToEndpoints(t, false, "80s")
}
