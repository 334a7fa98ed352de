package simulate

import (
	"fmt"
	"math"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

const adaptivePolicy = `
pools:
- name: p
  permit_ttl: 10m
  buckets: [{name: calls, scope: POOL, concurrent: true, charge: PERMIT, capacity: 1000, adaptive: {min: 1}}]`

// adaptiveWorkload has tenants with a backlog of calls that take 1 s on average. The backend's capacity is halved for the
// second of three phases. throttles has, for each tenant, the part of its calls that fail anyway.
func adaptiveWorkload(size, phase int, backend string, throttles []float64) string {
	streams, workers := "", ""
	for i, rate := range throttles {
		streams += fmt.Sprintf(`
- {name: s%d, tenant: t%[1]d, backend: b, arrivals: {burst: {count: %d}}, work: {lognormal: 1s}, throttle: {rate: %v}}`, i, size*phase, rate)
		workers += fmt.Sprintf("\n- {name: w%d, kind: wait, max_wait: 1m, streams: [s%[1]d], count: %d}", i, size/2+4)
	}
	return fmt.Sprintf(`
duration: %ds
backends: [{name: b, capacity: %d, changes: [{at: %ds, capacity: %d}, {at: %ds, capacity: %[2]d}], %[6]s}]
streams:%s
workers:%s
expect:`, 3*phase, size, phase, size/2, 2*phase, backend, streams, workers)
}

// These are the adaptive figures of docs/profiles/README.md.
func TestAdaptiveTargets(t *testing.T) {
	mark.Slow(t, "simulates long workloads")
	sizes := []int{2, 50}
	if mark.IsNightly() {
		sizes = []int{2, 8, 50, 400}
	}
	fail := func(rates ...float64) []float64 { return rates }
	healthy := fail(0, 0, 0, 0)
	for _, size := range sizes {
		phase, most := max(100, 4000/size), int(math.Ceil(0.9*float64(size)))
		follows := func(queued float64) string {
			return fmt.Sprintf(`
- limit_max: {bucket: calls, until: 30s, at_least: %d}
- limit_min: {bucket: calls, from: %ds, until: %ds, at_most: %d}
- limit_max: {bucket: calls, from: %ds, until: %ds, at_least: %[1]d}`, most, phase, phase+10, int(1.1*float64(size/2)*(1+queued))+1, 2*phase, 2*phase+max(40, 200/size))
		}
		for name, c := range map[string]struct {
			backend        string
			throttles      []float64
			use, overloads float64
			more           string
		}{
			"refuses":                {"", healthy, 0.95, 0.04, follows(0)},
			"queues":                 {"late_after: 250ms", healthy, 0.95, 0.10, follows(0.25)},
			"5% other errors":        {"", fail(0.05, 0.05, 0.05, 0.05), 0.90, 0.04, ""},
			"10% other errors":       {"", fail(0.1, 0.1, 0.1, 0.1), 0.85, 0.04, ""},
			"one tenant fails half":  {"", fail(0.5, 0, 0, 0), 0.90, 0.04, ""},
			"one tenant fails all":   {"", fail(1, 0, 0, 0), 0.90, 0.04, ""},
			"slow refusals":          {"refusal: 1s", healthy, 0.95, 0.19, ""},
			"three tenants fail all": {"", fail(1, 1, 1, 0, 0, 0, 0, 0, 0, 0), 0.90, 0.07, ""},
		} {
			t.Run(fmt.Sprint(name, " ", size), func(t *testing.T) {
				r := replay(t, adaptivePolicy, adaptiveWorkload(size, phase, c.backend, c.throttles)+fmt.Sprintf(`
- backend_use: {backend: b, from: 30s, at_least: %v}
- backend_overloads: {backend: b, from: 30s, at_most: %v}`, c.use, c.overloads)+c.more)
				r.expectAll(t)
				t.Log(r.report(0).Checks)
			})
		}
	}
}

// Tenants that call at very different rates are still compared fairly.
func TestAdaptiveLimitWithUnequalTenants(t *testing.T) {
	mark.Slow(t, "simulates long workloads")
	const policy = `
pools: [{name: p, buckets: [{name: q, scope: POOL, concurrent: true, charge: PERMIT, capacity: 500, adaptive: {min: 2}}]}]`
	failing := func(duration string, jobs int, rate float64) string {
		return fmt.Sprintf(`
duration: %s
backends: [{name: db, capacity: 20}]
streams:
- {name: h, tenant: big, backend: db, work: {lognormal: 1s}, arrivals: {burst: {count: %d}}, throttle: {rate: %v}}
- {name: l, tenant: ok, backend: db, work: {lognormal: 1s}, arrivals: {poisson: {rate: 2}}}
expect:
- limit_min: {bucket: q, from: 30s, at_least: 15}
- wait_p99: {tenant: ok, at_most: 1s}`, duration, jobs, rate)
	}
	for name, workload := range map[string]string{
		"a heavy tenant fails all": failing("45s", 10000, 1),
		"a heavy tenant fails half": failing("10m", 15000, 0.5) + `
- backend_overloads: {backend: db, from: 90s, at_most: 0.04}
- backend_use: {backend: db, from: 90s, at_least: 0.9}`,
		"Zipf tenants are all late": `
duration: 6m
backends: [{name: db, capacity: 40, late_after: 500ms}]
streams:
- {name: s, tenants: {prefix: t, count: 200}, backend: db, work: {lognormal: 1s}, arrivals: {zipf: {rate: 60, exponent: 2}}}
expect:
- backend_overloads: {backend: db, from: 90s, at_most: 0.1}
- backend_use: {backend: db, from: 90s, at_least: 0.95}`,
		"rare callers meet a halving": `
duration: 6m
backends: [{name: db, capacity: 40, changes: [{at: 1m, capacity: 20}], late_after: 500ms}]
streams:
- {name: heavy, tenant: big, backend: db, arrivals: {burst: {count: 12000}}, work: {lognormal: 1s}}
- {name: light, tenants: {prefix: t, count: 100}, backend: db, arrivals: {poisson: {rate: 0.01}}, work: {lognormal: 1s}}
expect:
- backend_overloads: {backend: db, from: 90s, at_most: 0.1}
- backend_use: {backend: db, from: 90s, at_least: 0.95}`,
	} {
		t.Run(name, func(t *testing.T) {
			r := replay(t, policy, workload+"\nworkers: [{name: w, kind: long_poll, count: 10, max_items: 20}]")
			r.expectAll(t)
			t.Log(r.report(0).Checks)
		})
	}
}

func TestAdaptiveLimitOutlastsQuietHoursWithErrors(t *testing.T) {
	mark.Slow(t, "simulates long workloads")
	r := replay(t, adaptivePolicy, `
duration: 122m
backends: [{name: b, capacity: 100}]
streams:
- {name: rush, tenant: a, backend: b, arrivals: {burst: {count: 3000}}, work: {exponential: 1s}}
- {name: calm, tenant: b, backend: b, arrivals: {poisson: {rate: 2, from: 2m}}, work: {exponential: 1s}, throttle: {rate: 0.01}}
workers: [{name: w, kind: long_poll, count: 2, max_items: 100}]
expect:
- limit_min: {bucket: calls, from: 2m, at_least: 90}
- limit_max: {bucket: calls, from: 2m, at_most: 110}`)
	r.expectAll(t)
	t.Log(r.report(0).Checks)
}

func TestAdaptiveLimitRestsInAnIdleHour(t *testing.T) {
	got := replay(t, adaptivePolicy, `
duration: 62m
backends: [{name: b, capacity: 50}]
streams:
- {name: rush, tenant: a, backend: b, arrivals: {burst: {count: 2000}}, work: {lognormal: 1s}}
- {name: calm, tenant: a, backend: b, arrivals: {poisson: {rate: 2, from: 2m}}, work: {lognormal: 1s}}
workers: [{name: w, kind: long_poll, count: 10, max_items: 10}]
expect:
- limit_min: {bucket: calls, from: 2m, between: [45, 56]}
- limit_max: {bucket: calls, from: 2m, between: [45, 56]}
- left: {stream: rush, at_most: 0}`)
	got.expectAll(t)
	if checks := got.report(0).Checks; checks[0].Got != checks[1].Got {
		t.Errorf("the limit moved: %v", checks)
	}
}

// Four calls of 1 s meet a backend that takes two.
func TestBackends(t *testing.T) {
	for backend, c := range map[string]struct{ grants, use, overloads float64 }{
		"refusal: 1500ms":   {6, 0.5, 1. / 3},
		"late_after: 500ms": {4, 0.5, 0.5},
		"late_after: 500ms, changes: [{at: 500ms, capacity: 4}]": {4, 4. / 15, 0},
	} {
		replay(t, "pools: [{name: p}]", fmt.Sprintf(`
duration: 4s
backends: [{name: b, capacity: 2, %s}]
streams: [{name: s, tenant: a, backend: b, arrivals: {burst: {count: 4}}, work: 1s}]
workers: [{name: w, kind: wait, max_wait: 1m, streams: [s]}]
expect:
- grants: {between: [%[2]v, %[2]v]}
- backend_use: {backend: b, between: [%[3]v, %[3]v]}
- backend_overloads: {backend: b, between: [%[4]v, %[4]v]}`, backend, c.grants, c.use, c.overloads)).expectAll(t)
	}
}
