package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// embeddedProxy is a proxy with a node of its own, and the pool "openai" with a budget for each tenant.
type embeddedProxy struct {
	*harness.Process
	t         *testing.T
	dir, node string
	settings  []string
	starts    int
	// url changes with each start.
	url atomic.Pointer[string]
}

func startEmbeddedProxy(t *testing.T, budget int, config string, flags ...string) *embeddedProxy {
	t.Helper()
	policy, err := exec.Command(harness.Binary(t, "admitctl"), "policy", "init", "openai", "--rpm", "600000", "--tpm", "1000000000", "--budget", fmt.Sprint(budget)).Output()
	if err != nil {
		t.Fatal(err)
	}
	return startEmbeddedProxyWith(t, string(policy), config, flags...)
}

func startEmbeddedProxyWith(t *testing.T, policy, config string, flags ...string) *embeddedProxy {
	t.Helper()
	p := &embeddedProxy{t: t, dir: harness.Folder(t), node: harness.FreeAddr(t)}
	p.settings = append(flags, "--data", filepath.Join(p.dir, "data"), "--grpc-addr", p.node, "--http-addr", "127.0.0.1:0")
	for flag, text := range map[string]string{"config": "tenant_header: X-Tenant\ndecision_timeout: 1m\n" + config, "policy-file": policy} {
		path := filepath.Join(p.dir, flag+".yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		p.settings = append(p.settings, "--"+flag, path)
	}
	p.start()
	return p
}

func (p *embeddedProxy) start() {
	p.t.Helper()
	p.starts++
	process, url := harness.StartProxy(p.t, filepath.Join(p.dir, fmt.Sprintf("proxy%d.log", p.starts)), p.settings...)
	p.Process = process
	p.url.Store(&url)
}

// ledger returns each tenant's row, once all permits have ended.
func (p *embeddedProxy) ledger() map[string]*admitv1.UsageRow {
	p.t.Helper()
	rows := map[string]*admitv1.UsageRow{}
	for _, r := range p.ledgerBy("tenant") {
		rows[r.Group["tenant"]] = r
	}
	return rows
}

func (p *embeddedProxy) ledgerBy(by ...string) (rows []*admitv1.UsageRow) {
	p.t.Helper()
	api, err := client.Dial(p.node)
	if err != nil {
		p.t.Fatal(err)
	}
	defer api.Close()
	(&proxyCluster{api: api}).await(p.t, "the last releases", func(active, _ int) bool { return active == 0 })
	for r, err := range api.UsageRows(p.t.Context(), &admitv1.GetUsageRequest{Pool: "openai", FromDate: "2020-01", By: by}) {
		if err != nil {
			p.t.Fatal(err)
		}
		rows = append(rows, r)
	}
	return rows
}

// A proxy checks its policy file against its routes, whether a signal or a caller applies it.
func TestProxyRefusesAnApplyThatItsRoutesCannotCount(t *testing.T) {
	t.Parallel()
	p := startEmbeddedProxyWith(t, "pools: [{name: p}]", "", "--pool", "p", "--target", "http://127.0.0.1:1")
	file := filepath.Join(p.dir, "policy-file.yaml")
	for policy, refusal := range map[string]string{
		"pools: [{name: p, buckets: [{name: per-user, scope: KEY, key: user, capacity: 3, refill: 3, period: 1h}]}]": "per-user",
		"pools: [{name: p, max_active: 2}]": "",
	} {
		if err := os.WriteFile(file, []byte(policy), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(harness.Binary(t, "admitctl"), "--addr", p.node, "policy", "apply", file).CombinedOutput()
		if (err != nil) != (refusal != "") || !strings.Contains(string(out), refusal) {
			t.Errorf("%s: got %v: %s", policy, err, out)
		}
	}
}
