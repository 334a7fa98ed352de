package simulate

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/admitd/admit/internal/dev/mark"
)

// allFigures reports whether the cases that are left to the nightly run are wanted too.
func allFigures() bool { return *update || mark.IsNightly() }

// publish compares a table with its section of the docs, or writes it there with -update.
func publish(t *testing.T, section string, rows []string) {
	t.Helper()
	if !allFigures() {
		docs := strings.Join(strings.Fields(string(readFile(t, docsFile))), " ")
		for _, row := range rows {
			if !strings.Contains(docs, strings.ReplaceAll(row, "\t", " ")) {
				t.Errorf("%s lacks the row %q; run the tests with -update", docsFile, row)
			}
		}
		return
	}
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, strings.Join(rows, "\n"))
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	checkDocs(t, section, text.String())
}

// parallelUnlessUpdating keeps two tests from rewriting the docs at once.
func parallelUnlessUpdating(t *testing.T) {
	if !*update {
		t.Parallel()
	}
}

func percent(x float64) string {
	if math.IsNaN(x) {
		return "-"
	}
	return fmt.Sprintf("%.1f%%", 100*x)
}

// usage is what one tenant got.
type usage struct{ weight, amount float64 }

// shareError is the largest relative difference between a tenant's share and its weight's.
func shareError(tenants []usage) float64 {
	if len(tenants) < 2 {
		return math.NaN()
	}
	var all usage
	for _, u := range tenants {
		all.weight, all.amount = all.weight+u.weight, all.amount+u.amount
	}
	worst := 0.0
	for _, u := range tenants {
		worst = max(worst, math.Abs(u.amount/all.amount/(u.weight/all.weight)-1))
	}
	return worst
}

// backlog returns ten minutes in which the streams never run out of work. They are due
// entries, or with waiters above 0 that many waiting callers each.
func backlog(waiters int, streams ...string) string {
	text, workers := "duration: 10m\nseed: 1\nstreams:\n", ""
	for i, s := range streams {
		text += fmt.Sprintf("- {name: s%d, %s}\n", i, s)
		workers += fmt.Sprintf("- {name: w%d, kind: wait, count: %d, max_wait: 1m, streams: [s%d]}\n", i, waiters, i)
	}
	if waiters == 0 {
		workers = "- {name: w, kind: long_poll, count: 40}\n"
	}
	return text + "workers:\n" + workers
}

// Backlogged tenants get their weighted share within 5% over ten minutes, at 98% utilization.
func TestFairnessUnits(t *testing.T) {
	mark.Slow(t, "simulates long workloads")
	parallelUnlessUpdating(t)
	const (
		tokens = "{name: tokens, scope: POOL, capacity: 2000, refill: 200, period: 1s}"
		cost   = "fairness: {unit: COST}, buckets: [" + tokens + "]"
		slots  = "fairness: {unit: TIME}, max_active: 10"
		models = "lanes: [{name: all}], categories: {large: all, small: all}, fairness: {unit: COST}, buckets: [" + tokens +
			", {name: large, scope: POOL, categories: [large], capacity: 2000, period: 1s, refill: "
	)
	// A tenant named w3 has weight 3. One named other is left out of the shares.
	few, many := "arrivals: {burst: {count: 1300}}, ", "arrivals: {burst: {count: 13000}}, "
	cheap, costly := many+"cost: 10, work: 200ms, tenant: ", few+"cost: 1000, work: 200ms, tenant: "
	short, long := many+"work: 500ms, tenant: ", few+"work: 30s, tenant: "
	honest, understated := few+"cost: 100, work: 200ms, tenant: ", few+"cost: 1, actual_cost: 100, work: 200ms, tenant: "
	large, small := "category: large, "+honest, "category: small, "+honest
	// Both tenants use both categories, and a category's bucket is close to binding.
	mixed := []string{"category: large, " + costly + "a", "category: small, " + costly + "a", "category: large, " + cheap + "b", "category: small, " + cheap + "b"}
	near := "lanes: [{name: all}], categories: {large: all, small: all}, fairness: {unit: COST}, buckets: [" + tokens +
		", {name: large, scope: POOL, categories: [large], charge: PERMIT, capacity: 5, refill: 1, period: 1s}"
	both := ", {name: small, scope: POOL, categories: [small], charge: PERMIT, capacity: 500, refill: 500, period: 1s}]"
	tests := []struct {
		name, pool, workload string
		unfair               bool
	}{
		{"GRANT, costs 100:1", "buckets: [" + tokens + "]", backlog(0, costly+"a", cheap+"b"), true},
		{"COST, costs 100:1", cost, backlog(0, costly+"a", cheap+"b"), false},
		{"COST, costs 100:1, waiting", cost, backlog(20, costly+"a", cheap+"b"), false},
		{"COST, costs 100:1:1, weights 3:1:3", cost, backlog(0, costly+"w3", cheap+"b", cheap+"w3b"), false},
		{"COST, costs 100:1, weights 1:3, waiting", cost, backlog(20, costly+"a", cheap+"w3"), false},
		{"COST, estimate 1 for 100", cost, backlog(0, understated+"a", honest+"b"), false},
		{"COST, estimate 1 for 100, waiting", cost, backlog(20, understated+"a", honest+"b"), false},
		{"COST, estimate 1000 for 100", cost, backlog(0, "actual_cost: 100, "+costly+"a", honest+"b"), false},
		{"COST, estimate 1000 for 100, waiting", cost, backlog(20, "actual_cost: 100, "+costly+"a", honest+"b"), false},
		{"COST, one category each, weights 3:1", models + "200}]", backlog(0, large+"w3", small+"b"), false},
		{"COST, two categories against one", models + "200}]", backlog(0, large+"a", small+"a", small+"b"), false},
		{"COST, two categories against one, waiting", models + "200}]", backlog(5, large+"a", small+"a", small+"b"), false},
		{"COST, one of the two blocked", models + "10}]", backlog(0, large+"a", small+"a", small+"b"), false},
		{"COST, one of the two blocked, waiting", models + "10}]", backlog(5, large+"a", small+"a", small+"b"), false},
		{"COST, one of the two held to a quarter", models + "50}]", backlog(0, large+"a", small+"a", small+"b"), false},
		{"COST, costs 100:1 in two categories", near + "]", backlog(0, mixed...), false},
		{"COST, the same, a bucket each, waiting", near + both, backlog(5, mixed...), false},
		{"COST, within a blocked category, weights 1:3", models + "80}]", backlog(0, large+"a", large+"w3", small+"other"), false},
		{"GRANT, durations 60:1", "max_active: 10", backlog(0, long+"a", short+"b"), true},
		{"TIME, durations 60:1", slots, backlog(0, long+"a", short+"b"), false},
		{"TIME, durations 60:1, waiting", slots, backlog(20, long+"a", short+"b"), false},
		{"TIME, durations 60:1, weights 3:1", slots, backlog(0, long+"w3", short+"b"), false},
		{"TIME, durations 60:1, weights 1:3, waiting", slots, backlog(20, long+"a", short+"w3"), false},
		{"TIME, exponential durations 60:1", slots, backlog(0, few+"work: {exponential: 30s}, tenant: a", many+"work: {exponential: 500ms}, tenant: b"), false},
	}
	rows := []string{"UNIT AND WORKLOAD\tSHARE ERROR\tUTILIZATION"}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			policy := "pools: [{name: p, tenants: {overrides: [{id: w3, weight: 3}, {id: w3b, weight: 3}]}, " + test.pool + "}]"
			p := replay(t, policy, test.workload).report(10).Pools[0]
			var tenants []usage
			for _, row := range slices.DeleteFunc(p.Tenants, func(r TenantReport) bool { return r.Tenant == "other" }) {
				if row.Left == 0 {
					t.Errorf("%s ran out of work", row.Tenant)
				}
				u := usage{float64(row.Weight), row.Cost}
				if p.SlotUse != nil {
					u.amount = row.SlotSeconds
				}
				tenants = append(tenants, u)
			}
			use := p.SlotUse
			if use == nil {
				use = &p.Buckets[0].Use
			}
			off := shareError(tenants)
			if fair := off <= 0.05; fair == test.unfair || *use < 0.98 {
				t.Errorf("share error %s at %s utilization: %v", percent(off), percent(*use), tenants)
			}
			rows = append(rows, test.name+"\t"+percent(off)+"\t"+percent(*use))
		})
	}
	publish(t, "Cost and slot time", rows)
}
