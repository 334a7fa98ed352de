package e2e

import (
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

const pageJobsPolicy = `
pools:
- name: jobs
  job_url: https://logs.example/?q={key}
  permit_ttl: 1h
  buckets:
  - {name: provider, scope: POOL, capacity: 1000, refill: 1000, period: 1s}
  lanes: [{name: urgent}, {name: bulk}]
  categories: {otp: urgent, report: bulk}
- name: done
- name: tight
  finished_jobs: {max_count: 0}
  max_active: 1
  permit_ttl: 1h
  limits: {entries: 10, entries_per_tenant: 10, ended_permits: 1}
`

// The web UI finds, lists and changes jobs, and every view has a URL.
func TestPageJobs(t *testing.T) {
	t.Parallel()
	chromium, python := reserveBrowser(t)
	dir := harness.Folder(t)
	node := startForJobs(t, dir)
	runBrowser(t, python, "page_jobs.py", []string{chromium, "http://" + node.HTTPAddr() + "/", node.AdminToken(), dir}, nil)
}

// The web UI says first that no worker polls, or that an order has stopped at a dead letter.
func TestPageWorkers(t *testing.T) {
	t.Parallel()
	chromium, python := reserveBrowser(t)
	dir := harness.Folder(t)
	node := startForJobs(t, dir)
	runBrowser(t, python, "page_workers.py", []string{chromium, "http://" + node.HTTPAddr() + "/", node.AdminToken(), dir}, nil)
}

// The workers of one category do not hide that another has none.
func TestPageWorkerCategories(t *testing.T) {
	t.Parallel()
	chromium, python := reserveBrowser(t)
	dir := harness.Folder(t)
	node := harness.NewNode(t, dir)
	harness.With("--policy-file", savePagePolicy(t, dir, `
pools:
- name: jobs
  max_active: 1
  permit_ttl: 1h
  categories: {email: default, export: default, report: default}
  worker_categories: [email, export]
`))(node)
	node.Launch()
	node.AwaitReady(time.Minute)
	runBrowser(t, python, "page_worker_categories.py", []string{chromium, "http://" + node.HTTPAddr() + "/", node.AdminToken()}, nil)
}

// Only a caller that may act gets buttons, and another site cannot act for it.
func TestPageAccess(t *testing.T) {
	t.Parallel()
	chromium, python := reserveBrowser(t)
	open := startForJobs(t, t.TempDir())
	secured := startSecured(t, harness.Folder(t), pageJobsPolicy, map[string][]string{
		"admin": {"--role", "admin"}, "reader": {"--role", "reader"}, "otp": {"--role", "dispatcher", "--category", "otp"},
		"operator": {"--role", "operator"}, "support": {"--role", "operator", "--tenant", "acme"},
	})
	runBrowser(t, python, "page_access.py", []string{
		chromium, "http://" + open.HTTPAddr() + "/", "https://" + secured.HTTPAddr() + "/", secured.tokens["admin"], secured.tokens["reader"], secured.tokens["otp"],
		open.AdminToken(), secured.tokens["operator"], secured.tokens["support"],
	}, map[string]func(){
		"read-only": func() {
			harness.With("--http-read-only", "--http-addr", open.HTTPAddr())(open)
			open.Stop()
			open.Restart()
		},
	})
}

func startForJobs(t *testing.T, dir string) *harness.Node {
	t.Helper()
	node := harness.NewNode(t, dir)
	harness.With("--policy-file", savePagePolicy(t, dir, pageJobsPolicy))(node)
	node.Launch()
	node.AwaitReady(time.Minute)
	return node
}
