package proxy_test

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
)

func TestASharedRouteForwardsOnlyWhatIsOpened(t *testing.T) {
	t.Parallel()
	const image = ` {"model": "dall-e-3"}`
	wholeAccount := []string{
		"GET /v1/files", "GET /v1/files/", "GET /v1/files;a//", "GET /v1/%66iles?limit=1", "GET /v1/Files", "GET /v1/messages/batches",
		"GET /v1/chat/completions", "GET /v1/fine_tuning/jobs", "DELETE /api/delete", "POST /api/pull" + image, "GET /slots", "DELETE /v1/models/ft:a",
		"GET /v1/agents/memory_stores", "POST /v1/realtime/client_secrets",
	}
	for settings, c := range map[string]struct{ open, closed []string }{
		"": {
			open:   []string{"POST /v1/chat/completions {}", "GET /v1/models"},
			closed: append(wholeAccount, "POST /v1/files", "GET /v1/files/OWN", "DELETE /v1/files/OWN", "GET /v1/chat/completions/c1", "POST /v1/images/edits"+image, "GET /new"),
		},
		"call_prices: {dall-e-3: 0.04}": {
			open:   []string{"POST /v1/images/edits" + image},
			closed: append(wholeAccount, "POST /v1/chat/completions/c1"+image, "POST /v1/fine_tuning/jobs"+image),
		},
		"call_prices: {batches: 0}":                                            {open: []string{"POST /v1/batches", "POST /v1/messages/batches"}, closed: append(wholeAccount, "POST /v1/files", "POST /new")},
		"refuse_uncounted: false":                                              {open: []string{"POST /v1/files", "POST /new"}, closed: append(wholeAccount, "GET /new")},
		"call_prices: {/new: 0, /v1/agents*: 0}":                               {open: []string{"GET /new", "GET /v1/agents/agent_1"}, closed: wholeAccount},
		"models: [m]\nallow_paths: [/v1/files*]\ncall_prices: {/v1/files*: 0}": {open: []string{"POST /v1/files"}, closed: []string{"GET /v1/files"}},
		"call_prices: {GET /v1/files: 0, DELETE /api/delete: 0}": {
			open:   []string{"GET /v1/files?limit=1", "DELETE /api/delete"},
			closed: []string{"POST /v1/files", "GET /v1/batches"},
		},
		"pass_credentials: true":                         {open: wholeAccount},
		"pass_credentials: true\nrefuse_uncounted: true": {closed: wholeAccount},
	} {
		r := newRig(t, "", ok).start("provider: openai\n" + settings)
		for want, requests := range map[int][]string{http.StatusOK: c.open, http.StatusBadRequest: c.closed} {
			for _, request := range requests {
				part := strings.SplitN(strings.Replace(request, "OWN", r.tagged("a", "f1"), 1)+" ", " ", 3)
				got := r.do(part[0], part[1], part[2], "X-Tenant: a")
				if got.status != want || (want != http.StatusOK && !strings.Contains(got.body, "call_prices")) {
					t.Errorf("with %q, %s: got %d %s, want %d", settings, request, got.status, got.body, want)
				}
			}
		}
	}
}

// A server that drops parameters would list the whole account.
func TestAParameterInPlaceOfAFilesIDIsNotForwarded(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", ok).start("provider: openai\ncall_prices: {/v1/files*: 0}")
	r.want(r.do(http.MethodGet, "/v1/files//;a", "", "X-Tenant: a"), http.StatusNotFound, "was not found")
}

func TestARouteOfOneTenantForwardsEveryPath(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", ok)
	r.startWith("target: " + r.target.URL + "\npool: p\ntenant: a\nprovider: openai")
	r.want(r.do(http.MethodGet, "/v1/files", ""), http.StatusOK, "done")
}

func TestABudgetRefusesWhatItCannotCount(t *testing.T) {
	t.Parallel()
	r := newRig(t, oneDollar, generating(1)).start("provider: openai\nrefuse_uncounted: false\ntool_prices: {file_search: 0.01}\n" +
		"prices: {big*: {input: 1, output: 1, cache_read: 1, tiers: {flex: 0.5}}, free: {input: 0, output: 0}}")
	r.want(r.post("a", "/v1/audio/speech", `{"model": "tts"}`), http.StatusBadRequest, "call_prices")
	for fields, setting := range map[string]string{
		`"service_tier": "priority"`:                                      "tiers",
		`"tools": [{"type": "image_generation"}]`:                         "tool_prices lack the hosted tool image_generation",
		`"tools": [{"type": "web_search_preview"}]`:                       "tool_prices lack the hosted tool web_search",
		`"web_search_options": {}`:                                        "tool_prices lack the hosted tool web_search",
		`"service_tier": "flex", "tools": [{"type": "file_search"}]`:      "",
		`"tools": [{"type": "function", "name": "web_search"}]`:           "",
		`"tools": [{"type": "mcp"}, {"type": "shell"}]`:                   "",
		`"model": "free", "speed": "fast", "tools": [{"google_maps": 1}]`: "",
	} {
		got := r.post("a", "/v1/responses", `{"model": "big", "max_output_tokens": 1, `+fields+"}")
		r.want(got, map[bool]int{true: http.StatusOK, false: http.StatusBadRequest}[setting == ""], setting)
	}
	r.want(r.post("a", completions, `{"model": "big-search-api"}`), http.StatusBadRequest, "web_search")
	r.want(r.post("a", "/v1beta/models/big:generateContent", `{"tools": [{"codeExecution": {}}]}`), http.StatusOK, "")
	r.want(r.post("a", "/v1beta/models/big:generateContent", `{"tools": [{"googleSearch": {}}]}`), http.StatusBadRequest, "google_search")
}

func TestANewLimitThatTheRouteCannotCountRefusesItsCalls(t *testing.T) {
	t.Parallel()
	const rate = "buckets: [{name: b, capacity: 3, refill: 3, period: 1h, "
	for pool, want := range map[string]string{
		oneDollar:                                             "set provider",
		rate + "scope: POOL, meter: tokens}]":                 "set provider",
		rate + "scope: KEY, key: user}]":                      "never sends",
		rate + "scope: KEY, key: user}], enforcement: SHADOW": "",
	} {
		r := newRig(t, "", ok).start("")
		r.file("policy.yaml", "pools: [{name: p, "+pool+"}]")
		if err := r.node.ApplyPolicyFile(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.eventually("the proxy logs the new limit", func() bool { return strings.Contains(r.log.String(), "cannot count") })
		r.want(r.post("a", completions, "{}"), map[bool]int{true: http.StatusOK, false: http.StatusBadRequest}[want == ""], want)
	}
}

func TestABudgetInMoneyNeedsTheCacheRates(t *testing.T) {
	t.Parallel()
	r := newRig(t, oneDollar, ok).start("provider: openai\nprices: {embedding: {input: 1, output: 0}}")
	for settings, want := range map[string]string{
		"provider: openai\nprices: {m: {input: 1, output: 1}}":                   `"m" lacks cache_read;`,
		"provider: anthropic\nprices: {m: {input: 1, output: 1, cache_read: 1}}": `"m" lacks cache_write;`,
	} {
		cfg := r.config("target: " + r.target.URL + "\npool: p\ntenant: a\n" + settings)
		if err := r.proxy.Reconfigure(t.Context(), cfg.Routes, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", settings, err, want)
		}
	}
}

func TestAPersonalBudgetNeedsItsKey(t *testing.T) {
	t.Parallel()
	const pool = "buckets: [{name: own, scope: KEY, key: user, capacity: 9000, window: DAY}]"
	r := newRig(t, pool, generating(1)).start("provider: openai\nkeys: [{name: user, header: X-User}]")
	r.want(r.post("a", completions, `{"max_tokens": 1}`), http.StatusBadRequest, "X-User must name the user")
	r.want(r.do(http.MethodGet, "/v1/models", "", "X-Tenant: a"), http.StatusOK, "")
	r.want(r.post("a", completions, `{"max_tokens": 1}`, "X-User: ann"), http.StatusOK, "")
}

// Each call that has no lower limit writes 30,000 tokens, for 0.30.
func TestConcurrentCallsExceedABudgetByAtMostOneCall(t *testing.T) {
	t.Parallel()
	const budget = "buckets: [{name: b, scope: TENANT, money: 1.00, window: MONTH, meter: money}"
	for name, c := range map[string]struct{ rate, settings, fields string }{
		"a rate shares the meter": {rate: ", {name: r, scope: TENANT, money: 5.00, refill_money: 5.00, period: 1h, meter: money}", fields: `, "max_output_tokens": 30000`},
		"default_max_tokens":      {settings: "\ndefault_max_tokens: 10000"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			gate := make(chan struct{})
			r := newRig(t, budget+c.rate+"]", func(w http.ResponseWriter, req *http.Request) {
				body, _ := io.ReadAll(req.Body)
				<-gate
				generating(map[bool]int{true: 10_000, false: 30_000}[strings.Contains(string(body), `"max_output_tokens":10000`)])(w, req)
			}).start("provider: openai\nprices: {big: {input: 0, output: 10}}" + c.settings)
			var callers sync.WaitGroup
			for range 12 {
				callers.Go(func() { r.post("a", "/v1/responses", `{"model": "big"`+c.fields+"}") })
			}
			r.eventually("every call runs or waits", func() bool { return r.calls.Load()+int64(r.budget("a").GetWaiting()) == 12 })
			close(gate)
			callers.Wait()
			if used := r.used("a", "")["b"]; used < 1_000_000 || used > 1_300_000 {
				t.Errorf("the budget has used %d", used)
			}
		})
	}
}

func TestATenantsRateThatSharesABudgetsMeterGrantsACallWithoutALimit(t *testing.T) {
	t.Parallel()
	r := newRig(t, "buckets: [{name: b, scope: TENANT, capacity: 9000000, window: MONTH}, {name: r, scope: TENANT, capacity: 30000, refill: 30000, period: 1m}]", generating(1))
	r.start("provider: openai")
	r.want(r.post("a", completions, "{}"), http.StatusOK, "")
	r.want(r.post("a", completions, `{"prompt": "`+strings.Repeat("word", 40_000)+`"}`), http.StatusTooManyRequests, "NEVER_GRANTABLE")
}
