package simulate

import (
	"fmt"
	"strings"
	"testing"
)

const (
	oneLane      = "lanes: [{name: l}], "
	tenantCap    = oneLane + "tenants: {defaults: {max_active: 10}}"
	twentySlots  = oneLane + "max_active: 20"
	threeToOne   = ", tenants: {overrides: [{id: a, weight: 3}]}"
	bIsEntitled  = ", tenants: {overrides: [{id: b, preferred_active: 15}]}"
	tenPerSecond = oneLane + "buckets: [{name: r, scope: POOL, capacity: 10, refill: 10, period: 1s}]"

	longPolls  = "kind: long_poll"
	timerPolls = "kind: poll, interval: 1s"
)

// twoKinds has a backlog of exports from tenant a, and one of emails. Each kind has workers for 20 jobs.
type twoKinds struct {
	pool, emailTenant           string
	exportWorkers, emailWorkers string
}

func (k twoKinds) run(t *testing.T, expect string) *run {
	t.Helper()
	r := replay(t, "pools: [{name: p, categories: {export: l, email: l}, worker_categories: [export, email], "+k.pool+"}]", fmt.Sprintf(`
duration: 2m
seed: 1
streams:
- {name: export, tenant: a, category: export, arrivals: {burst: {count: 3000, at: 1s}}, work: {range: [500ms, 1500ms]}}
- {name: email, tenant: %s, category: email, arrivals: {burst: {count: 3000, at: 1s}}, work: {range: [500ms, 1500ms]}}
workers:
- {name: export, count: 2, max_items: 10, categories: [export], %s}
- {name: email, count: 2, max_items: 10, categories: [email], %s}
expect: [%s]`, k.emailTenant, k.exportWorkers, k.emailWorkers, expect))
	r.expectAll(t)
	return r
}

// grantsNear expects each kind's grants to be within 3% of a number.
func grantsNear(export, email int) string {
	return fmt.Sprintf("{grants: {stream: export, between: [%d, %d]}}, {grants: {stream: email, between: [%d, %d]}}",
		export*97/100, export*103/100, email*97/100, email*103/100)
}

// A slot serves about 120 jobs in the two minutes.
func TestKindsShareOneFairOrder(t *testing.T) {
	const fair, late = ", {fair_bound: true}", longPolls + ", start: 1m"
	for name, c := range map[string]struct {
		twoKinds
		expect string
	}{
		"one tenant's cap":       {twoKinds{tenantCap, "a", longPolls, longPolls}, grantsNear(600, 600)},
		"one tenant in the pool": {twoKinds{twentySlots, "a", longPolls, longPolls}, grantsNear(1180, 1180)},
		"weights":                {twoKinds{twentySlots + threeToOne, "b", longPolls, longPolls}, grantsNear(1800, 600) + fair},
		"weights in a bucket":    {twoKinds{tenPerSecond + threeToOne, "b", longPolls, longPolls}, grantsNear(900, 300) + fair},
		"an entitled tenant":     {twoKinds{twentySlots + bIsEntitled, "b", longPolls, longPolls}, grantsNear(580, 1800) + ", {entitled_first: true}"},
		"workers that are down":  {twoKinds{twentySlots + bIsEntitled, "b", longPolls, longPolls + ", start: 1h"}, grantsNear(2380, 0)},

		"late workers have no credit in a cap":    {twoKinds{tenantCap, "a", longPolls, late}, grantsNear(900, 300)},
		"late workers have no credit in the pool": {twoKinds{twentySlots + threeToOne, "b", longPolls, late}, grantsNear(2080, 300) + fair},
		"restarted workers have no credit in a bucket": {
			twoKinds{tenPerSecond + threeToOne, "b", longPolls, longPolls + ", ttl: 3s, crash: {at: 20s, restart: 1m}"}, grantsNear(1050, 150) + fair,
		},
	} {
		t.Run(name, func(t *testing.T) { c.run(t, c.expect+", {idle_slot_time: {at_most: 0s}}") })
	}
}

func TestKindsShareCallsByWeight(t *testing.T) {
	const calls = "lanes: [{name: l, batch: {size: 5, shared: true}}], "
	twoKinds{calls + "max_active: 4" + threeToOne, "b", longPolls, longPolls}.run(t, grantsNear(1800, 600))
	twoKinds{calls + "buckets: [{name: r, scope: POOL, capacity: 2, refill: 2, period: 1s, charge: PERMIT}]" + threeToOne, "b", longPolls, longPolls}.
		run(t, grantsNear(900, 300))
}

// This is the bound in docs/reference/scheduling.md.
func TestABusyKindIdlesOneSlot(t *testing.T) {
	replay(t, "pools: [{name: p, categories: {export: l, email: l}, worker_categories: [export, email], "+twentySlots+"}]", `
duration: 2m
seed: 1
streams:
- {name: export, tenant: a, category: export, arrivals: {burst: {count: 3000, at: 1s}}, work: {range: [500ms, 1500ms]}}
- {name: email, tenant: a, category: email, arrivals: {burst: {count: 3000, at: 1s}}, work: {range: [500ms, 1500ms]}}
workers:
- {name: export, kind: long_poll, count: 2, max_items: 10, categories: [export]}
- {name: email, kind: long_poll, count: 1, max_items: 1, categories: [email]}
expect: [{idle_slot_time: {at_most: 2m}}]`).expectAll(t)
}

func TestAFewJobsPassAnotherKindsBacklog(t *testing.T) {
	replay(t, "pools: [{name: p, categories: {python: l, java: l}, worker_categories: [python, java], "+tenantCap+"}]", `
duration: 2m
streams:
- {name: python, tenant: a, category: python, arrivals: {burst: {count: 3000, at: 1s}}, work: 1s}
- {name: java, tenant: a, category: java, arrivals: {burst: {count: 20, at: 2s}}, work: 1s}
workers:
- {name: python, kind: long_poll, count: 2, max_items: 10, categories: [python]}
- {name: java, kind: long_poll, count: 2, max_items: 10, categories: [java]}
expect: [{left: {stream: java, at_most: 0}}, {wait_max: {stream: java, at_most: 5s}}]`).expectAll(t)
}

// This is the figure in docs/reference/scheduling.md.
func TestKindsThatPollOnATimerLoseGrants(t *testing.T) {
	grants := func(polls string) float64 {
		return float64(twoKinds{twentySlots, "a", polls, polls}.run(t, "{lost: {at_most: 0}}").report(0).Pools[0].Grants)
	}
	if lost := 1 - grants(timerPolls)/grants(longPolls); lost < 0.285 || lost >= 0.295 {
		t.Errorf("they lose %.3f of the grants, want 0.29", lost)
	}
}

// A release and the claim that it allows share a log entry, whichever kind's turn it is.
func TestKindsAddNoLogEntries(t *testing.T) {
	entriesPerGrant := func(kinds int) float64 {
		var names, lanes []string
		var streams, workers strings.Builder
		for i := range kinds {
			kind := fmt.Sprint("k", i)
			names, lanes = append(names, kind), append(lanes, kind+": l")
			fmt.Fprintf(&streams, "- {name: %[1]s, tenant: %[1]s, category: %[1]s, arrivals: {burst: {count: %d}}, work: {range: [500ms, 1500ms]}}\n", kind, 3200/kinds)
			fmt.Fprintf(&workers, "- {name: %[1]s, kind: long_poll, count: 2, max_items: 20, categories: [%[1]s]}\n", kind)
		}
		report := replay(t,
			fmt.Sprintf("pools: [{name: p, categories: {%s}, worker_categories: [%s], %s}]", strings.Join(lanes, ", "), strings.Join(names, ", "), twentySlots),
			"duration: 2m\nstreams:\n"+streams.String()+"workers:\n"+workers.String()).report(0)
		t.Logf("%d kinds: %d log entries for %d grants", kinds, report.Applies, report.Pools[0].Grants)
		return float64(report.Applies) / float64(report.Pools[0].Grants)
	}
	one := entriesPerGrant(1)
	for _, kinds := range []int{2, 16} {
		if got := entriesPerGrant(kinds); got > one*1.05 {
			t.Errorf("%d kinds take %.2f log entries for a grant, and one kind %.2f", kinds, got, one)
		}
	}
}
