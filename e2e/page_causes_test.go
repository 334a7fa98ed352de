package e2e

import (
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

const pageCausesPolicy = `
pools:
- name: email
  buckets: [{name: provider, scope: POOL, capacity: 1, refill: 1, period: 1h}]
- name: kinds
  categories: {export: default, mail: default}
  buckets: [{name: exports, scope: TENANT, capacity: 1, refill: 1, period: 1h, categories: [export]}]
- name: paused
  buckets: [{name: provider, scope: POOL, capacity: 100, refill: 100, period: 1s}]
- name: hosts
  lanes: [{name: high}, {name: low, min_share: 10}]
  buckets: [{name: host, scope: KEY, key: host, all_tenants: true, capacity: 1, refill: 1, period: 1h}]
- name: recovered
- name: failing
  retry: {base: 1h, max: 1h}
- name: hung
  permit_ttl: 10m
  lanes: [{name: urgent}, {name: bulk}]
  categories: {code: urgent}
  tenants: {defaults: {max_active: 1}}
- name: unserved
- name: jobs
  retry: {base: 1h, max: 1h}
`

// What the web UI says about why work waits, and until when, is what the server knows.
func TestPageCauses(t *testing.T) {
	t.Parallel()
	lookAtOneNode(t, "page_causes.py", pageCausesPolicy)
}

// lookAtOneNode runs a browser script against a new node without credentials.
func lookAtOneNode(t *testing.T, script, policy string) {
	t.Helper()
	chromium, python := reserveBrowser(t)
	dir := harness.Folder(t)
	node := harness.NewNode(t, dir)
	harness.With("--policy-file", savePagePolicy(t, dir, policy))(node)
	node.Launch()
	node.AwaitReady(time.Minute)
	runBrowser(t, python, script, []string{chromium, "http://" + node.HTTPAddr() + "/", node.AdminToken()}, nil)
}

// The banner names the current cause while a provider returns 429s, then 500s, and then hangs.
func TestPageFailingProvider(t *testing.T) {
	t.Parallel()
	lookAtOneNode(t, "page_provider.py", `
pools:
- name: jobs
  permit_ttl: 1h
  retry: {base: 1h, max: 1h}
`)
}

// A job's page and its lists say what it waits for, and their links and buttons reach the right jobs.
func TestPageJobStates(t *testing.T) {
	t.Parallel()
	lookAtOneNode(t, "page_job_states.py", `
pools:
- name: jobs
  permit_ttl: 1h
  retry: {base: 1h, max: 1h}
- name: hosts
  permit_ttl: 1h
  buckets: [{name: host, scope: KEY, key: host, capacity: 1, refill: 1, period: 1h}]
- name: done
`)
}
