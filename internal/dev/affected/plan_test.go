package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../.."

func TestPlan(t *testing.T) {
	m, err := loadModule(root)
	if err != nil {
		t.Fatal(err)
	}
	// Each word is a target, a package or a pattern. Those with ! must be absent.
	for file, want := range map[string]string{
		"internal/proxy/provider/usage.go":        "internal/proxy cmd/admitd cmd/admitctl Proxy !admission !raftstore !test-python",
		"internal/proxy/deleted_test.go":          "internal/proxy !cmd/admitd !Proxy",
		"client/python/src/admit/_rpc.py":         "lint-python test-python conformance-python !client !test-typescript",
		"client/typescript/src/cluster.ts":        "lint-typescript test-typescript conformance-typescript !client !test-python",
		"client/wait.go":                          "client internal/proxy internal/sidecar conformance-go !admission",
		"admission/internal/limit/bucket.go":      "admission raftstore/internal/format internal/scenario test-python test-main-e2e !client",
		"internal/scenario/testdata/buckets.yaml": "internal/scenario !internal/proxy !test-python",
		"internal/node/sample.yaml":               "internal/node cmd/admitd test-quick-e2e",
		"docs/reference/policy.md":                "internal/policy internal/dev/archtest Docs !admission",
		"e2e/crash_test.go":                       `e2e Kill9\b !test-main-e2e`,
		"server/status.go":                        "server check-programs",
		"client/typescript/src/bullmq/store.ts":   "lint-typescript test-long-typescript !test-python",
		"go.mod":                                  "admission client tidy-check",
	} {
		p := m.plan([]string{file})
		for word := range strings.FieldsSeq(want) {
			name, absent := strings.CutPrefix(word, "!")
			if (p.targets[name] || p.packages[name] || p.e2e[name]) == absent {
				t.Errorf("%s: want %s in %s", file, word, p.makeArgs())
			}
		}
	}
}

func TestRulesNameWhatExists(t *testing.T) {
	m := &module{root: root}
	var tests []string
	for _, pattern := range []string{"e2e/*_test.go", "e2e/*/*_test.go"} {
		files, _ := filepath.Glob(filepath.Join(root, pattern))
		for _, file := range files {
			tests = append(tests, m.testsIn(strings.TrimPrefix(file, root))...)
		}
	}
	makefile, err := os.ReadFile(filepath.Join(root, "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rules {
		for _, prefix := range r.paths {
			if found, _ := filepath.Glob(root + "/" + prefix + "*"); found == nil {
				t.Errorf("no file begins with %s", prefix)
			}
		}
		for _, target := range r.targets {
			if !regexp.MustCompile(`(?m)^` + target + `:`).Match(makefile) {
				t.Errorf("the Makefile has no target %s", target)
			}
		}
		for _, pattern := range r.e2e {
			if !slices.ContainsFunc(tests, regexp.MustCompile(`^Test(`+pattern+`)`).MatchString) {
				t.Errorf("no end-to-end test matches %s", pattern)
			}
		}
	}
}
