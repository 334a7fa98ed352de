package e2e

import (
	"context"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// The ledger has a row for each call, and the provider a bill, so that no two errors can cancel out.
const auditPolicy = `pools:
- name: openai
  permit_ttl: 15s
  usage: {by: [call, account], meters: [cache_write, unpriced]}
  buckets: [{name: budget, scope: TENANT, money: 1000.00, window: MONTH, meter: money}]
`

const auditRoute = `- path: /%[1]s
  provider: %[1]s
  pool: openai
  keys: [{name: call, header: X-Call}]
  targets: [{url: "%[2]s", provider_key_file: "%[3]s/1.key"}, {url: "%[2]s", provider_key_file: "%[3]s/2.key"}]
  call_prices: {batches: 0}
  prices:
    claude-sonnet-4-5-20250929: {input: 3, cache_read: 0.3, cache_write: 3.75, output: 15}
    gpt-5.4: {input: 2.5, cache_read: 0.25, cache_write: 2.5, output: 15, tiers: {priority: 2}}
    "*": {input: 10, output: 50, cache_read: 10, cache_write: 10}
`

// auditKind is a kind of call. exact means that the proxy knows its price.
type auditKind struct {
	name, path, fields string
	exact              bool
}

const auditClaude = `"model":"claude-sonnet-4-5-20250929"`

var auditKinds = []auditKind{
	{"claude", "/anthropic/v1/messages", auditClaude, true},
	{"gpt", "/openai" + chatPath, `"model":"gpt-5.4"`, true},
	{"known tier", "/openai" + chatPath, `"model":"gpt-5.4","service_tier":"priority"`, true},
	{"unknown model", "/openai" + chatPath, `"model":"gpt-next"`, false},
	{"inline batch", "/anthropic/v1/messages/batches", auditClaude, false},
	{"file batch", "/openai/v1/batches", "", false},
}

// auditedCall has its ID in place of agentCall.tenant, under which the provider bills it.
type auditedCall struct {
	agentCall
	auditKind
	stream bool
}

func (c auditedCall) body(file string) string {
	body := fmt.Sprintf(`{%s,"max_tokens":32000,"stream":%t,"messages":[{"role":"user","content":"%s %s"}]}`,
		c.fields, c.stream, c.tenant, strings.Repeat("code", c.fresh+c.cached))
	switch c.name {
	case "inline batch":
		return `{"requests":[{"custom_id":"1","params":` + body + `}]}`
	case "file batch":
		return `{"input_file_id":"` + file + `","endpoint":"/v1/responses"}`
	}
	return body
}

type audit struct {
	agentRun
	// calls has each auditedCall by ID, and keyFiles the file of the key that the provider got with it.
	calls, keyFiles sync.Map
	// files has each tenant's ID for the file of its batches.
	files map[string]string
}

// giveFile gives the tenants a file that was uploaded without the proxy, as an operator does.
func (a *audit) giveFile(t *testing.T) {
	a.files = map[string]string{}
	for _, tenant := range agentTenants {
		cmd := exec.CommandContext(t.Context(), harness.Binary(t, "admitctl"), "tenant", "tag", "openai", tenant, "file-1")
		cmd.Env, cmd.Stderr = []string{"ADMIT_ADDR=" + a.proxy.node}, t.Output()
		id, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		a.files[tenant] = strings.TrimSpace(string(id))
	}
}

func (a *audit) send(tenant string, c auditedCall) {
	a.calls.Store(c.tenant, c)
	url := *a.proxy.url.Load() + c.path + "?" + fmt.Sprintf(agentQuery, c.fresh, c.cached, c.output, c.tenant)
	req, _ := http.NewRequest(http.MethodPost, url, strings.NewReader(c.body(a.files[tenant])))
	req.Header.Set("X-Tenant", tenant)
	req.Header.Set("X-Call", c.tenant)
	resp, err := (&http.Client{Timeout: patience}).Do(req)
	if err != nil {
		pause(200 * time.Millisecond) // the proxy is restarting
		return
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	if err == nil && resp.StatusCode == http.StatusOK {
		a.provider.count(c.name, 1)
	}
}

// crashUnderTraffic kills the proxy while the call "long" has run for several renewals.
func (a *audit) crashUnderTraffic(t *testing.T) {
	var agents sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer agents.Wait()
	defer stop()
	for i := range 12 {
		random := rand.New(rand.NewPCG(*agentSeed, uint64(i)))
		agents.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				c := agentCall{fmt.Sprint(i, "-", n), 500 + random.IntN(2000), random.IntN(10_000), 10 + random.IntN(60)}
				a.send(agentTenants[i%3], auditedCall{c, auditKinds[random.IntN(len(auditKinds))], random.IntN(3) > 0})
			}
		})
	}
	awaitEachKind := func() {
		for _, k := range auditKinds {
			before := a.provider.count(k.name, 0)
			harness.WaitFor(t, patience, "a call of "+k.name, func() bool { return a.provider.count(k.name, 0) > before })
		}
	}
	agents.Go(func() { a.send("a", auditedCall{agentCall{"long", 0, 1000, 30_000}, auditKinds[0], true}) })
	awaitEachKind()
	harness.WaitFor(t, patience, "800 tokens of the long call", func() bool { return a.provider.bill("long") > 800*15 })
	a.proxy.Kill()
	a.proxy.start()
	awaitEachKind()
}

func auditAgents(t *testing.T) {
	t.Parallel()
	a, dir := new(audit), t.TempDir()
	a.provider = &agentProvider{bills: map[string]float64{}, events: map[string]int{}}
	for _, n := range []string{"1", "2"} {
		err := os.WriteFile(filepath.Join(dir, n+".key"), []byte("secret-"+n), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		_, n, _ := strings.Cut(req.Header.Get("Authorization")+req.Header.Get("X-Api-Key"), "secret-")
		query := req.URL.RawQuery
		a.keyFiles.Store(query[strings.LastIndex(query, ";")+1:], filepath.Join(dir, n+".key"))
		a.provider.ServeHTTP(w, req)
	}))
	t.Cleanup(server.Close)
	routes := "routes:\n" + fmt.Sprintf(auditRoute, "openai", server.URL, dir) + fmt.Sprintf(auditRoute, "anthropic", server.URL, dir)
	a.proxy = startEmbeddedProxyWith(t, auditPolicy, routes)
	a.giveFile(t)
	a.crashUnderTraffic(t)
	rows := a.proxy.ledgerBy("tenant", "call", "account")
	server.Close() // waits for the calls that it finishes for nobody

	type sums struct{ calls, ledger, bill float64 }
	recorded, parts := map[string]bool{}, map[string]sums{}
	for _, row := range rows {
		id, money := row.Group["call"], row.Meters["money"]
		if money == 0 && row.Meters["unpriced"] == 0 {
			continue
		}
		if recorded[id] {
			t.Errorf("call %s was charged twice", id)
		}
		recorded[id] = true
		part := a.checkRow(t, row)
		sum := parts[part]
		parts[part] = sums{sum.calls + 1, sum.ledger + float64(money), sum.bill + a.provider.bill(id)}
	}
	for id, bill := range a.provider.bills {
		if !recorded[id] {
			t.Errorf("call %s cost %.0f and is not in the ledger", id, bill)
		}
	}
	for _, part := range []string{"exact a", "exact b", "exact c", "estimated", "unpriced", "lost"} {
		sum := parts[part]
		if sum.calls == 0 {
			t.Errorf("no call is %s", part)
		}
		harness.Figure(t, "%s: %.0f calls, ledger %.6f, bill %.6f", part, sum.calls, sum.ledger/1e6, sum.bill/1e6)
	}
}

// checkRow compares a call's row with the provider's books, and returns the part of the ledger that it is in.
func (a *audit) checkRow(t *testing.T, row *admitv1.UsageRow) string {
	id, money, lost := row.Group["call"], row.Meters["money"], row.Expired > 0
	stored, _ := a.calls.Load(id)
	c := stored.(auditedCall)
	require := func(ok bool, want string) {
		if !ok {
			t.Errorf("%s billed at %.0f: want %s, got %v", c.name, a.provider.bill(id), want, row)
		}
	}
	if !lost || id == "long" { // the crash may have come before another call's first renewal
		file, _ := a.keyFiles.Load(id)
		require(row.Group["account"] == file, fmt.Sprint("the account ", file))
	}
	if c.exact && !lost {
		require(len(row.EstimatedMeters) == 0 && math.Abs(float64(money)-a.provider.bill(id)) <= 1, "the bill to a millionth, unmarked")
		require(c.name != "claude" || row.Meters["cache_write"] == int64(c.fresh), "its cache writes")
		return "exact " + row.Group["tenant"]
	}
	require(row.EstimatedMeters["money"] == money, "all of it marked")
	switch {
	case money == 0:
		return "unpriced"
	case !lost || c.name == "inline batch":
		return "estimated"
	}
	require(money < 32000*15, "less than it reserved")
	require(id != "long" || row.Meters["cache_read"] == 1000 && row.Meters["output"] >= 50, "its reported input, and its output at a renewal")
	return "lost"
}
