package policy_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
)

func TestEffectsWarnOfOversizedEntries(t *testing.T) {
	build := func(shared, leave, own int64) admission.Policy {
		return admission.Policy{Pools: []admission.PoolPolicy{{
			Name:  "p",
			Lanes: []admission.LanePolicy{{Name: "high"}, {Name: "low", LeaveTokens: map[string]int64{"shared": leave}}},
			Buckets: []admission.BucketPolicy{
				{Name: "shared", Scope: admission.ScopePool, Capacity: shared, OneShot: true},
				{Name: "own", Scope: admission.ScopeTenant, Capacity: 50, OneShot: true},
			},
			Overrides: []admission.TenantPolicy{{ID: "a", Buckets: map[string]admission.BucketOverride{"own": {Capacity: own}}}},
		}}}
	}
	for name, c := range map[string]struct {
		next    admission.Policy
		entries int64
		want    []string
	}{
		"capacity":         {build(90, 0, 70), 1, []string{": jobs that cost more than 90 in bucket shared"}},
		"leave_tokens":     {build(100, 30, 70), 1, []string{": jobs of lane low that cost more than 70 in bucket shared"}},
		"override removed": {build(100, 0, 0), 1, []string{"a: jobs that cost more than 50 in bucket own"}},
		"raised":           {build(200, 30, 80), 1, nil},
		"no entries":       {build(90, 0, 70), 0, nil},
	} {
		live := map[string]policy.Live{"p": {Entries: c.entries, Tenants: []policy.LiveTenant{{ID: "a"}}}}
		var got []string
		for _, e := range policy.Effects(build(100, 0, 70), c.next, live) {
			if text, ok := strings.CutSuffix(e.Text, " become dead letters (NEVER_GRANTABLE)"); ok {
				got = append(got, e.Tenant+": "+text)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
