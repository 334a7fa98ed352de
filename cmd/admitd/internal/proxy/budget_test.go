package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	completions = "/v1/chat/completions"
	oneDollar   = "buckets: [{name: dollars, scope: TENANT, capacity: 1000000, window: MONTH, meter: money}]"
)

func asking(maxTokens int) string {
	return fmt.Sprintf(`{"model": "big", "max_tokens": %d}`, maxTokens)
}

func generating(tokens int) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		time.Sleep(20 * time.Millisecond)
		reply(200, "application/json", fmt.Sprintf(`{"usage": {"completion_tokens": %d}}`, tokens))(w, req)
	}
}

// Each budget pays for 100,000 output tokens.
func TestABurstExceedsABudgetByAtMostOneCall(t *testing.T) {
	t.Parallel()
	for name, pool := range map[string]string{
		"money":    oneDollar,
		"no meter": "buckets: [{name: b, scope: TENANT, capacity: 100000, one_shot: true}]",
		"per user": "buckets: [{name: b, scope: KEY, key: user, capacity: 100000, window: MONTH, meter: total}]",
		"beside a rate": `buckets: [{name: b, scope: TENANT, capacity: 100000, window: MONTH, meter: output.budget},
			{name: rate, scope: POOL, capacity: 9000, refill: 9000, period: 10ms, meter: output}]`,
	} {
		for _, c := range []struct{ maxTokens, used, served int }{{32000, 32000, 4}, {0, 15000, 7}, {32000, 10, 30}, {500000, 10, 30}, {500000, 60000, 2}} {
			t.Run(fmt.Sprint(name, c), func(t *testing.T) {
				t.Parallel()
				r := newRig(t, pool, generating(c.used)).start("provider: openai\nkeys: [{name: user, header: X-User}]" + prices)
				var callers sync.WaitGroup
				for range 30 {
					callers.Go(func() {
						if got := r.post("a", completions, asking(c.maxTokens), "X-User: u"); got.status != http.StatusOK {
							r.want(got, http.StatusTooManyRequests, "insufficient_quota")
						}
					})
				}
				if callers.Wait(); int(r.calls.Load()) != c.served {
					t.Errorf("%d calls ran, want %d", r.calls.Load(), c.served)
				}
			})
		}
	}
}

func TestOnlySpendingIsInsufficientQuota(t *testing.T) {
	t.Parallel()
	gate := make(chan struct{})
	r := newRig(t, oneDollar, func(w http.ResponseWriter, req *http.Request) {
		<-gate
		generating(125000)(w, req)
	}).start("provider: openai\nmax_wait: 0s\ncall_prices: {/v1/*: 0}" + prices)
	first := make(chan response)
	go func() { first <- r.post("a", completions, asking(200000)) }()
	r.awaitCall()
	reserved := r.post("a", completions, chat)
	if r.want(reserved, 429, "rate_limit_exceeded"); reserved.header.Get("Retry-After") != "1" || reserved.header.Get("X-Should-Retry") != "" {
		t.Errorf("the headers are %v", reserved.header)
	}
	close(gate)
	r.want(<-first, http.StatusOK, "")
	r.await(0, 0)
	for _, path := range []string{completions, "/v1/images/generations", "/v1/batches"} {
		spent := r.post("a", path, asking(200000))
		if r.want(spent, 429, "1.25 of 1 is spent in dollars"); spent.header.Get("Admit-Reason") != "TENANT_RATE" {
			t.Errorf("%s: the headers are %v", path, spent.header)
		}
	}
	r.want(r.post("a", "/v1/responses/input_tokens", chat), http.StatusOK, "")
	r.want(r.do(http.MethodGet, "/v1/models", "", "X-Tenant: a"), http.StatusOK, "")
	r.wantUsed("a", "", map[string]int64{"dollars": 1250000})
}

// gatedBudget holds all calls until the gate opens, and reports their queries in order.
func gatedBudget(t *testing.T) (*rig, chan struct{}, chan string) {
	gate, order := make(chan struct{}), make(chan string, 5)
	r := newRig(t, "lanes: [{name: high}, {name: low}], categories: {urgent: high}, "+oneDollar, func(w http.ResponseWriter, req *http.Request) {
		order <- req.URL.RawQuery
		select {
		case <-gate:
		case <-t.Context().Done():
		}
		generating(1)(w, req)
	}).start("provider: openai\ncategory_header: X-Category" + prices)
	return r, gate, order
}

func TestSmallCallsDoNotStarveOneThatMustRunAlone(t *testing.T) {
	t.Parallel()
	r, gate, order := gatedBudget(t)
	var callers sync.WaitGroup
	callers.Go(func() { r.post("a", completions+"?first", asking(10)) })
	r.awaitCall()
	callers.Go(func() { r.post("a", completions+"?large", asking(500000)) })
	r.await(1, 1)
	callers.Go(func() { r.post("a", completions+"?small", asking(10)) })
	r.eventually("the small call has arrived", func() bool {
		return r.calls.Load() > 1 || strings.Contains(r.monitoring("/metrics").body, `admit_proxy_waiting{route="/"} 2`)
	})
	close(gate)
	if callers.Wait(); <-order != "first" || <-order != "large" {
		t.Error("the small call passed the large one")
	}
}

func TestPricing(t *testing.T) {
	t.Parallel()
	r := newRig(t, oneDollar, func(w http.ResponseWriter, req *http.Request) {
		reply(200, "application/json", req.Header.Get("X-Reply"))(w, req)
	}).start(`provider: openai
call_prices: {/v1/audio/*: 0.01, painter: 0.04, /v1/decisions: 0, /v1/chat/completions/*: 0}
prices: {small: {input: 1, output: 1, cache_read: 1}, big: {input: 4, output: 10, cache_read: 4, cache_write: 5, audio_output: 50, web_search: 0.01, tiers: {flex: 0.5, fast: 6}}}`)
	const ten, big, small = `"usage": {"output_tokens": 10}`, `{"model": "big"}`, `{"model": "small"}`
	for tenant, c := range map[string]struct {
		path, request, reply string
		want                 int64
	}{
		"deployment":       {"/deployments/big/chat/completions", small, ten, 100},
		"models-as-prefix": {"/models/chat/completions", small, ten, 10},
		"served-model":     {"/deployments/prod/chat/completions", big, `"model": "small", ` + ten, 10},
		"unknown-model":    {"/deployments/prod/chat/completions", small, ten, 100},
		"asked-tier":       {completions, `{"model": "big", "service_tier": "flex"}`, ten, 50},
		"served-tier":      {completions, `{"model": "big", "service_tier": "flex"}`, `"service_tier": "default", ` + ten, 100},
		"speed":            {"/v1/messages", big, `"usage": {"output_tokens": 10, "speed": "fast", "service_tier": "standard"}`, 600},
		"cache-lifetimes":  {"/v1/messages", big, `"usage": {"cache_creation_input_tokens": 11, "cache_creation": {"ephemeral_1h_input_tokens": 10}}`, 85},
		"searches":         {"/v1/messages", big, `"usage": {"server_tool_use": {"web_search_requests": 3}}`, 30000},
		"advisor":          {"/v1/messages", small, `"usage": {"output_tokens": 1, "iterations": [{"type": "advisor_message", "model": "big", "output_tokens": 7}]}`, 71},
		"audio":            {completions, big, `"usage": {"completion_tokens": 3, "completion_tokens_details": {"audio_tokens": 2}}`, 110},
		"any-path":         {"/v1/decisions", big, ten, 100},
		"stored":           {completions + "/c1", `{}`, `"id": "c1", ` + ten, 0},
		"by-path":          {"/v1/audio/speech", `not JSON`, ``, 10000},
		"by-model-and-n":   {"/v1/images/generations", `{"model": "painter", "n": 3}`, ``, 120000},
		"by-model-in-form": {"/v1/images/edits", "--b\r\nContent-Disposition: form-data; name=model\r\n\r\npainter\r\n--b--", ``, 40000},
	} {
		kind := "application/json"
		if strings.HasPrefix(c.request, "--b") {
			kind = "multipart/form-data; boundary=b"
		}
		r.want(r.post(tenant, c.path, c.request, "X-Reply: {"+c.reply+"}", "Content-Type: "+kind), http.StatusOK, "")
		r.wantUsed(tenant, "", map[string]int64{"dollars": c.want})
	}
	r.want(r.monitoring("/metrics"), http.StatusOK, `admit_proxy_uncounted_total{route="/"} 4`)
}

func TestUncountedCallsCanBeRefusedUntilTheyHaveAPrice(t *testing.T) {
	t.Parallel()
	r := newRig(t, "tenants: {unknown: REFUSE, overrides: [{id: a}]}", ok).start("provider: openai\nrefuse_uncounted: true")
	r.want(r.post("a", "/v1/batches", "{}"), http.StatusBadRequest, "call_prices")
	r.want(r.post("a", "/v1/messages/count_tokens", "{}"), http.StatusOK, "")
	r.want(r.post("b", "/v1/messages/count_tokens", "{}"), http.StatusForbidden, "unknown_tenant")
	r.proxy.SetRoutes(t.Context(), r.config("provider: openai\npool: p\ntenant: a\ncall_prices: {/v1/batches: 0}\ntarget: "+r.target.URL).Routes)
	r.want(r.post("a", "/v1/batches", "{}"), http.StatusOK, "")
}

// The budget pays for 300,000 output tokens. The calls that do not fit wait, and all are served.
func TestACallWithoutMaxTokensReservesItsModelsLimit(t *testing.T) {
	t.Parallel()
	const limited = "\nprices: {big: {input: 4, output: 10, cache_read: 4, max_output_tokens: 90000}}"
	for settings, atOnce := range map[string]int64{prices: 2, limited: 3, "default_max_tokens: 70000" + limited: 4} {
		gate := make(chan struct{})
		r := newRig(t, strings.Replace(oneDollar, "1000000", "3000000", 1), func(w http.ResponseWriter, req *http.Request) {
			select {
			case <-gate:
			case <-t.Context().Done():
			}
			generating(1)(w, req)
		}).start("provider: openai\n" + settings)
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() { r.want(r.post("a", "/v1/responses", asking(0)), http.StatusOK, "") })
		}
		r.await(atOnce, 8-atOnce)
		close(gate)
		callers.Wait()
	}
}

func TestOpeningBatchesOpensNoMedia(t *testing.T) {
	t.Parallel()
	r := newRig(t, "usage: {meters: [unpriced]}, "+oneDollar, reply(200, "application/json", "{}")).start("provider: openai\ncall_prices: {batches: 0}" + prices)
	for _, path := range []string{"/v1/images/generations", "/v1/audio/speech", "/v1/images/batches", "/v1/files"} {
		r.want(r.post("a", path, `{"model": "batches"}`), http.StatusBadRequest, "call_prices")
	}
	r.want(r.post("a", "/v1/batches", "{}"), http.StatusOK, "")
	r.want(r.post("a", "/v1beta/models/big:batchGenerateContent", "{}"), http.StatusOK, "")
	r.want(r.post("a", "/v1/messages/batches", `{"requests": [{"params": {"model": "big", "max_tokens": 100}}]}`), http.StatusOK, "")
	r.wantUsed("a", "", map[string]int64{"dollars": 1003})
	if row := r.ledger(); row.GetMeters()["unpriced"] != 2 {
		t.Errorf("the ledger has %v", row)
	}
}

func TestUrgentCallsPassThoseThatMustRunAlone(t *testing.T) {
	t.Parallel()
	r, gate, order := gatedBudget(t)
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() { r.post("a", completions+"?bulk", asking(500000)) })
	}
	r.await(1, 1)
	callers.Go(func() { r.post("a", completions+"?urgent", asking(500000), "X-Category: urgent") })
	r.await(1, 2)
	close(gate)
	if callers.Wait(); <-order != "bulk" || <-order != "urgent" {
		t.Error("the urgent call did not go next")
	}
}

func TestDefaultMaxTokensChoosesItsFieldByTheModel(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		w.Write(body)
	}).start("provider: openai\ndefault_max_tokens: 7")
	for field, models := range map[string][]string{
		"max_completion_tokens": {"gpt-5.4", "o3", "o4-mini", "openai/gpt-5", "ft:gpt-4o:acme::1"},
		"max_tokens":            {"gpt-oss-120b", "llama3", "olmo2", "marco-o1"},
	} {
		for _, model := range models {
			r.want(r.post("a", completions, `{"messages": [], "model": "`+model+`"}`), http.StatusOK, `"`+field+`":7`)
		}
	}
}
