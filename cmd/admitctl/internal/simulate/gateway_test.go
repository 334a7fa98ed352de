package simulate

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitctl/internal/recording"
	"github.com/admitd/admit/internal/dev/mark"
)

const (
	edgePool = `buckets: [
  {name: site, scope: POOL, capacity: 100, refill: 100, period: 10s},
  {name: rate, scope: TENANT, capacity: 3, refill: 3, period: 10s},
  {name: exports, scope: TENANT, capacity: 1, refill: 1, period: 10s},
  {name: address, scope: KEY, key: descriptor, capacity: 4, refill: 4, period: 10s}],
envoy: {rules: [
  {name: health, match: {path: /healthz}, unlimited: true, replaces: [customer, address]},
  {name: customer, match: {customer: "*"}, tenant: "{customer}", buckets: [site, rate]},
  {name: exports, match: {customer: "*", path: "/export*"}, tenant: "{customer}", buckets: [exports]},
  {name: address, match: {ip: "*"}, buckets: [address]}]}`
	edgeDescriptors = "customer=header:tenant/customer=header:tenant,path=path:path/ip=address:ip/path=path:path"
)

func atGateway(t *testing.T, csv, descriptors, pool string) *Replay {
	t.Helper()
	rp := recorded(t, csv, pool)
	var err error
	rp.Traffic, err = recording.Read(t.Context(), []string{"-"}, recording.Options{Descriptors: descriptors, Stdin: strings.NewReader(csv)})
	if err != nil {
		t.Fatal(err)
	}
	return rp
}

func TestReplayAppliesAGatewaysRules(t *testing.T) {
	csv := rowsAfterNoon("tenant,ip,path,duration",
		// A refused export takes nothing from acme's rate, and a health check is not limited.
		"1 acme,192.0.2.1,/export,9s", "1 acme,192.0.2.1,/export/2,9s", "1 acme,192.0.2.1,/,9s", "1 acme,192.0.2.1,/,9s", "1 acme,192.0.2.2,/,9s", "1 acme,192.0.2.1,/healthz,9s",
		// Three customers share an address's last token.
		"1 b,192.0.2.1,/,9s", "1 c,192.0.2.1,/,9s", "1 d,192.0.2.1,/,9s", "12 acme,192.0.2.1,/export,9s")
	r := reportsOf(t, atGateway(t, csv, edgeDescriptors, edgePool+", max_active: 1"))[0]
	wantInText(t, r, "4 of 10 requests refused", "acme 7 2 (28.6%) exports 1, rate 1", "b 1 0", "c 1 1 (100%) address 1", "site 2.4% 8 of 100 per 10s",
		"rate 4 tenants, per 10s 1 5 5 5", "rate acme 1 exports acme 1 address address/192.0.2.1 2")
	if len(r.Doubts) > 0 {
		t.Errorf("got the doubts %q", r.Doubts)
	}
}

func TestReplayFoldsPathsAsForwardAuthDoes(t *testing.T) {
	csv := rowsAfterNoon("tenant,path", "1 acme,/export", "1 acme,/EXPORT", "1 acme,/;a/export")
	for source, want := range map[string]string{"path": "2 of 3 requests refused", "header": "acme 3 0"} {
		wantInText(t, reportsOf(t, atGateway(t, csv, "customer=header:tenant,path="+source+":path", edgePool))[0], want)
	}
}

func TestReplayDoubts(t *testing.T) {
	const quota = "buckets: [{name: b, scope: TENANT, capacity: 9, window: %s}]"
	hour := rowsAfterNoon("tenant,ip,path", "1 a,192.0.2.1,/", "3590 a,192.0.2.1,/")
	for name, c := range map[string]struct{ pool, csv, descriptors, want string }{
		"an hour of a month":      {pool: fmt.Sprintf(quota, "MONTH"), want: "only 0.1% of the month of the bucket b"},
		"an hour of an hour":      {pool: fmt.Sprintf(quota, "HOUR")},
		"two halves of hours":     {pool: fmt.Sprintf(quota, "HOUR"), csv: rowsAfterNoon("tenant", "1801 a", "5399 a"), want: "only 50% of the hour"},
		"a long period":           {pool: "buckets: [{name: b, scope: TENANT, capacity: 9, refill: 9, period: 10h}]", want: "only 10% of the period 10h"},
		"whole seconds":           {pool: "buckets: [{name: b, scope: TENANT, capacity: 9, refill: 9, period: 1s}]", want: "stdin: times have only whole seconds"},
		"times that may be ends":  {pool: "max_active: 5", csv: "time,tenant,duration\n1797336001.5,a,1s", want: "--time-is end"},
		"ends that do not matter": {csv: rowsAfterNoon("tenant,duration", "1 a,1s")},
		"a file's own":            {csv: rowsAfterNoon("note", "1 x"), want: "stdin: it has no tenant column"},
		"no descriptors":          {pool: strings.Replace(edgePool, "scope: KEY, key: descriptor", "scope: TENANT", 1), want: "Pass --descriptors"},
		"rules without a hit":     {pool: edgePool, descriptors: edgeDescriptors, want: "matched no request: health, exports."},
		"descriptors, no rule":    {pool: fmt.Sprintf(quota, "HOUR"), descriptors: edgeDescriptors, want: "no gateway rules"},
	} {
		if c.csv == "" {
			c.csv = hour
		}
		rp := atGateway(t, c.csv, c.descriptors, c.pool)
		rp.WorkloadFile, rp.WorkloadData = "w.yaml", []byte("expect: [sheds: {at_most: 0}]")
		r := reportsOf(t, rp)[0]
		if len(r.Doubts) != min(len(c.want), 1) || !strings.Contains(strings.Join(r.Doubts, ""), c.want) || r.Checks[0].Doubts != len(r.Doubts) {
			t.Errorf("%s: got %q and %+v, want %q", name, r.Doubts, r.Checks, c.want)
		} else if c.want != "" && name != "no descriptors" {
			wantInText(t, r, "do not wait doubt: "+r.Doubts[0]+" pool p:", "got 0 (with 1 doubt, listed above)")
		}
	}
}

func TestAnExpectationFailsUnlessTheGatewayRulesWereApplied(t *testing.T) {
	for descriptors, want := range map[string]string{"": "pass --descriptors", "custmer=header:tenant": "correct --descriptors", "customer=header:tenant": "0"} {
		rp := atGateway(t, rowsAfterNoon("tenant", "1 a"), descriptors, edgePool)
		rp.WorkloadFile, rp.WorkloadData = "w.yaml", []byte("expect: [sheds: {at_most: 0}]")
		if c := reportsOf(t, rp)[0].Checks[0]; c.Holds != (want == "0") || !strings.HasSuffix(c.Got, want) {
			t.Errorf("--descriptors %q: got %+v, want %s", descriptors, c, want)
		}
	}
}

func TestTheChartNamesTheBusiestTenantOfEachStep(t *testing.T) {
	csv := rowsAfterNoon("tenant", "1 a", "2 b", "3 b", "4 c", "61 b", "62 c", "63 c", "64 c", "1800 a")
	got := reportsOf(t, recorded(t, csv, "buckets: [{name: b, scope: TENANT, capacity: 9, window: MINUTE}]"))[0].Pools[0].Charts.Demand[0].Holders
	if want := []string{"b", "c", "", "a"}; !slices.Equal(slices.Compact(got), want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestADescriptorThatNoRuleHasIsADoubt(t *testing.T) {
	r := reportsOf(t, atGateway(t, rowsAfterNoon("tenant", "1 a"), "custmer=header:tenant", edgePool))[0]
	wantInText(t, r, "No rule has the keys of the descriptor custmer")
}

// Tenant n sends n requests in one minute, and one in the next.
func TestThePercentilesOfPeaksTellWhomALimitHits(t *testing.T) {
	mark.Slow(t, "replays 20,000 requests twice")
	var rows []string
	for n := 1; n <= 200; n++ {
		for range n {
			rows = append(rows, fmt.Sprintf("1 t%d,u%d", n, n%2))
		}
		rows = append(rows, fmt.Sprintf("61 t%d,u", n))
	}
	run := func(bucket string) PoolReport {
		return reportsOf(t, recorded(t, rowsAfterNoon("tenant,user", rows...), "buckets: [{name: b, window: MINUTE, "+bucket+"}]"))[0].Pools[0]
	}
	want := []PeakPercentiles{{Limit: "b", Scope: "TENANT", Count: 200, Period: "per minute", P50: 100, P90: 180, P99: 198, Max: 200}}
	pool := run("scope: TENANT, capacity: 198")
	if !reflect.DeepEqual(pool.Peaks, want) || pool.TenantsRefused != 2 || pool.Charts.Demand[0].Busiest != "t200" {
		t.Errorf("got %+v with %d tenants refused, want %+v with 2", pool.Peaks, pool.TenantsRefused, want)
	}
	keys := run("scope: KEY, key: user, capacity: 198").RefusedKeys
	if want := []RefusedKey{{"b", "t200", "u0", 2}, {"b", "t199", "u1", 1}}; !reflect.DeepEqual(keys, want) {
		t.Errorf("got %+v, want %+v", keys, want)
	}
}

func TestShortSpan(t *testing.T) {
	for span, want := range map[string]string{"167h58m28.317s": "6d23h58m", "2h0m1.7s": "2h0m2s", "1.5s": "1.5s"} {
		if got := (&Report{Span: span}).ShortSpan(); got != want {
			t.Errorf("%s: got %s, want %s", span, got, want)
		}
	}
}

func TestTheTimeBetweenTwoFilesIsNotCovered(t *testing.T) {
	var files []string
	for i, second := range []int{1, 3590} {
		files = append(files, filepath.Join(t.TempDir(), fmt.Sprint(i, ".csv")))
		if err := os.WriteFile(files[i], []byte(rowsAfterNoon("tenant", fmt.Sprint(second, " a"))), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	rp := recorded(t, rowsAfterNoon("tenant", "1 a"), "buckets: [{name: b, scope: TENANT, capacity: 9, window: HOUR}]")
	var err error
	if rp.Traffic, err = recording.Read(t.Context(), files, recording.Options{}); err != nil {
		t.Fatal(err)
	}
	wantInText(t, reportsOf(t, rp)[0], "only <0.1% of the hour")
}
