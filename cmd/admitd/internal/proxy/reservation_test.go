package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (r *rig) budget(tenant string) *admitv1.Budget {
	r.t.Helper()
	resp, err := r.admit.Usage().ListBudgets(r.t.Context(), &admitv1.ListBudgetsRequest{Pool: "p", Tenant: tenant})
	if err != nil {
		r.t.Fatal(err)
	}
	return resp.GetBudgets()[0]
}

func TestABudgetOf50RunsThirtyAgentCallsAtOnce(t *testing.T) {
	t.Parallel()
	begin, end := make(chan struct{}), make(chan struct{})
	r := newRig(t, "buckets: [{name: b, scope: TENANT, money: 50.00, window: MONTH, meter: money}]", func(w http.ResponseWriter, req *http.Request) {
		io.Copy(io.Discard, req.Body)
		w.Header().Set("Content-Type", events)
		for i, usage := range []string{`"message":{"usage":{"input_tokens":500,"cache_read_input_tokens":100000}}`, `"usage":{"output_tokens":300}`} {
			select {
			case <-[]chan struct{}{begin, end}[i]:
			case <-t.Context().Done():
			}
			send(w, "data: {"+usage+"}\n\n")
		}
	}).start("provider: anthropic\nprices: {big: {input: 5, output: 25, cache_read: 0.5, cache_write: 6.25, tiers: {fast: 6}}}")
	turn := `{"model": "big", "max_tokens": 32000, "stream": true, "system": [{"cache_control": {"type": "ephemeral"}, "text": "` + strings.Repeat("word", 100_000) + `"}]}`
	var callers sync.WaitGroup
	for range 33 {
		callers.Go(func() { r.want(r.post("a", "/v1/messages", turn), http.StatusOK, "") })
	}
	r.await(31, 2)
	if b := r.budget("a"); b.GetWaiting() != 2 || b.GetSpent() != 0 || b.GetReserved()/31/1000 != 1581 {
		t.Errorf("before the streams begin, the budget is %v", b)
	}
	close(begin)
	const lowered = 500*5 + 100_000*0.5 + 32000*25
	r.eventually("each reserves only its reported input", func() bool { return r.budget("a").GetReserved() == 33*lowered })
	close(end)
	callers.Wait()
	r.wantUsed("a", "", map[string]int64{"b": 33 * (500*5 + 100_000*0.5 + 300*25)})
}

func TestAFallbackHasItsOwnPriceAndBudget(t *testing.T) {
	t.Parallel()
	r := newRig(t, "usage: {}, "+oneDollar, func(w http.ResponseWriter, req *http.Request) {
		if req.URL.RawQuery != "" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		generating(40000)(w, req)
	})
	paid := 0
	fallback := r.serve(func(w http.ResponseWriter, req *http.Request) {
		paid++
		generating(40000)(w, req)
	})
	r.startTargets("provider: openai\nmax_wait: 0s\nprices: {chat: {input: 0, output: 0}, paid: {input: 0, output: 10}}",
		"[{url: %s, target_model: own}, {url: %s, priority: 1, target_model: paid-2030-01-01}]", r.target.URL, fallback.URL)
	const request = `{"model": "chat", "max_tokens": 40000}`
	for _, status := range []int{200, 200, 200, 429} {
		r.want(r.post("a", completions+"?refuse", request), status, "")
		r.await(0, 0)
	}
	r.eventually("the free target serves a tenant without a budget", func() bool { return r.post("a", completions, request).status == http.StatusOK })
	if row := r.ledger(); row.GetMoney() != "1.20" || paid != 3 {
		t.Errorf("the fallback served %d calls, and the ledger has %v", paid, row)
	}
	if !strings.Contains(r.log.String(), "the target's model has no price") {
		t.Errorf("the log lacks a warning:\n%s", &r.log)
	}
}

func TestDatedNamesShareTheirModelsLimitAndPrice(t *testing.T) {
	t.Parallel()
	r := newRig(t, `usage: {}, categories: {big-4: default, big-4-5: default},
		buckets: [{name: b, scope: POOL, capacity: 99, window: MONTH, charge: PERMIT, categories: [big-4]}]`, generating(1))
	r.start("provider: openai\nprices: {big-4: {input: 0, output: 1}, big-4-5: {input: 0, output: 100}}")
	for _, model := range []string{"big-4-20300101", "big-4@20300101", "us.anthropic.big-4-20300101-v1:0", "maker/big-4", "big-4:latest", "eu.anthropic.big-4-5-v1:0"} {
		r.want(r.post("a", completions, fmt.Sprintf(`{"model": %q}`, model)), http.StatusOK, "")
	}
	r.want(r.post("a", "/model/arn:aws:bedrock:r:1:inference-profile%2Fus.anthropic.big-4-20300101-v1:0/converse", "{}"), http.StatusOK, "")
	if r.wantUsed("a", "big-4", map[string]int64{"b": 6}); r.ledger().GetMeters()["money"] != 106 {
		t.Errorf("the ledger has %v", r.ledger())
	}
}
