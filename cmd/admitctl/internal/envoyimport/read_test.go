package envoyimport_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitctl/internal/envoyimport"
)

func read(texts ...string) (*envoyimport.Imported, error) {
	return envoyimport.Read(func(yield func(envoyimport.File, error) bool) {
		for _, text := range texts {
			if !yield(envoyimport.File{Name: "config.yaml", Data: []byte(text)}, nil) {
				return
			}
		}
	})
}

// repeated joins n copies of a text, with # replaced by the copy's number.
func repeated(n int, text string) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i)))
	}
	return b.String()
}

const (
	head      = "domain: d\ndescriptors:\n"
	twice     = "{unit: day, requests_per_unit: 2}"
	userTwice = "- {key: user, rate_limit: " + twice + "}\n"
	configMap = "{kind: ConfigMap, data: {LOG: debug, d.yaml: \"domain: d\\ndescriptors: [{key: user, rate_limit: " + twice + "}]\"}}"
)

func TestTakesWhatTheReferenceTakes(t *testing.T) {
	for name, c := range map[string]struct {
		file          string
		passes, notes int
	}{
		"anchor":            {head + "- {key: team, rate_limit: &l " + twice + "}\n- {key: user, rate_limit: *l}", 2, 0},
		"merge, then a key": {head + "- &t {key: team, rate_limit: " + twice + "}\n- {<<: *t, key: user, rate_limit: {requests_per_unit: 3}}", 3, 0},
		"key, then a merge": {head + "- {key: team, rate_limit: &l " + twice + "}\n- {key: user, rate_limit: {requests_per_unit: 3, <<: *l}}", 2, 0},
		"list of merges":    {head + "- {key: user, rate_limit: {<<: [{requests_per_unit: 4}, " + twice + "]}}", 4, 0},
		"yes":               {head + "- {key: user, shadow_mode: yes, rate_limit: " + twice + "}", free, 0},
		"Off, underscores":  {head + "- {key: user, shadow_mode: Off, rate_limit: {unit: Day, requests_per_unit: 1_2}}", 12, 0},
		"octal":             {head + "- {key: user, rate_limit: {unit: day, requests_per_unit: 010}}", 8, 1},
		"value stays text":  {head + "- {key: user, value: 007, rate_limit: " + twice + "}", 2, 0},
		"metadata":          {head + "- {key: user, metadata: {a: [b]}, rate_limit: " + twice + "}", 2, 1},
		"empty replaces":    {head + "- {key: user, rate_limit: {unit: day, requests_per_unit: 2, replaces: []}}", 2, 0},
		"misplaced key":     {head + "- {key: user, rate_limit: {unit: day, requests_per_unit: 2, shadow_mode: true}}", 2, 1},
		"no unit":           {head + "- {key: user, rate_limit: {unit: none, unlimited: on}}", free, 0},
		"byte-order mark":   {"\ufeff" + head + userTwice, 2, 0},
		"JSON":              {`{"domain":"d","descriptors":[{"key":"a\/b"},{"key":"user","rate_limit":{"unit":"day","requests_per_unit":2}}]}`, 2, 0},
		"documents":         {"---\n" + head + "- {key: team}\n---\n---\n" + head + userTwice + "---\n", 2, 1},
		"ConfigMap":         {"kind: Service\n---\n" + configMap, 2, 2},
		"other objects":     {"{kind: Secret, data: {a: YQ==}}\n---\n{kind: Service, spec: {selector: {app: ratelimit}}}\n---\n" + head + userTwice, 2, 2},
		"key given twice":   {head + "- {key: team}\ndescriptors:\n" + userTwice, 2, 1},
		"List":              {"kind: List\nitems: [" + configMap + "]", 2, 1},
		"long allow list":   {head + repeated(20_000, "- {key: team, value: t#}\n") + userTwice, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, c.file)
			s.want("a user", s.most(d("user=007")), c.passes)
			if len(s.Lost) > 0 || len(s.Notes) != c.notes {
				t.Errorf("lost %v, notes %v, want %d notes", s.Lost, s.Notes, c.notes)
			}
		})
	}
}

func TestUnreadLimitsAreLost(t *testing.T) {
	for _, object := range []string{
		"kind: RateLimitConfig", "{kind: ConfigMap, binaryData: {a: YQ==}}",
		"{kind: BackendTrafficPolicy, spec: {rateLimit: {type: Global}}}", "{kind: EnvoyFilter, spec: {patches: [{rate_limits: []}]}}",
		"{kind: Secret, stringData: {a: 'domain: d'}}", "{kind: Secret, data: {a: ZG9tYWluOiBk}}",
	} {
		if s := serve(t, head+"---\n"+object); len(s.Lost) != 1 {
			t.Errorf("%s: lost %v", object, s.Lost)
		}
	}
	s := serve(t, head+repeated(150, "- {key: k#, quota_mode: true}\n"))
	if len(s.Lost) != envoyimport.MaxProblems || s.Omitted != 50 {
		t.Errorf("%d lost and %d omitted", len(s.Lost), s.Omitted)
	}
}

func TestRefusals(t *testing.T) {
	descriptors, merges := head+"- &a0 {key: k}\n", head+"- &a0 {key: k}\n"
	for i := range 20 {
		descriptors += fmt.Sprintf("- &a%d {key: k, descriptors: [%s]}\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 9))
		merges += fmt.Sprintf("- &a%d {<<: [%s]}\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 9))
	}
	for _, c := range []struct{ file, want string }{
		{head + repeated(20_000, "- {key: k, value: v#, rate_limit: "+twice+"}\n"), "needs at least 20000 rules"},
		{head + repeated(2000, "- {key: user, value: v#}\n") + userTwice, "a pool has at most 1000"},
		{repeated(600, "---\ndomain: d#\ndescriptors: [{key: k, value: "+strings.Repeat("v", 500)+", rate_limit: "+twice+"}]\n"), "exceeds its limit"},
		{descriptors, "at most 50000 descriptors"},
		{merges, "at most 1000000 values"},
		{head + "- &a {key: k, descriptors: [*a]}", "levels of nesting"},
		{head + "- &a {<<: *a}", "levels of nesting"},
		{"&a {kind: List, items: [*a]}", "levels of nesting"},
		{strings.Repeat("[", 100_000), "not valid YAML"},
		{strings.Repeat(" ", envoyimport.MaxFileBytes+1), "at most 2097152 bytes"},
		{head + "- key: " + strings.Repeat("k", 2000), "at most 1024 bytes"},
		{head + repeated(5000, "- {key: k#, wrong: 1}\n"), "too many errors"},
		{head + "- {key: k, rate_limit: {unit: day, requests_per_unit: 10.000}}", "expected a whole number"},
		{head + "- {key: k, rate_limit: {unit: day, name: a, replaces: [{name: a}]}}", "cannot replace itself"},
		{"kind: ConfigMap\ndata:\n  a.yaml: |\n    domain: d\n    descriptors: 1", "config.yaml[a.yaml]:2:14: expected a list"},
		{"descriptors: [", "config.yaml:1:15: not valid YAML"},
		{"kind: ConfigMap\ndata:\n  a.yaml: |\n    descriptors: [\n", "config.yaml[a.yaml]:1:15: not valid YAML"},
		{"domain: d\rdescriptors: \x01", "config.yaml:2:14: not valid YAML"},
		{head + "- {key: k, value: a\ufffd}", "U+FFFD"},
		{"kind: Service", "found no rate limit configuration"},
		{"", "found no rate limit configuration"},
	} {
		_, err := read(c.file)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Count(err.Error(), "\n") > envoyimport.MaxProblems {
			t.Errorf("%.80q: got %.300v, want %s", c.file, err, c.want)
		}
	}
	comment := "#" + strings.Repeat("x", envoyimport.MaxFileBytes-2) + "\n"
	if _, err := read(comment, comment, comment, comment, comment, comment, comment, comment, head); err == nil ||
		!strings.Contains(err.Error(), "in all files") {
		t.Errorf("16 MiB and one more file: %v", err)
	}
}
