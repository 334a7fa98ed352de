package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/admitd/admit/internal/policy"
)

func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func TestSizeErrorsNameTheFix(t *testing.T) {
	const bulk = `move them to a CSV or JSON Lines file and run "admitctl tenant set b -f FILE"`
	overrides := func(list string) string { return "pools: [{name: a}, {name: b, tenants: {overrides: [" + list + "]}}]" }
	for _, tc := range []struct{ file, want string }{
		{overrides(numbered("{id: t%099d},", 2600)), "at most 262144 are allowed; 2600 tenant overrides take 270400 of them: " + bulk},
		{overrides(numbered("{id: t%d},", 10_001)), "expected at most 10000, found 10001; " + bulk},
		{"pools: [{name: a, categories: {" + numbered("c%099d: default,", 2600) + "}}]", "at most 262144 are allowed; remove pools"},
		{"pools: [" + strings.Repeat("a,", 300_000) + "]", `expected at most 300000 separators (, : [ { ? and a list's "-"), got 300002`},
		{"pools:\n" + strings.Repeat("-\n", 300_000), "got 300001; if most of it is tenant overrides"},
		{"policy: {pools: []}", `unknown key "policy"`}, // a scenario, not a response
	} {
		if _, _, err := policy.Load("f", []byte(tc.file)); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%.60s: got %.300v, want %s", tc.file, err, tc.want)
		}
	}
}

func TestTimesHaveTheSpellingsOfBulkFiles(t *testing.T) {
	read := func(text string) string {
		var r policy.Reader
		wall := r.Time(&yaml.Node{Kind: yaml.ScalarNode, Value: text})
		return fmt.Sprint(int64(wall), r.Problems)
	}
	const moment = "1896130800000000000 []"
	for text, want := range map[string]string{
		"2030-01-31t23:00:00z":          moment,
		"2030-01-31 23:00Z":             moment,
		"31.01.2030 22:00 -01":          moment,
		"January 31, 2030 11:00 PM UTC": moment,
		"2030-01-31 23:00":              "it has no time zone; end it with",
		"01/02/2030 23:00Z":             "write the date as YYYY-MM-DD",
	} {
		if got := read(text); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
