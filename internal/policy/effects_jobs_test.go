package policy_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func loadPool(t *testing.T, settings string) (*admitv1.Policy, admission.Policy) {
	t.Helper()
	file, core, err := policy.Load("p.yaml", fmt.Appendf(nil, "pools: [{name: p, %s}]", settings))
	if err != nil {
		t.Fatal(err)
	}
	return file, core
}

func TestDiffOfJobAndGatewaySettings(t *testing.T) {
	const gatewayRules = `buckets: [{name: b, scope: TENANT, capacity: 1, window: DAY}], envoy: {rules: [{name: r, match: {k: "*"}, buckets: [b]%s}]}`
	const kinds = "lanes: [{name: l}], categories: {a: l, b: l, c: l}, worker_categories: "
	const follow = ": existing jobs follow it from their next outcome"
	for _, c := range []struct {
		was, is string
		want    []string
	}{
		{"stop_at_dead_letter: false, finished_jobs: {max_count: 0}", "", []string{
			"pools[p].finished_jobs.max_count: 0 -> 1000000",
			"pools[p].stop_at_dead_letter: false -> true",
			"the last 1000000 finished jobs are now recorded; to record none, set finished_jobs: {max_count: 0}",
			"ordered jobs now wait behind a new dead letter until it is redriven or purged; to let them run, set stop_at_dead_letter: false",
		}},
		{"", "stop_at_dead_letter: false, finished_jobs: {max_count: 0}", []string{
			"pools[p].finished_jobs.max_count: 1000000 -> 0",
			"pools[p].stop_at_dead_letter: true -> false",
			"the record of finished jobs is turned off and deleted",
			"ordered jobs now run past a new dead letter; those that already wait behind one keep waiting",
		}},
		{fmt.Sprintf(gatewayRules, ", keep_tenant_names: false"), fmt.Sprintf(gatewayRules, ""), []string{
			"pools[p].envoy.rules[r].keep_tenant_names: false -> true",
			"rule r now keeps names such as ann@example.com: usage and overrides under their hashes stop applying; to hash them, set keep_tenant_names: false",
		}},
		{fmt.Sprintf(gatewayRules, ", keep_tenant_names: true"), fmt.Sprintf(gatewayRules, ""), nil},
		{"", "stop_at_dead_letter: true, finished_jobs: {max_count: 1000000}", nil},
		{"finished_jobs: {max_count: 10000}", "", []string{"pools[p].finished_jobs.max_count: 10000 -> 1000000"}},
		{"lanes: [{name: a}, {name: b}]", "lanes: [{name: a, retry: {max: 5s}}, {name: b}]", []string{
			"pools[p].lanes[a].retry:  -> {max: 5s}",
			"retry in lane a is 25 attempts with delays of 1s to 5s, was 25 attempts with delays of 1s to 1h" + follow,
		}},
		{"retry: {max_attempts: 1}, lanes: [{name: a, retry: {max_attempts: 9}}]", "retry: {max_attempts: 3}, lanes: [{name: a, retry: {max_attempts: 9}}]", []string{
			"pools[p].retry.max_attempts: 1 -> 3",
			"retry is 3 attempts with delays of 1s to 1h, was 1 attempt" + follow,
		}},
		{kinds + "[a, b]", kinds + "[c, b]", []string{
			"pools[p].worker_categories: a, b -> c, b",
			"workers can now ask for category c",
			"workers that ask for category a get errors instead of jobs; change them first, then apply with --force",
		}},
		{kinds + "[a, b]", kinds + "[b, a]", nil},
		{"cadences: [{name: c, base: 1m}, {name: d, base: 1m}]", "cadences: [{name: c, base: 5s}, {name: d, base: 1m}]", []string{
			"pools[p].cadences[c].base: 1m0s -> 5s",
			"cadence c changes" + follow,
		}},
	} {
		_, was := loadPool(t, c.was)
		file, is := loadPool(t, c.is)
		var got []string
		for _, change := range policy.Diff(policy.ToProto(was), file) {
			got = append(got, fmt.Sprintf("%s: %s -> %s", change.Field, change.Was, change.Is))
		}
		for _, e := range policy.Effects(was, is, nil) {
			got = append(got, e.Text)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("from %q to %q:\n got %q\nwant %q", c.was, c.is, got, c.want)
		}
	}
}
