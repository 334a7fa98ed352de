package e2e

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

var agentSeed = flag.Uint64("agent-seed", 1, "seed of the calls in TestAgentTrafficIsBilledAsTheProviderBills")

const (
	// agentBudget is in currency units, and the other money in millionths.
	agentBudget     = 4
	agentsPerTenant = 5
	// coldTenant has long prompts that are never cached, and so spends its budget.
	coldTenant = "cold"
	// dearestWarmCall bounds the cost of another tenant's call, which reserves 480,000 for its output alone.
	dearestWarmCall = 200_000
)

var agentTenants = []string{"a", "b", "c", coldTenant}

const agentRoutes = `routes:
- path: /claude
  provider: anthropic
  pool: openai
  target: %[2]s
  prices: {claude-sonnet-4-5: {input: 3, cache_read: 0.3, cache_write: 3.75, output: 15}}
- path: /chat
  provider: openai
  pool: openai
  targets: [{url: "%[1]s", target_model: llama}, {url: "%[2]s", priority: 1, target_model: gpt-5.4}]
  prices: {llama: {input: 0, output: 0}, gpt-5.4: {input: 2.5, cache_read: 0.25, output: 15}}
`

// agentRun is the callers' side.
type agentRun struct {
	proxy    *embeddedProxy
	provider *agentProvider
	// toldAt has, by tenant, the provider's bill when the proxy first said that the budget was spent.
	toldAt sync.Map
}

// drawAgentCall returns a call, and how long its caller stays.
func drawAgentCall(random *rand.Rand, tenant string) (path, body string, stay time.Duration) {
	c := agentCall{tenant, 500 + random.IntN(2000), 15_000 + random.IntN(25_000), 10 + random.IntN(60)}
	claude, stream, leaves := random.IntN(2) == 0, random.IntN(3) > 0, random.IntN(4) == 0
	if tenant == coldTenant {
		c.fresh, c.cached = 4*c.cached, 0
	} else if random.IntN(10) == 0 { // the cache has expired
		c.fresh, c.cached = c.fresh+c.cached, 0
	}
	if stay = patience; leaves {
		stay, c.output = time.Duration(50+random.IntN(700))*time.Millisecond, 50+random.IntN(70)
		switch endless := stream && random.IntN(2) == 0; {
		case endless && claude:
			c.output = 20_000
		case endless: // OpenAI never reports the input of a stream that is cut, so only a prompt without a cache can be estimated
			c.fresh, c.cached, c.output = 300+random.IntN(700), 0, 20_000
		}
	}
	prompt := strings.Repeat("the code ", (c.fresh+c.cached)*(36+random.IntN(9))/90) // 3.6 to 4.4 bytes a token
	path, model, cache := "/chat"+chatPath, "chat", ""
	if claude {
		path, model, cache = "/claude/v1/messages", "claude-sonnet-4-5-20250929", `,"cache_control":{"type":"ephemeral"}`
	}
	body = fmt.Sprintf(`{"model":%q,"max_tokens":32000,"stream":%t,"messages":[{"role":"user","content":[{"type":"text","text":"%s"%s}]}]}`, model, stream, prompt, cache)
	return path + "?" + fmt.Sprintf(agentQuery, c.fresh, c.cached, c.output, tenant), body, stay
}

// call reports whether the tenant may go on.
func (r *agentRun) call(random *rand.Rand, tenant string) bool {
	path, body, stay := drawAgentCall(random, tenant)
	ctx, leave := context.WithTimeout(context.Background(), stay)
	defer leave()
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, *r.proxy.url.Load()+path, strings.NewReader(body))
	req.Header.Set("X-Tenant", tenant)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		if ctx.Err() != nil {
			r.provider.count("timeouts", 1)
		}
		pause(200 * time.Millisecond) // the proxy may be restarting
		return true
	}
	defer resp.Body.Close()
	bill := r.provider.bill(tenant)
	text, _ := io.ReadAll(resp.Body)
	if ctx.Err() != nil {
		r.provider.count("disconnects", 1)
	}
	if resp.Header.Get("Admit-Budget-Remaining") == "0" || bytes.Contains(text, []byte("insufficient_quota")) {
		r.toldAt.LoadOrStore(tenant, bill)
		return false
	}
	if resp.StatusCode != http.StatusOK {
		r.provider.count(fmt.Sprint("status ", resp.StatusCode), 1)
		pause(200 * time.Millisecond)
	}
	return true
}

// during keeps all agents calling while fn runs.
func (r *agentRun) during(fn func()) {
	var agents sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	defer agents.Wait()
	defer stop()
	for i := range agentsPerTenant * len(agentTenants) {
		random := rand.New(rand.NewPCG(*agentSeed, uint64(i)))
		agents.Go(func() {
			for ctx.Err() == nil && r.call(random, agentTenants[i%len(agentTenants)]) {
			}
		})
	}
	fn()
}

// awaitAnswers returns when each tenant has reached the provider again, or told that its budget is spent.
func (r *agentRun) awaitAnswers(t *testing.T) {
	began, before := time.Now(), map[string]int{}
	for _, tenant := range agentTenants {
		before[tenant] = r.provider.count(tenant, 0)
	}
	for tenant, calls := range before {
		harness.WaitFor(t, patience, "an answer for "+tenant, func() bool {
			_, told := r.toldAt.Load(tenant)
			return told || r.provider.count(tenant, 0) > calls
		})
	}
	harness.Figure(t, "every tenant had an answer %v after the crash", time.Since(began).Round(time.Millisecond))
}

func TestAgentTrafficIsBilledAsTheProviderBills(t *testing.T) {
	mark.Slow(t, "sends long conversations through the proxy")
	t.Parallel()
	t.Run("restarts", func(t *testing.T) { runAgents(t, false) })
	t.Run("kill9", func(t *testing.T) { runAgents(t, true) })
	t.Run("exact or marked", auditAgents)
}

func runAgents(t *testing.T, kill bool) {
	t.Parallel()
	provider := &agentProvider{bills: map[string]float64{}, events: map[string]int{}}
	free, paid := httptest.NewServer(provider), httptest.NewServer(provider)
	t.Cleanup(free.Close)
	t.Cleanup(paid.Close)
	proxy := startEmbeddedProxy(t, agentBudget, fmt.Sprintf(agentRoutes, free.URL, paid.URL))
	r := &agentRun{proxy: proxy, provider: provider}
	await := func(event string, n int) {
		t.Helper()
		harness.WaitFor(t, patience, fmt.Sprintf("%d of %s", n, event), func() bool { return provider.count(event, 0) >= n })
	}
	more := func(model string) { await(model, provider.count(model, 0)+15) }
	r.during(func() {
		more("llama")
		free.Listener.Close()
		free.CloseClientConnections()
		for range 2 {
			more("gpt-5.4")
			proxy.Stop(patience)
			proxy.start()
		}
		for _, event := range []string{"timeouts", "disconnects", "stopped gpt-5.4", "stopped claude-sonnet-4-5-20250929"} {
			await(event, 1)
		}
		if more("gpt-5.4"); kill {
			proxy.Kill()
			proxy.start()
			r.awaitAnswers(t)
		}
		harness.WaitFor(t, patience, "a spent budget", func() bool { _, told := r.toldAt.Load(coldTenant); return told })
	})
	ledger := proxy.ledger()
	paid.Close() // waits for the calls that it finishes for nobody

	var expired int64
	for _, tenant := range agentTenants {
		row, bill := ledger[tenant], provider.bill(tenant)
		money, estimated := float64(row.GetMeters()["money"]), float64(row.GetEstimatedMeters()["money"])
		expired += row.GetExpired()
		allowed := bill / 100
		if kill {
			allowed = estimated + float64(row.GetGrants()) // each call is rounded up to a millionth
		}
		if lost := row.GetExpiredMeters()["money"]; tenant != coldTenant && lost > row.GetExpired()*dearestWarmCall {
			t.Errorf("%s: %d lost calls were charged %d, more than they can have cost", tenant, row.GetExpired(), lost)
		}
		if money < bill { // a lost call is estimated as cached, and may not have been
			allowed += float64(row.GetExpired() * dearestWarmCall)
		}
		if bill == 0 || math.Abs(money-bill) > allowed {
			t.Errorf("%s: the ledger has %.0f and the provider billed %.0f, want at most %.0f between them", tenant, money, bill, allowed)
		}
		if at, told := r.toldAt.Load(tenant); told && at.(float64)+allowed < agentBudget*1e6 {
			t.Errorf("%s was told that its budget is spent when its bill was %.0f", tenant, at)
		}
		harness.Figure(t, "%s: ledger %.6f, bill %.6f (%+.3f%%), estimated %.6f, budget %d", tenant, money/1e6, bill/1e6, 100*(money-bill)/bill, estimated/1e6, agentBudget)
	}
	if (expired > 0) != kill {
		t.Errorf("%d permits were never released", expired)
	}
	harness.Figure(t, "calls and events: %v", provider.events)
}
