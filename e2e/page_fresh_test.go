package e2e

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// Without a quorum, the page marks all that it shows as stale. It recovers by itself.
func TestPageStale(t *testing.T) {
	t.Parallel()
	chromium, python := reserveBrowser(t)
	dir := harness.Folder(t)
	cluster := harness.StartCluster(t, dir, 3)
	leader := cluster.Leader()
	node, other := cluster.Nodes[(leader+1)%3], cluster.Nodes[(leader+2)%3]
	holdSomeBack(t, cluster.Dial())
	runBrowser(t, python, "page_stale.py", []string{chromium, "http://" + node.HTTPAddr() + "/", node.AdminToken(), dir}, map[string]func(){
		"kill two":    func() { cluster.Nodes[leader].Kill(); other.Kill() },
		"restart one": other.Launch,
	})
}

const pageTokensPolicy = `
pools:
- name: jobs
  permit_ttl: 1h
  usage: {}
  buckets: [{name: monthly, scope: TENANT, capacity: 1000, window: MONTH}]
  tenants: {default_plan: free, plans: {free: {max_active: 3}, pro: {max_active: 50}}}
- name: crowd
`

// Each kind of token gets what it may see and do, and a bad one gets the reason.
func TestPageTokens(t *testing.T) {
	t.Parallel()
	chromium, python := reserveBrowser(t)
	dir := harness.Folder(t)
	node := startSecured(t, dir, pageTokensPolicy, map[string][]string{
		"admin": {"--role", "admin"}, "leaver": {"--role", "reader"}, "billing": {"--role", "billing", "--pool", "jobs"},
		"one-tenant":  {"--role", "reader", "--tenant", "acme"},
		"two-tenants": {"--role", "reader", "--pool", "jobs", "--tenant", "acme", "--tenant", "globex"},
	})
	tokens, err := json.Marshal(node.tokens)
	if err != nil {
		t.Fatal(err)
	}
	runBrowser(t, python, "page_tokens.py", []string{chromium, "https://" + node.HTTPAddr() + "/", string(tokens), dir}, map[string]func(){
		"revoke": func() { node.Admitctl("token", "revoke", "leaver", "--file", filepath.Join(dir, "tokens")) },
	})
}
