package main

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// A rule adds the checks that no import reveals, because they run a program or read a file.
type rule struct {
	// paths are prefixes of the changed file's path.
	paths []string
	// targets are make targets, and e2e are patterns for the names of end-to-end tests.
	targets, e2e []string
}

// rules are tried in order, and the first that matches applies. A file of the programs without one gets everyProgram.
var rules = []rule{
	// The SDKs' long tests take minutes, so they run only for their own subjects, and nightly.
	{paths: []string{
		"client/python/src/admit/celery", "client/python/src/admit/_celery", "client/python/pyproject.toml",
		"client/python/tests/test_celery", "client/python/tests/test_docs.py", "client/python/tests/test_job_control.py",
		"client/python/tests/test_gunicorn.py",
	}, targets: []string{"lint-python", "test-long-python"}},
	{paths: []string{
		"client/typescript/src/bullmq", "client/typescript/package", "client/typescript/test/bullmq",
		"client/typescript/test/job-control", "client/typescript/test/package",
	}, targets: []string{"lint-typescript", "test-long-typescript"}},
	{paths: []string{"client/testdata/"}, targets: []string{"test-python", "test-typescript"}},
	{paths: []string{"client/python/"}, targets: []string{"lint-python", "test-python", "conformance-python"}},
	{paths: []string{"client/typescript/"}, targets: []string{"lint-typescript", "test-typescript", "conformance-typescript"}},
	{paths: []string{"client/"}, targets: []string{"conformance-go"}, e2e: []string{"Go", "Admittest", "Cancelled", "TheGoClient", "EmbeddedProxy", "WorkersBehindASidecar", "OutboxThroughKills"}},
	{paths: []string{"internal/proxy/"}, e2e: []string{"Proxy", "EmbeddedProxy", "TheLedgerEquals"}},
	{paths: []string{"internal/sidecar/"}, e2e: []string{".*Sidecar"}},
	{paths: []string{"internal/outbox/"}, e2e: []string{".*Outbox"}},
	{paths: []string{"internal/envoy/"}, e2e: []string{".*Envoy", "DocsGateways"}},
	{paths: []string{"internal/node/page/"}, targets: []string{"lint-typescript"}, e2e: []string{"Page"}},
	{paths: []string{"e2e/python/"}, targets: []string{"lint-python", "test-main-e2e"}, e2e: []string{"Page"}},
	{paths: []string{"e2e/"}, targets: []string{"test-main-e2e"}},
	{paths: []string{"deploy/", "docs/alerts/", ".dockerignore"}, e2e: []string{"Helm", "Compose", "Docker", "Systemd", "Monitoring", "Alert"}},
	{paths: []string{"docs/", "README.md"}, targets: []string{"test-python", "test-long-python", "test-long-typescript"},
		e2e: []string{"Docs", "GoQuickStart", "TheEnvoyPage", "AlertsHaveRunbookEntries"}},
	{paths: []string{"examples/campaign/"}, targets: []string{"lint-python", "test-python"}},
	{paths: []string{"examples/webhooks/"}, targets: []string{"lint-python", "test-python"}, e2e: []string{"DocsWebhooks", "WebhookSimulationStart"}},
	{paths: []string{"examples/", "tools/"}, targets: []string{"lint-python", "lint-typescript", "tidy-check"}},
	{paths: []string{"bench/"}, targets: []string{"lint-bench", "test-bench-report"}},
	{paths: []string{"proto/", "buf."}, targets: append([]string{"lint-proto", "breaking", "generate-check"}, everyProgram...)},
	{paths: []string{"go.mod", "go.sum"}, targets: append([]string{"tidy-check"}, everyProgram...)},
}

// everyProgram checks a change to what all clients depend on, such as the engine or the server.
var everyProgram = []string{"check-programs", "test-python", "test-typescript", "test-quick-e2e", "test-main-e2e"}

// archtest checks the whole tree, so any file can affect it.
const archtest = "internal/dev/archtest"

type set map[string]bool

func (s set) add(items ...string) {
	for _, item := range items {
		s[item] = true
	}
}

func (s set) sorted() []string { return slices.Sorted(maps.Keys(s)) }

// plan is what checks a change. packages are linted, and tested unless they are end-to-end tests.
type plan struct{ targets, packages, e2e set }

func (m *module) plan(files []string) plan {
	p := plan{targets: set{}, packages: set{archtest: true}, e2e: set{}}
	for _, file := range files {
		p.packages.add(m.affectedBy(file)...)
		dir, compiled := m.owner(file)
		switch r := ruleFor(file); {
		case strings.HasSuffix(file, "_test.go") && !isE2E(dir):
		case isE2E(dir) && len(m.testsIn(file)) > 0:
			for _, name := range m.testsIn(file) {
				p.e2e.add(strings.TrimPrefix(name, "Test") + `\b`)
			}
		case r != nil:
			p.targets.add(r.targets...)
			p.e2e.add(r.e2e...)
		case compiled && (m.builtFrom("cmd/admitd", dir) || m.builtFrom("cmd/admitctl", dir)):
			p.targets.add(everyProgram...)
		}
	}
	return p
}

func ruleFor(file string) *rule {
	for i, r := range rules {
		if slices.ContainsFunc(r.paths, func(prefix string) bool { return strings.HasPrefix(file, prefix) }) {
			return &rules[i]
		}
	}
	return nil
}

// affectedBy returns the packages whose tests compile or may read a file. The test cache skips those that do not read it.
func (m *module) affectedBy(file string) (dirs []string) {
	owner, compiled := m.owner(file)
	top, _, _ := strings.Cut(file, "/")
	isGo, isModule := path.Ext(file) == ".go", file == "go.mod" || file == "go.sum"
	isSDK := strings.HasPrefix(file, "client/python/") || strings.HasPrefix(file, "client/typescript/")
	for dir := range m.packages {
		if !isSDK && (isModule || dir == owner || compiled && m.testedWith(dir, owner) || !isGo && !isE2E(dir) && m.testsRead(dir, top)) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func isE2E(dir string) bool { return dir == "e2e" || strings.HasPrefix(dir, "e2e/") }

// makeArgs returns words without spaces, so that the shell can split them.
func (p plan) makeArgs() []string {
	args := append([]string{"check-go", "lint-go"}, p.targets.sorted()...)
	if len(p.e2e) > 0 {
		args = append(args, "check-e2e", "E2E="+strings.Join(p.e2e.sorted(), "|"))
	}
	return append(args, "PACKAGES=./"+strings.Join(p.packages.sorted(), ",./"))
}
