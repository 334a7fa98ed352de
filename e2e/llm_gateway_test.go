package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

const (
	llmExample = "client/python/examples/llm_gateway"
	// llmWarmUp calls are not measured: they drain the full buckets while the callers connect.
	llmWarmUp      = 80
	llmTrialBudget = 3000
)

var (
	llmWeights = map[string]float64{"chat": 1, "search": 2, "reports": 3}
	// llmCallers by model keep a tenant backlogged.
	llmCallers = map[string]int{"small": 10, "large": 4}
)

// llmSize is a tenant's mean prompt length in tokens, and its max_tokens.
type llmSize struct{ prompt, maxTokens int }

// llmWorkloads are named after the provider's limit that they reach first.
var llmWorkloads = map[string]map[string]llmSize{
	"input":    {"chat": {160, 50}, "search": {480, 150}, "reports": {1200, 400}},
	"output":   {"chat": {60, 160}, "search": {150, 320}, "reports": {300, 640}},
	"requests": {"chat": {40, 16}, "search": {120, 40}, "reports": {300, 100}},
}

func TestLLMGateway(t *testing.T) {
	t.Parallel()
	runLLMGateway(t, "input", 750)
}

func BenchmarkLLMGateway(b *testing.B) {
	for _, limit := range []string{"input", "output", "requests"} {
		b.Run(limit, func(b *testing.B) {
			for b.Loop() {
				used := runLLMGateway(b, limit, 1500)
				b.ReportMetric(100*used, "%-of-limit")
				if used < 0.9 {
					b.Errorf("%.1f%% of the %s limit was used, want at least 90%%", 100*used, limit)
				}
			}
		})
	}
}

func TestLLMGatewayPageQuotesTheExample(t *testing.T) {
	page := blocks(readPage(t, "docs/guides/quotas.md"))
	for lang, file := range map[string]string{"yaml": llmExample + ".yaml", "python": llmExample + ".py"} {
		i := slices.IndexFunc(page, func(b block) bool { return b.lang == lang })
		if i < 0 {
			t.Fatalf("the page has no %s block", lang)
		}
		quoted := strings.TrimPrefix(strings.Join(page[i].lines, "\n"), "# llm.yaml\n")
		if !strings.Contains(readPage(t, file), quoted) {
			t.Errorf("the block at line %d differs from %s", page[i].line, file)
		}
	}
}

// runLLMGateway measures a number of calls, kills the leader after a third of them, and
// returns the fraction of the limit that they used.
func runLLMGateway(t testing.TB, limit string, calls int) (used float64) {
	cluster := harness.StartCluster(t, harness.Folder(t), members)
	policy := filepath.Join(harness.Root(t), llmExample+".yaml")
	apply := exec.Command(harness.Binary(t, "admitctl"), "--addr", cluster.Nodes[cluster.Leader()].Addr(), "policy", "apply", policy)
	if out, err := apply.CombinedOutput(); err != nil {
		t.Fatalf("apply the policy: %v\n%s", err, out)
	}
	provider, providerURL := startLLMProvider(t)
	g := &llmGateway{t: t, url: cluster.StartLLMGateway(providerURL)}
	awaitCalls := func(n int) {
		harness.WaitFor(t, 3*time.Minute, "calls to the provider", func() bool {
			served, refused := provider.report()
			return len(served)+refused >= n || t.Failed()
		})
	}

	ctx, cancel := context.WithCancel(background)
	var callers, trial sync.WaitGroup
	stop := func() { cancel(); callers.Wait(); trial.Wait() }
	defer stop()
	month, trialSize := time.Now().UTC().Month(), llmSize{400, 100}
	for range 3 { // the next leader must remember these
		g.post(ctx, "trial", "small", trialSize)
	}
	for tenant, size := range llmWorkloads[limit] {
		for model, n := range llmCallers {
			for range n {
				callers.Go(func() {
					for ctx.Err() == nil && !t.Failed() {
						g.post(ctx, tenant, model, size)
					}
				})
			}
		}
	}
	awaitCalls(llmWarmUp + calls/3)
	cluster.Nodes[cluster.Leader()].Kill()
	trial.Go(func() {
		for range 20 {
			if g.post(ctx, "trial", "small", trialSize) == http.StatusPaymentRequired || ctx.Err() != nil {
				return
			}
		}
		t.Error("the trial tenant's budget did not run out")
	})
	awaitCalls(llmWarmUp + calls)
	trial.Wait()
	stop()

	served, refused := provider.report()
	if refused > 0 || t.Failed() {
		t.Fatalf("the provider served %d calls and responded with 429 to %d", len(served), refused)
	}
	spent := llmTokens(served, "")["trial"]
	// The request that is refused has an estimate below 800. A new month has a new budget.
	if spent < llmTrialBudget-800 || spent > llmTrialBudget && month == time.Now().UTC().Month() {
		t.Errorf("the trial tenant used %.0f tokens of a budget of %d", spent, llmTrialBudget)
	}
	began, measured := served[llmWarmUp-1].at, served[llmWarmUp:llmWarmUp+calls]
	checkLLMShares(t, measured)
	for _, call := range measured {
		used += call.used[limit]
	}
	took := measured[calls-1].at.Sub(began)
	used /= llmLimits[limit] * took.Minutes()
	harness.Figure(t, "%d calls in %v used %.1f%% of the %s limit; %d responses of 429 from the provider, %d of 503 from the gateway; trial budget: %.0f of %d",
		calls, took.Round(time.Second), 100*used, limit, refused, g.unavailable.Load(), spent, llmTrialBudget)
	return used
}

// llmTokens sums the tokens by tenant, for one model or for all if it is empty.
func llmTokens(calls []llmCall, model string) map[string]float64 {
	tokens := map[string]float64{}
	for _, call := range calls {
		if model == "" || call.model == model {
			tokens[call.tenant] += call.tokens()
		}
	}
	return tokens
}

func checkLLMShares(t testing.TB, calls []llmCall) {
	t.Helper()
	tokens := llmTokens(calls, "")
	var allTokens, allWeights float64
	for tenant, weight := range llmWeights {
		allTokens, allWeights = allTokens+tokens[tenant], allWeights+weight
	}
	ratios := map[string]float64{}
	for tenant, weight := range llmWeights {
		got, want := tokens[tenant]/allTokens, weight/allWeights
		if ratios[tenant] = got / want; math.Abs(got/want-1) > 0.1 {
			t.Errorf("%s got %.1f%% of the tokens, want within a tenth of %.1f%%", tenant, 100*got, 100*want)
		}
		for model := range llmCallers {
			if llmTokens(calls, model)[tenant] == 0 {
				t.Errorf("%s never reached the %s model", tenant, model)
			}
		}
	}
	harness.Figure(t, "ratio of token share to weight: chat %.3f, search %.3f, reports %.3f", ratios["chat"], ratios["search"], ratios["reports"])
}

type llmGateway struct {
	t           testing.TB
	url         string
	unavailable atomic.Int64
}

// post returns the status of a completion, or 0 if ctx ended.
func (g *llmGateway) post(ctx context.Context, tenant, model string, size llmSize) int {
	words := size.prompt*3/4 + rand.N(size.prompt/2)
	body, _ := json.Marshal(llmRequest{Model: model, Prompt: strings.Repeat("the ", words), MaxTokens: size.maxTokens})
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, g.url, bytes.NewReader(body))
	req.Header.Set("X-Tenant", tenant)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		if ctx.Err() == nil {
			g.t.Errorf("%s: %v", tenant, err)
		}
		return 0
	}
	defer resp.Body.Close()
	reply, _ := io.ReadAll(resp.Body)
	switch status := resp.StatusCode; {
	case status == http.StatusServiceUnavailable: // the wait ended, which a busy machine can cause
		g.unavailable.Add(1)
	case status != http.StatusOK && (status != http.StatusPaymentRequired || tenant != "trial"):
		g.t.Errorf("%s: %s: %s", tenant, resp.Status, reply)
	}
	return resp.StatusCode
}
