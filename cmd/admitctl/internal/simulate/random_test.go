package simulate

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

var (
	randomCases = flag.Int("cases", 120, "how many random policies TestRandomPolicies runs")
	firstSeed   = flag.Uint64("first", 1, "the seed of the first one")
)

var invariants = []string{"fair_bound", "entitled_first", "reclaim_bound", "bucket_bound"}

// The invariants hold, and no slot stands idle, under random policies with every feature that a
// workload can reach.
func TestRandomPolicies(t *testing.T) {
	mark.Slow(t, "simulates long workloads")
	t.Parallel()
	checked := map[string]int{}
	seeds := []uint64{248} // a dead letter stops an entitled tenant's ordered jobs
	for i := range uint64(*randomCases) {
		seeds = append(seeds, *firstSeed+i)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := generator{Rand: newRand(seed, "case")}
			policy := g.policy()
			workload := g.workload()
			defer func() {
				if t.Failed() {
					t.Logf("\n%s\n%s", policy, workload)
				}
			}()
			r := replay(t, policy, workload)
			for _, name := range invariants {
				v := checks[name].law(r)
				if v.breach != "" {
					t.Errorf("%s: %s", name, v.breach)
				}
				if v.cases > 0 {
					checked[name]++
				}
			}
			if idle := r.ledgers[0].idle.slots; idle > 0 {
				t.Errorf("idle_slot_time: %gs", idle)
			}
		})
	}
	t.Logf("policies of %d under which an invariant had cases: %v", *randomCases, checked)
	for _, name := range invariants {
		if *randomCases >= 100 && checked[name] < *randomCases/3 {
			t.Errorf("%s had cases under only %d of %d policies", name, checked[name], *randomCases)
		}
	}
}

// generator draws a policy, and then a workload for it.
type generator struct {
	*rand.Rand
	lanes []string
	// protect rules out a min_share. sharesValue means that a bucket has all_tenants, which only one key may.
	protect, sharesValue bool
	// batched are the lanes with batches, whose due entries have no costs.
	batched map[string]bool
	// shared means that sidecars may lease the tokens of every bucket.
	shared bool
	// meters and keys are those of the buckets, and buckets the names of the POOL buckets.
	meters, keys, buckets []string
}

var (
	randomTenants    = []string{"a", "b", "c", "d"}
	randomCategories = []string{"c0", "c1", "c2", "c3"}
)

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

// maybe returns one more field of a mapping, in percent of all calls.
func (g *generator) maybe(percent int, format string, args ...any) string {
	if g.IntN(100) >= percent {
		return ""
	}
	return ", " + fmt.Sprintf(format, args...)
}

func (g *generator) laneOf(category int) string { return g.lanes[category%len(g.lanes)] }

func (g *generator) policy() string {
	g.lanes, g.batched = []string{"l0", "l1", "l2"}[:pick(g, 1, 1, 2, 2, 3)], map[string]bool{}
	slots := pick(g, 0, 0, 3, 6, 12)
	unit, protect := pick(g, "GRANT", "GRANT", "COST", "TIME"), g.IntN(3) == 0
	if unit == "TIME" {
		slots = max(slots, 4)
	}
	g.shared, g.protect = !protect && g.IntN(10) == 0, protect
	var b strings.Builder
	fmt.Fprintf(&b, "pools:\n- name: p\n  permit_ttl: 2s\n  retry: {max_attempts: 3, base: 100ms}\n  fairness: {unit: %s, protect: %t}\n",
		unit, protect)
	if slots > 0 {
		fmt.Fprintf(&b, "  max_active: %d\n", slots)
	}
	if g.IntN(30) == 0 && !g.shared {
		b.WriteString("  enforcement: SHADOW\n")
	}
	b.WriteString("  categories:\n")
	for i, c := range randomCategories {
		fmt.Fprintf(&b, "    %s: %s\n", c, g.laneOf(i))
	}
	b.WriteString("  buckets:\n")
	for i := range 1 + g.IntN(4) {
		fmt.Fprintf(&b, "  - {%s}\n", g.bucket(i))
	}
	b.WriteString("  lanes:\n")
	for rank := range g.lanes {
		fmt.Fprintf(&b, "  - {%s}\n", g.lane(rank, slots))
	}
	fmt.Fprintf(&b, "  tenants:\n    defaults: {preferred_active: %d}\n    overrides:\n", min(pick(g, 0, 1, 2, 3), max(slots, 3)))
	for _, id := range randomTenants {
		fmt.Fprintf(&b, "    - {id: %s, weight: %d%s%s%s}\n", id, pick(g, 1, 1, 2, 5), g.maybe(40, "preferred_active: %d", pick(g, 0, 3)),
			g.maybe(15, "max_active: 3"), g.maybe(15, "lane_max_active: {%s: %d}", pick(g, g.lanes...), pick(g, 1, 2)))
	}
	return b.String()
}

func (g *generator) bucket(i int) string {
	name, scope := fmt.Sprint("b", i), pick(g, "POOL", "POOL", "POOL", "TENANT", "KEY")
	if i == 0 || g.shared {
		scope = "POOL"
	}
	text := fmt.Sprintf("name: %s, scope: %s", name, scope)
	switch scope {
	case "POOL":
		g.buckets = append(g.buckets, name)
	case "KEY":
		g.keys = append(g.keys, name)
		text += ", key: " + name
		if !g.sharesValue && g.IntN(2) == 0 {
			text, g.sharesValue = text+", all_tenants: true", true
		}
	}
	refill := fmt.Sprintf(", capacity: %d, refill: %d, period: 1s", pick(g, 20, 50, 50, 5000), pick(g, 10, 40, 150))
	switch kind := g.IntN(12); {
	case g.shared:
		return text + refill + ", share: {max: 10}"
	case kind == 0 && scope != "KEY":
		return text + fmt.Sprintf(", capacity: %d, one_shot: true", pick(g, 200, 100000))
	case kind < 3 && !strings.Contains(text, "all_tenants"):
		text += fmt.Sprintf(", capacity: %d, window: HOUR", pick(g, 50, 200, 100000))
	case kind < 6:
		text += fmt.Sprintf(", capacity: %d, period: 1s, sliding: true", pick(g, 20, 50, 150, 5000))
	default:
		text += refill
	}
	switch g.IntN(6) {
	case 0:
		text += ", charge: PERMIT"
	case 1, 2:
		g.meters = append(g.meters, name)
		text += ", meter: " + name
	}
	return text + g.maybe(30, "categories: [%s]", pick(g, "c0", "c1", "c0, c2", "c1, c2, c3"))
}

func (g *generator) lane(rank, slots int) string {
	batch := g.maybe(10, "batch: {size: 5, linger: 300ms, only: %t}", g.IntN(4) == 0)
	g.batched[g.lanes[rank]] = batch != ""
	text := "name: " + g.lanes[rank] + batch + g.maybe(15, "tenant_cycle_limit: %d", pick(g, 1, 2))
	if rank == 0 {
		return text
	}
	if slots > 0 {
		text += g.maybe(25, "leave_slots: %d", rank)
	}
	text += g.maybe(25, "leave_tokens: {%s: %d}", pick(g, g.buckets...), 3*rank)
	if !g.protect {
		text += g.maybe(50, "min_share: %d", pick(g, 10, 40))
	}
	return text + g.maybe(15, "yield: {above: 10, resume: 2}")
}

func (g *generator) workload() string {
	var streams, workers strings.Builder
	for i := range 2 + g.IntN(4) {
		name, kind := fmt.Sprint("s", i), pick(g, "due", "due", "due", "due", "wait", "wait", "wait", "wait", "acquire", "sidecar")
		fmt.Fprintf(&streams, "- {name: %s, %s}\n", name, g.stream(kind))
		switch kind {
		case "wait":
			kind += ", max_wait: " + pick(g, "500ms", "10s", "10s") + g.crash()
		case "acquire":
			kind += pick(g, ", retry: false", ", count: 4")
		case "sidecar":
			if kind += ", count: 2"; g.shared {
				kind += ", tokens: 5"
			}
		default:
			continue
		}
		fmt.Fprintf(&workers, "- {name: %s, streams: [%s], kind: %s}\n", name, name, kind)
	}
	for i := range pick(g, 1, 1, 2) {
		fmt.Fprintf(&workers, "- {name: w%d, kind: %s, count: %d, max_items: %d%s%s}\n", i, pick(g, "long_poll", "long_poll", "poll, interval: 300ms"),
			pick(g, 1, 3, 8), pick(g, 1, 4), g.maybe(20, "lanes: [%s]", pick(g, g.lanes...)), g.crash())
	}
	return fmt.Sprintf("duration: 6s\nstart: 2030-01-01T00:59:56Z\nseed: %d\nstreams:\n%sworkers:\n%sexpect:\n- %s: true\n",
		g.IntN(1000), &streams, &workers, strings.Join(invariants, ": true\n- "))
}

func (g *generator) crash() string { return g.maybe(10, "crash: {rate: 0.05}") }

func (g *generator) stream(kind string) string {
	category := g.IntN(len(randomCategories))
	text := fmt.Sprintf("tenants: [%s], category: %s, arrivals: %s", pick(g, "a", "b", "c", "d", "a, b", "b, c", "c, d", "a, b, c, d"), randomCategories[category],
		pick(g, "{burst: {count: 60}}", "{burst: {count: 40, at: 1500ms}}", "{poisson: {rate: 3}}", "{poisson: {rate: 15}}", "{constant: {rate: 10}}"))
	if kind != "due" || !g.batched[g.laneOf(category)] {
		text += g.maybe(60, "cost: %d", pick(g, 2, 5, 13))
		if len(g.meters) > 0 {
			text += g.maybe(60, "costs: {%s: %d}", pick(g, g.meters...), pick(g, 0, 0, 1, 7))
		}
	}
	if kind == "due" {
		text += g.maybe(15, "routes: 3") + g.maybe(10, "deadline_in: 2s") + g.maybe(10, "max_attempts: 1")
	}
	if len(g.keys) > 0 {
		text += g.maybe(70, "keys: {%s: {prefix: u, count: %d}}", pick(g, g.keys...), pick(g, 1, 3))
	}
	if kind == "sidecar" {
		return text
	}
	lock := g.maybe(20, "lock_key: {prefix: k, count: %d}", pick(g, 1, 3))
	if text += lock + g.maybe(15, "max_hold: 1s"); lock != "" && kind == "due" {
		text += g.maybe(50, "ordered: true")
	}
	if len(g.meters) > 0 {
		text += g.maybe(15, "actual_costs: {%s: %d}", pick(g, g.meters...), pick(g, 0, 3, 9))
	}
	if kind == "due" {
		text += g.maybe(5, "observed: {%s: 10}", pick(g, g.buckets...))
	}
	return text + ", work: " + pick(g, "10ms", "100ms", "{exponential: 200ms}", "{range: [200ms, 1200ms]}") + g.maybe(25, "actual_cost: %d", pick(g, 0, 1, 8)) +
		g.maybe(10, "failure_rate: 0.2") + g.maybe(10, "throttle: {rate: 0.05, retry_after: 200ms}")
}
