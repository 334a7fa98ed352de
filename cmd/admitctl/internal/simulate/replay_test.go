package simulate

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitctl/internal/recording"
)

// noon is a whole minute, in Unix seconds.
const noon = 1_797_336_000

// recorded returns a replay of a CSV file under policies whose pool p has these fields.
func recorded(t *testing.T, csv string, pools ...string) *Replay {
	t.Helper()
	traffic, err := recording.Read(t.Context(), []string{"-"}, recording.Options{Meters: []string{"m", "other"}, Keys: []string{"user"}, Stdin: strings.NewReader(csv)})
	if err != nil {
		t.Fatal(err)
	}
	rp := &Replay{Traffic: traffic, Pool: "p"}
	for i, fields := range pools {
		rp.Policies = append(rp.Policies, PolicyFile{fmt.Sprint("policy", i), loadPolicy(t, []byte("pools: [{name: p, "+fields+"}]"))})
	}
	return rp
}

// rowsAfterNoon makes a CSV file of rows that start with their second.
func rowsAfterNoon(header string, rows ...string) string {
	csv := "time," + header + "\n"
	for _, row := range rows {
		var second int
		var rest string
		_, _ = fmt.Sscan(row, &second, &rest)
		csv += fmt.Sprintf("%d,%s\n", noon+second, rest)
	}
	return csv
}

func reportsOf(t *testing.T, rp *Replay) (reports []*Report) {
	t.Helper()
	workloads, err := rp.Workloads()
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range workloads {
		r, err := w.Run(t.Context(), 100)
		if err != nil {
			t.Fatal(err)
		}
		reports = append(reports, r)
	}
	return reports
}

// wantInText checks the report's text for parts, with any run of spaces as one.
func wantInText(t *testing.T, r *Report, parts ...string) {
	t.Helper()
	var text strings.Builder
	if err := r.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(text.String()), " "), part) {
			t.Errorf("the report lacks %q:\n%s", part, &text)
		}
	}
}

func TestReplayOfAMinuteWindowEqualsAPlainCount(t *testing.T) {
	const limit = 20
	for seed := range uint64(5) {
		draw := rand.New(rand.NewPCG(seed, 0))
		var rows []string
		var counts [8][31]int64
		for range 4000 { // out of order, and with many on the first second of a minute
			tenant, second := draw.IntN(1+draw.IntN(len(counts))), 20+10*draw.IntN(180)
			rows = append(rows, fmt.Sprint(second, " t", tenant))
			counts[tenant][second/60]++
		}
		pool := reportsOf(t, recorded(t, rowsAfterNoon("tenant", rows...), "buckets: [{name: b, scope: TENANT, capacity: 20, window: MINUTE}]"))[0].Pools[0]
		if len(pool.Tenants) != len(counts) || !slices.IsSortedFunc(pool.Tenants, func(a, b TenantReport) int { return int(b.Refused - a.Refused) }) {
			t.Fatalf("seed %d: want all tenants, the most refused first: %+v", seed, pool.Tenants)
		}
		for _, row := range pool.Tenants {
			minutes, refused := counts[row.Tenant[1]-'0'][:], int64(0)
			for _, n := range minutes {
				refused += max(n-limit, 0)
			}
			if row.Refused != refused || row.Grants != row.Requests-refused || row.Peak.Asked != slices.Max(minutes) {
				t.Errorf("seed %d: %s has %+v, want %d refused and a peak of %d", seed, row.Tenant, row.Impact, refused, slices.Max(minutes))
			}
		}
	}
}

func TestReplayReports(t *testing.T) {
	const (
		perSecond = "buckets: [{name: b, scope: POOL, capacity: 1, refill: 1, period: 1s}]"
		budget    = "buckets: [{name: b, scope: POOL, capacity: 100, one_shot: true}]"
		lanes     = ", lanes: [{name: high}, {name: low}], categories: {urgent: high, bulk: low}"
	)
	for name, c := range map[string]struct {
		pool, csv, workload string
		wait                time.Duration
		tenants             []admission.TenantPolicy
		want                []string
	}{
		"refused at once": {pool: perSecond, csv: rowsAfterNoon("tenant", "0 a", "0 a", "3 a"),
			want: []string{"a 3 1 (33.3%) b 1 -", "b 50% 2 of 1 per 1s", Caveat}},
		"waits outlast the recording": {pool: perSecond, wait: 2500 * time.Millisecond, csv: rowsAfterNoon("tenant", "0 a", "0 a", "0 a", "0 a"),
			want: []string{"a 4 1 (25%) b 1 1s 2s 2s"}},
		"urgent work goes first": {pool: perSecond + lanes, wait: time.Minute, csv: rowsAfterNoon("tenant,category", "0 a,bulk", "0 a,bulk", "0 z,urgent"),
			want: []string{"a 2 0 - 0s 2s 2s - z 1 0 - 1s 1s 1s"}},
		"an estimate is held for the duration": {pool: budget, csv: rowsAfterNoon("tenant,cost,actual_cost,duration", "0 a,80,10,5s", "1 early,80,10,1s", "6 late,80,15,1s"),
			want: []string{"early 1 1 (100%)", "late 1 0", "b 25% 35 of 100 in total"}},
		"a rate check is corrected at once": {pool: budget, csv: rowsAfterNoon("tenant,cost,actual_cost", "0 a,80,10", "0 a,80,10"),
			want: []string{"0 of 2 requests", "b 20%"}},
		"a long request keeps its slot": {pool: "max_active: 1", csv: rowsAfterNoon("tenant,duration", "0 a,10m", "599 z,1s", "601 z,399s"),
			want: []string{"z 2 1 (50%) max_active (POOL_CAP) 1", "max_active 99.9% 2 of 1 at once"}},
		"refused requests are concurrent demand": {pool: "max_active: 1", csv: rowsAfterNoon("tenant,duration", "0 a,9s", "1 a,9s", "2 a,9s", "20 a,1s"),
			want: []string{"3 of 1 at once"}},
		"max_hold": {pool: "max_hold: 30s", csv: rowsAfterNoon("tenant,duration", "0 a,2m", "1 a,9s"), want: []string{"would cut 1 of"}},
		"a plan keeps the policy's override": {pool: "tenants: {plans: {pro: {max_active: 5}}, overrides: [{id: a, max_active: 2}]}",
			tenants: []admission.TenantPolicy{{ID: "a", Plan: "pro"}}, csv: rowsAfterNoon("tenant,duration", "0 a,1s"), want: []string{"1 of 2 at once"}},
		"an unknown tenant": {pool: "tenants: {unknown: REFUSE, overrides: [{id: a, weight: 2}]}", csv: rowsAfterNoon("tenant", "0 former", "1 a"),
			want: []string{"former 1 1 (100%) tenants.unknown (BLOCKED) 1", "a 1 0"}},
		"what would mislead is noted": {pool: "fairness: {unit: COST}, buckets: [{name: b, scope: POOL, concurrent: true, charge: PERMIT, capacity: 99, adaptive: {min: 2}}]",
			csv: rowsAfterNoon("tenant,duration", "0 a,1s"), want: []string{"--column cost=COLUMN", "adaptive bucket b starts low"}},
		"what is not replayed is noted": {csv: rowsAfterNoon("tenant", "0 a"), want: []string{"gateway rules are not applied", "bucket b is never renewed"},
			pool: "buckets: [{name: b, scope: TENANT, capacity: 9, one_shot: true}], envoy: {rules: [{name: e, match: {k: v}, tenant: a, buckets: [b]}]}"},
		"concurrent tokens": {pool: "buckets: [{name: b, scope: POOL, capacity: 10, concurrent: true}]", csv: rowsAfterNoon("tenant,cost,duration", "0 a,2,10s", "5 a,6,5s"),
			want: []string{"b 50% 8 of 10 at once"}},
		"keys and meters": {pool: "buckets: [{name: b, scope: KEY, key: user, meter: m, capacity: 10, window: DAY}]",
			csv:  rowsAfterNoon("tenant,keys.user,costs.m,costs.other", "0 a,x,6,1", "1 a,y,9,1", "2 a,x,6,1"),
			want: []string{"1 of 3 requests", "b: 12 of 10 per day"}},
		"plans": {pool: "buckets: [{name: b, scope: TENANT, capacity: 1, refill: 1, period: 1m}], tenants: {plans: {pro: {buckets: {b: {capacity: 5, refill: 1, period: 1s}}}}}",
			tenants: []admission.TenantPolicy{{ID: "a", Plan: "pro"}}, csv: rowsAfterNoon("tenant", "0 a", "0 a", "0 z", "0 z"),
			want: []string{"z 2 1 (50%) b 1 b: 2 of 1 per 1m a 2 0 - b: 2 of 60 per 1m"}},
		"what does not fit is noted": {csv: rowsAfterNoon("tenant,category", "0 a,odd", "0 a,odd"),
			pool: "enforcement: SHADOW, max_active: 1, buckets: [{name: k, scope: KEY, key: user, capacity: 1, window: DAY}, {name: b, scope: POOL, meter: m, capacity: 1, window: DAY}]",
			want: []string{"1 of 2 requests", "shadow mode", `such as "odd"`, "none has keys.user", "none has costs.m", "none has a duration"}},
		"a campaign of jobs": {pool: perSecond + lanes, wait: time.Minute, csv: rowsAfterNoon("tenant,category", "0 a,urgent", "20 a,urgent"), workload: `
streams: [{name: campaign, tenant: shop, category: bulk, arrivals: {burst: {count: 100, at: 5500ms}}}]
workers: [{name: w, kind: long_poll, count: 1}]
expect: [wait_max: {stream: stdin, at_most: 1s}, left: {tenant: a, at_most: 0}, left: {at_most: 0}]`,
			want: []string{"UNFINISHED", "holds wait_max {stream: stdin}", "holds left {tenant: a}", "BREACH left: want at most 0, got 26"}},
	} {
		t.Run(name, func(t *testing.T) {
			rp := recorded(t, c.csv, c.pool)
			rp.MaxWait, rp.Tenants = c.wait, c.tenants
			if c.workload != "" {
				rp.WorkloadFile, rp.WorkloadData = "w.yaml", []byte(c.workload)
			}
			wantInText(t, reportsOf(t, rp)[0], c.want...)
		})
	}
}

func TestReplayComparesPolicies(t *testing.T) {
	rp := recorded(t, rowsAfterNoon("tenant", "0 same", "1 big", "2 big", "3 big", "4 small"),
		"buckets: [{name: b, scope: TENANT, capacity: 2, window: HOUR}], tenants: {plans: {pro: {weight: 2}}}",
		"buckets: [{name: b, scope: POOL, capacity: 4, window: HOUR}]")
	rp.Tenants = []admission.TenantPolicy{{ID: "big", Plan: "pro"}}
	reports := reportsOf(t, rp)
	reports[0].CompareWith(reports[1], 5)
	wantInText(t, reports[0], "1 better off, 1 worse off, 1 unchanged", "big loses 3 -> 2 0 -> 1", "small gains 0 -> 1 1 -> 0", "policy1: Plans, lanes and buckets")
}

func TestReplayRejectsAWorkloadThatItCannotHonour(t *testing.T) {
	for workload, want := range map[string]string{
		"expect: [fair_bound: true]":                  "cannot check fair_bound",
		"expect: [sheds: {tenant: typo, at_most: 0}]": "unknown tenant",
		"{streams: [{name: s, tenant: t, arrivals: {burst: {count: 1, at: 1m}}}], workers: [{name: w, kind: long_poll, count: 1}]}": "starts after the replay ends",
		"duration: 5s":                "at least the recording's 10s",
		"start: 2030-01-01T00:00:00Z": "before the first recorded request",
	} {
		rp := recorded(t, rowsAfterNoon("tenant", "0 a", "10 a"), "max_active: 1")
		rp.WorkloadFile, rp.WorkloadData = "w.yaml", []byte(workload)
		if _, err := rp.Workloads(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", workload, err, want)
		}
	}
}

func TestReplayCanBeInterrupted(t *testing.T) {
	workloads, _ := recorded(t, rowsAfterNoon("tenant", slices.Repeat([]string{"0 a"}, 2*watchEvery)...), "max_active: 1").Workloads()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := workloads[0].Run(ctx, 1); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestReplayCharts(t *testing.T) {
	c := reportsOf(t, recorded(t, rowsAfterNoon("tenant", "0 a", "1 a", "2 a", "130 a", "7200 a"),
		"buckets: [{name: rate, scope: TENANT, capacity: 2, window: MINUTE}, {name: quota, scope: POOL, capacity: 10, window: DAY}]"))[0].Pools[0].Charts
	got := [][]float64{c.Requests[:4], c.Refused[:4], c.Demand[0].Ratios[:4], c.Demand[1].Ratios[:4]}
	if want := [][]float64{{3, 0, 1, 0}, {1, 0, 0, 0}, {1.5, 0, 0.5, 0}, {0.3, 0.3, 0.4, 0.4}}; c.Step != time.Minute || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v in steps of %v, want %v", got, c.Step, want)
	}
}

func TestATimelineThatIsOutgrownLosesNothing(t *testing.T) {
	line := newTimeline(time.Second)
	sums, maxima := line.sums(), line.maxima()
	for _, at := range []time.Duration{0, time.Second, time.Hour} {
		sums.add(admission.Instant(at), 2)
		maxima.add(admission.Instant(at), 2)
	}
	if got := [...]float64{sums.values[0], maxima.values[0], sums.values[time.Hour/line.step]}; got != [...]float64{4, 2, 2} {
		t.Errorf("got %v", got)
	}
}
