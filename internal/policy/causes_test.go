package policy_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/admitd/admit/internal/policy"
)

// interdependent has every field that is checked against another one.
const interdependent = `pools:
- name: p
  max_active: 40
  fairness: {unit: TIME}
  buckets:
  - {name: a, scope: POOL, capacity: 10, refill: 10, period: 1s, charge: COST, share: {max: 5, ttl: 9s, idle_return: 3s, on_loss: SAFE, safe: 2}}
  - {name: b, scope: TENANT, capacity: 10, window: DAY, time_zone: Europe/Berlin}
  - {name: c, scope: KEY, key: user, capacity: 10, refill: 1, period: 1s}
  lanes:
  - {name: high}
  - {name: low, leave_slots: 8, leave_tokens: {a: 2}, yield: {above: 9, resume: 3, above_age: 9s, resume_age: 3s}}
  tenants:
    defaults: {max_active: 20, preferred_active: 5}
    overrides: [{id: t, max_active: 30, preferred_active: 25, buckets: {b: {capacity: 5}}}]
  retry: {base: 2s, max: 9s}
  cadences: [{name: c, base: 2s, max: 9s}]
  envoy: {rules: [{name: r, entries: [{key: user}], buckets: [c], overdraw: true, deny_when_full: true}]}
`

func TestAValueOutOfRangeGivesOneError(t *testing.T) {
	if _, _, err := policy.Load("f", []byte(interdependent)); err != nil {
		t.Fatal(err)
	}
	for pattern, values := range map[string][]string{
		`: (\d+)[,}\n]`:                  {"-5", "9007199254740993"},
		`: (\d+s)`:                       {"0s", "-1s", "99999h"},
		`(?:capacity|max_active): (\d+)`: {"0"},
		`(?:ttl|above_age|base): (\d+s)`: {"1ns"},
		`: ([A-Z]{3,})`:                  {"77"},
		`scope: (\w+)`:                   {"0"},
	} {
		for _, at := range regexp.MustCompile(pattern).FindAllStringSubmatchIndex(interdependent, -1) {
			for _, value := range values {
				_, _, err := policy.Load("f", []byte(interdependent[:at[2]]+value+interdependent[at[3]:]))
				if e, ok := errors.AsType[*policy.FileError](err); !ok || len(e.Problems) != 1 {
					t.Errorf("%s after %q: got %v, want one error", value, interdependent[at[2]-12:at[2]], err)
				}
			}
		}
	}
}

func TestIndependentErrorsAreAllReported(t *testing.T) {
	_, _, err := policy.Load("f", pool("permit_ttl: 0s, max_active: 4, lanes: [{name: a}, {name: b, leave_slots: 8}]"))
	if e, ok := errors.AsType[*policy.FileError](err); !ok || len(e.Problems) != 2 {
		t.Errorf("got %v, want two errors", err)
	}
}

func TestReaderReportsAValueOnce(t *testing.T) {
	root, err := policy.ParseYAML("f", []byte("tenant:\n"))
	if err != nil {
		t.Fatal(err)
	}
	var r policy.Reader
	r.Text(root.Content[1])
	r.Number(root.Content[1], 1, 9)
	if len(r.Problems) != 1 {
		t.Errorf("got %v", r.Problems)
	}
}

func TestDiffIgnoresWhatIsNotStored(t *testing.T) {
	const bucket = "buckets: [{name: b, scope: POOL, capacity: 1, refill: 1, period: 1s%s}]"
	for _, tt := range []struct {
		was, is string
		want    []policy.Change
	}{
		{fmt.Sprintf(bucket, ""), fmt.Sprintf(bucket, ", charge: COST, blocked: false, categories: []"), nil},
		{"lanes: []", "enforcement: ENFORCE, tenants: {unknown: ADMIT, defaults: {}}, fairness: {unit: GRANT}", nil},
		{"lanes: []", "retry: {}, limits: {}, envoy: {}, tenants: {overrides: []}", nil},
		{"lanes: [{name: a, batch: {size: 2}}]", "lanes: [{name: a, leave_slots: 0, batch: {size: 2, linger: 0s}}]", nil},
		{"enforcement: SHADOW", "enforcement: ENFORCE, retry: {}", []policy.Change{{Field: "pools[p].enforcement", Was: "SHADOW", Is: "ENFORCE"}}},
		{"tenants: {unknown: REFUSE}", "tenants: {unknown: ADMIT}", []policy.Change{{Field: "pools[p].tenants.unknown", Was: "REFUSE", Is: "ADMIT"}}},
	} {
		was, _, err1 := policy.Load("was", pool(tt.was))
		is, _, err2 := policy.Load("is", pool(tt.is))
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		if got := policy.Diff(was, is); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.is, got, tt.want)
		}
	}
}
