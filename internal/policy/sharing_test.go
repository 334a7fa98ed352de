package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/internal/policy"
)

// These tests cover all_tenants and min_share.

func hostBucket(settings string) string {
	return "buckets: [{name: host, scope: KEY, key: host, capacity: 5, " + settings + "}]"
}

// twoBuckets returns two buckets with all_tenants. The first has the key host.
func twoBuckets(firstCategories, second string) string {
	const common = "scope: KEY, all_tenants: true, capacity: 5, refill: 5, period: 1s"
	return fmt.Sprintf("categories: {a: default, b: default}, buckets: [{name: first, key: host, categories: [%s], %s}, {name: second, %s, %[2]s}]",
		firstCategories, common, second)
}

func poolFile(settings string) []byte { return fmt.Appendf(nil, "pools: [{name: p, %s}]", settings) }

func TestRefusedUsesOfAllTenantsAndMinShare(t *testing.T) {
	const calls = "buckets: [{name: calls, scope: POOL, capacity: 9, refill: 9, period: 1s}], "
	sliding := hostBucket("all_tenants: true, sliding: true, period: 1s")
	for settings, want := range map[string]string{ // an empty text means valid
		sliding: "",
		hostBucket("all_tenants: true, refill: 5, period: 1s"):                                  "",
		hostBucket("all_tenants: true, concurrent: true"):                                       "buckets[0].all_tenants: expected charge: PERMIT",
		twoBuckets("", "key: host"):                                                             "",
		twoBuckets("a", "key: ip, categories: [b]"):                                             "",
		twoBuckets("a, b", "key: ip, categories: [b]"):                                          `buckets[1].all_tenants: expected one key for all_tenants in each category, found "ip" here and "host" in bucket first`,
		twoBuckets("", "key: ip, categories: [b]"):                                              "buckets[1].all_tenants: expected one key",
		twoBuckets("a, b", "key: host, categories: [b, a]"):                                     "",
		twoBuckets("", "key: host, categories: [b]"):                                            "buckets[1].all_tenants: expected the same categories as bucket first",
		twoBuckets("a", "key: host, categories: [b]"):                                           "buckets[1].all_tenants: expected the same categories as bucket first",
		twoBuckets("a", "key: ip"):                                                              "buckets[1].all_tenants: expected one key",
		hostBucket("all_tenants: true, concurrent: true, charge: PERMIT"):                       "",
		hostBucket("all_tenants: true, window: MINUTE"):                                         "buckets[0].all_tenants: expected no all_tenants on a bucket with a window",
		hostBucket("all_tenants: true, concurrent: true, adaptive: {}"):                         "buckets[0].all_tenants: expected no all_tenants on an adaptive bucket",
		"buckets: [{name: b, scope: TENANT, all_tenants: true, capacity: 1, concurrent: true}]": "buckets[0].all_tenants: expected no all_tenants unless scope is KEY",
		sliding + ", tenants: {overrides: [{id: a, buckets: {host: {capacity: 9}}}]}":           "overrides[0].buckets[host]: expected no override of bucket host",
		sliding + ", tenants: {overrides: [{id: a, buckets: {host/x: {capacity: 9}}}]}":         "overrides[0].buckets[host/x]: expected no override of bucket host",
		sliding + ", tenants: {plans: {pro: {buckets: {host: {capacity: 9}}}}}":                 "plans[pro].buckets[host]: expected no override of bucket host",
		sliding + `, envoy: {rules: [{name: r, match: {k: "*"}, buckets: [host]}]}`:             "rules[0].buckets[0]: expected a bucket without all_tenants",

		"lanes: [{name: a}, {name: b, min_share: 89}, {name: c, min_share: 10}]":                    "",
		calls + "lanes: [{name: a}, {name: b, min_share: 10}, {name: c, leave_tokens: {calls: 1}}]": "",
		calls + "lanes: [{name: a}, {name: b, min_share: 10, leave_tokens: {calls: 0}}]":            "",
		"lanes: [{name: a, min_share: 10}, {name: b}]":                                              "lanes[0].min_share: expected no min_share on the highest lane",
		"lanes: [{name: a}, {name: b, min_share: 0}]":                                               "lanes[1].min_share: expected a percentage from 1 to 99",
		"lanes: [{name: a}, {name: b, min_share: 100}, {name: c, min_share: 10}]":                   "lanes[1].min_share: expected a percentage from 1 to 99",
		"lanes: [{name: a}, {name: b, min_share: 90}, {name: c, min_share: 10}]":                    "lanes[2].min_share: expected shares that total at most 99",
		calls + "lanes: [{name: a}, {name: b, min_share: 10, leave_tokens: {calls: 1}}]":            "",
		calls + "lanes: [{name: a}, {name: b, leave_tokens: {calls: 1}}, {name: c, min_share: 10}]": "",

		"fairness: {protect: true}, lanes: [{name: a}, {name: b, min_share: 10}]":         "",
		calls + "fairness: {protect: true}, lanes: [{name: a}, {name: b, min_share: 10}]": `lanes[1].min_share: expected no fairness.protect with a POOL bucket that refills, found bucket "calls"`,
	} {
		got := ""
		if _, _, err := policy.Load("p.yaml", poolFile(settings)); err != nil {
			got = err.Error()
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) || strings.Count(got, "expected") > 1 {
			t.Errorf("%s:\ngot  %s\nwant %s", settings, got, want)
		}
	}
}

func TestMinShareIsLinted(t *testing.T) {
	const sliding, concurrent = "sliding: true, period: 1s", "concurrent: true, charge: "
	for _, c := range []struct{ bucket, lane, want string }{
		{"refill: 9, period: 1s", "leave_slots: 0", ""},
		{"refill: 9, period: 1s", "leave_slots: 0, yield: {above: 5}", "gets nothing while it yields"},
		{sliding, "leave_slots: 0", "set leave_slots on this lane"},
		{sliding, "leave_slots: 1", ""},
		{sliding + ", categories: [otp]", "leave_slots: 0", ""},
		{concurrent + "COST", "leave_slots: 1", "set aside for a large job"},
		{concurrent + "PERMIT", "leave_slots: 1", ""},
	} {
		warnings, _ := remarks(t, poolFile(fmt.Sprintf("max_active: 8, tenants: {defaults: {max_active: 4}}, categories: {otp: high}, "+
			"buckets: [{name: b, scope: POOL, capacity: 9, %s}], lanes: [{name: high}, {name: low, min_share: 10, leave_tokens: {b: 1}, %s}]", c.bucket, c.lane)))
		found := len(warnings) == 1 && warnings[0].Field == "pools[0].lanes[1].min_share" && strings.Contains(warnings[0].Message, c.want)
		if (c.want == "" && len(warnings) > 0) || (c.want != "" && !found) {
			t.Errorf("%+v: got %v", c, warnings)
		}
	}
	warnings, _ := remarks(t, poolFile("categories: {otp: high}, buckets: [{name: b, scope: POOL, capacity: 9, refill: 9, period: 1s}], "+
		"lanes: [{name: high}, {name: low, min_share: 10}]"))
	if len(warnings) != 1 || !strings.Contains(warnings[0].Message, "leave_tokens") {
		t.Errorf("a lane with a share and no reserve got %v, want the advice to leave tokens", warnings)
	}
}

func TestEffectsOfAllTenantsAndMinShare(t *testing.T) {
	own, shared := hostBucket("refill: 5, period: 1s"), hostBucket("refill: 5, period: 1s, all_tenants: true")
	const strict, tenth = "lanes: [{name: a}, {name: b}]", "lanes: [{name: a}, {name: b, min_share: 10}]"
	const lost = "lane b loses its min_share of 10%: a backlog in higher lanes can stop it"
	for _, c := range []struct{ was, is, want string }{
		{"", shared, "bucket host is new: 5 in 1s for each host, across all tenants"},
		{own, shared, "bucket host now limits each host across all tenants: every value starts full and unpaused; runtime overrides of its capacity stop applying"},
		{shared, own, "bucket host now limits each host per tenant, so tenants together can exceed it: every value starts full and unpaused"},
		{shared, shared, ""},
		{strict, tenth, "lane b gets 10% of scarce slots or tokens while it has work: higher lanes lose that much"},
		{tenth, "lanes: [{name: a}, {name: b, min_share: 5}]", "lane b gets 5% of scarce slots or tokens while it has work, was 10%"},
		{tenth, strict, lost},
		{tenth, "lanes: [{name: a}]", lost},
		{tenth, "lanes: [{name: b}, {name: a}]", ""},
		{tenth, tenth, ""},
	} {
		_, was := loadPool(t, c.was)
		_, is := loadPool(t, c.is)
		var got []string
		for _, e := range policy.Effects(was, is, nil) {
			got = append(got, e.Text)
		}
		if !slices.Equal(got, slices.Collect(strings.Lines(c.want))) {
			t.Errorf("from %s to %s:\ngot  %q\nwant %s", c.was, c.is, got, c.want)
		}
	}
}
