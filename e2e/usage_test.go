package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// invoiceLine is what a provider bills one tenant for one model.
type invoiceLine struct{ calls, input, output, money int64 }

// invoicingProvider keeps its own bill. It refuses some calls and fails others, and bills neither.
type invoicingProvider struct {
	calls   atomic.Int64
	mu      sync.Mutex
	invoice map[string]invoiceLine
}

func (p *invoicingProvider) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var body struct {
		Model  string
		Stream bool
	}
	_ = json.NewDecoder(req.Body).Decode(&body) // a wrong model fails the test
	n := p.calls.Add(1)
	switch pause(time.Duration(n%50) * time.Millisecond); {
	case n%97 == 0:
		w.Header().Set("Retry-After-Ms", "50")
		http.Error(w, "{}", http.StatusTooManyRequests)
		return
	case n%13 == 0:
		http.Error(w, "{}", http.StatusInternalServerError)
		return
	}
	input, output, key := 1+n*31%5000, 1+n*17%3000, req.URL.RawQuery+" "+body.Model
	p.mu.Lock()
	l := p.invoice[key]
	p.invoice[key] = invoiceLine{l.calls + 1, l.input + input, l.output + output, l.money + 2*input + 10*output}
	p.mu.Unlock()
	text := fmt.Sprintf(`{"choices":[],"usage":{"prompt_tokens":%d,"completion_tokens":%d}}`, input, output)
	if body.Stream {
		w.Header().Set("Content-Type", "text/event-stream")
		text = someText + "\n\ndata: " + text + "\n\ndata: [DONE]\n\n"
	}
	io.WriteString(w, text)
}

// callWhile keeps 18 callers busy during fn, and lets each finish its last call.
func callWhile(t *testing.T, proxy string, fn func()) {
	var callers sync.WaitGroup
	var over atomic.Bool
	defer callers.Wait()
	defer over.Store(true)
	for i := range 18 {
		tenant, body := fmt.Sprint("t", i%3), fmt.Sprintf(`{"model":"m%d","max_tokens":100,"stream":%t}`, i%2, i < 6)
		callers.Go(func() {
			for ; !over.Load(); pause(10 * time.Millisecond) {
				req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, proxy+chatPath+"?"+tenant, strings.NewReader(body))
				req.Header.Set("X-Tenant", tenant)
				resp, err := http.DefaultClient.Do(req)
				if err != nil {
					t.Error(err)
					return
				}
				io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
			}
		})
	}
	fn()
}

func TestTheLedgerEqualsTheProvidersBill(t *testing.T) {
	mark.Slow(t, "sends a load through the proxy")
	t.Parallel()
	provider := &invoicingProvider{invoice: map[string]invoiceLine{}}
	target := httptest.NewServer(provider)
	t.Cleanup(target.Close)
	c := startProxyCluster(t, "openai --rpm 600000 --tpm 1000000000 --budget 1000", "")
	proxy := c.StartProxy("--target", target.URL, "--config", c.write("proxy.yaml",
		`{provider: openai, pool: openai, tenant_header: X-Tenant, decision_timeout: 1m, prices: {"*": {input: 2, output: 10, cache_read: 2}}}`))
	progress := func() {
		from := provider.calls.Load()
		harness.WaitFor(t, patience, "more calls", func() bool { return provider.calls.Load() > from+150 })
	}
	idle := func(active, waiting int) bool { return active+waiting == 0 }
	callWhile(t, proxy, func() {
		for range 3 {
			progress()
			leader := c.Nodes[c.Leader()]
			leader.Kill()
			progress()
			leader.Restart()
		}
	})
	c.await(t, "the last releases", idle)
	backup := filepath.Join(c.dir, "backup")
	c.Nodes[c.Leader()].Admitctl("cluster", "backup", backup)
	for _, n := range c.Nodes {
		n.Kill()
		n.Wipe()
	}
	c.Nodes[0].RunOffline("restore", backup)
	startTogether(c.Nodes)
	callWhile(t, proxy, progress)
	c.await(t, "the last releases", idle)

	ledger := map[string]invoiceLine{}
	for r, err := range c.api.UsageRows(t.Context(), &admitv1.GetUsageRequest{Pool: "openai", FromDate: "2020-01", By: []string{"tenant", "model"}}) {
		if err != nil {
			t.Fatal(err)
		}
		ledger[r.Group["tenant"]+" "+r.Group["model"]] = invoiceLine{r.Done, r.Meters["input"], r.Meters["output"], r.Meters["money"]}
	}
	if target.Close(); !maps.Equal(ledger, provider.invoice) {
		t.Errorf("the ledger has\n%v\nand the provider billed\n%v", ledger, provider.invoice)
	}
	harness.Figure(t, "%d calls in %d lines", provider.calls.Load(), len(ledger))
}

func TestUsageMetricsAndLeasedTokens(t *testing.T) {
	t.Parallel()
	dir := harness.Folder(t)
	node := harness.NewNode(t, dir)
	// Today's figures must not reset during the test, so it is noon in this zone.
	zone := fmt.Sprintf("Etc/GMT%+d", time.Now().UTC().Hour()-12)
	harness.With("--policy-file", savePagePolicy(t, dir, `pools:
- {name: api, usage: {}, buckets: [{name: rate, scope: POOL, capacity: 100000, refill: 100000, period: 1s, share: {max: 50000, ttl: 1m}}]}
- {name: llm, usage: {metrics_tenants: 1, time_zone: `+zone+`}, buckets: [{name: trial, scope: TENANT, capacity: 100, one_shot: true}]}`))(node)
	node.Launch()
	node.AwaitReady(time.Minute)
	c := node.Dial(client.WithShares())
	for i := range 600 { // more than one read of budgets has
		for _, w := range []client.Work{{Pool: "api", Tenant: "a", Cost: 2}, {Pool: "llm", Tenant: strconv.Itoa(i), Cost: max(80, 100-int64(i))}} {
			if err := c.Take(t.Context(), w); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.Close()
	if got := node.Admitctl("usage", "api", "--from", "2020-01", "-o", "csv"); !strings.Contains(got, "\na,600,0,0,0,0,0,0.00,1200,0") {
		t.Errorf("the ledger has %s", got)
	}
	resp, err := http.Get("http://" + node.HTTPAddr() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	metrics, _ := io.ReadAll(resp.Body)
	const want = `admit_budgets_passed{bucket="trial",percent="100",pool="llm"} 1
admit_budgets_passed{bucket="trial",percent="80",pool="llm"} 600
admit_usage_today_grants{pool="llm",tenant="(other)"} 599
admit_usage_today_grants{pool="llm",tenant="0"} 1`
	if got := regexp.MustCompile(`(?m)^admit_(budgets_|usage_today_grants).*`).FindAllString(string(metrics), -1); strings.Join(got, "\n") != want {
		t.Errorf("the metrics have %q", got)
	}
}

// The Usage tab, with 90 days of 1,000 tenants.
func TestPageUsage(t *testing.T) {
	t.Parallel()
	chromium, python := reserveBrowser(t)
	dir := harness.Folder(t)
	node, backup := harness.NewNode(t, dir), filepath.Join(dir, "backup")
	if out, err := exec.Command(harness.Program(t, "raftstore/internal/samplebackup"), backup).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	node.RunOffline("restore", backup)
	node.Launch()
	node.AwaitReady(time.Minute)
	runBrowser(t, python, "page_usage.py", []string{chromium, harness.Binary(t, "admitctl"), node.Addr(), "http://" + node.HTTPAddr() + "/", node.AdminToken(), dir}, nil)
}
