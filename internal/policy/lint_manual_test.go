package policy_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// expectedRemarks are the fields with a remark in a policy whose page shows a mistake on purpose.
var expectedRemarks = map[string]string{
	"docs/start/first-policy.md, block 1": "pools[0].tenants.defaults pools[0]", // the next step adds the limit per tenant
}

// People copy these policies. docs/profiles is left out: its experiments omit limits in order to measure the scheduler.
func TestLintHasNoRemarkOnTheManualAndTheExamples(t *testing.T) {
	root, checked := os.DirFS("../.."), 0
	for _, top := range []string{"README.md", "docs", "examples", "client/python/examples", "cmd/admitd/internal/node/sample.yaml"} {
		err := fs.WalkDir(root, top, func(name string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case name == "docs/profiles" || d.Name() == "node_modules" || (d.IsDir() && strings.HasPrefix(d.Name(), ".")):
				return fs.SkipDir
			case path.Ext(name) != ".md" && path.Ext(name) != ".yaml":
				return nil
			}
			data, err := fs.ReadFile(root, name)
			if path.Ext(name) == ".yaml" {
				checked += checkNoRemarks(t, name, data)
			}
			for i, block := range yamlBlock.FindAllSubmatch(data, -1) {
				checked += checkNoRemarks(t, fmt.Sprintf("%s, block %d", name, i+1), block[1])
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if checked < 50 {
		t.Errorf("found only %d policies", checked)
	}
}

var policyOrScenario = regexp.MustCompile(`(?m)^(policy:\n +)?pools:`)

// checkNoRemarks lints a policy, or that of a scenario. It returns 1 if the file has one, and otherwise 0.
func checkNoRemarks(t *testing.T, name string, file []byte) int {
	t.Helper()
	start := policyOrScenario.Find(file)
	if start == nil {
		return 0
	}
	if bytes.HasPrefix(start, []byte("policy:")) {
		var scenario struct{ Policy yaml.Node }
		err := yaml.Unmarshal(file, &scenario)
		if err == nil {
			file, err = yaml.Marshal(&scenario.Policy)
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	warnings, suggestions := remarks(t, file)
	var fields []string
	for _, p := range append(warnings, suggestions...) {
		fields = append(fields, p.Field)
	}
	if strings.Join(fields, " ") != expectedRemarks[name] {
		t.Errorf("%s: got the warnings %v and the suggestions %v", name, warnings, suggestions)
	}
	return 1
}
