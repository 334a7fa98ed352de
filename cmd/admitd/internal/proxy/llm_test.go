package proxy_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// No bucket refills while a test runs.
const llmPool = `fairness: {unit: COST}, categories: {big: default, big-mini: default}, buckets: [
	{name: requests, scope: POOL, capacity: 100, refill: 1, period: 59m, charge: PERMIT, categories: [big]},
	{name: tokens, scope: POOL, capacity: 20000, refill: 1, period: 59m, meter: tokens, categories: [big]},
	{name: input, scope: POOL, capacity: 8000, refill: 1, period: 59m, meter: input, categories: [big]},
	{name: output, scope: POOL, capacity: 8000, refill: 1, period: 59m, meter: output, categories: [big]},
	{name: daily, scope: POOL, capacity: 1000, refill: 1, period: 24h, charge: PERMIT},
	{name: budget, scope: TENANT, capacity: 5000, one_shot: true},
	{name: dollars, scope: TENANT, capacity: 1000000, window: MONTH, meter: money}]`

const prices = "\nprices: {'big*': {input: 2.5, output: 10, cache_read: 0.25, cache_write: 2.5}, 'big-mini*': {input: 0.1, output: 0.4, cache_read: 0.1, cache_write: 0.1}}"

// anyPath opens the calls that the proxy cannot count.
const anyPath = "\nrefuse_uncounted: false"

// reply is a target that responds with a content type, a body and headers.
func reply(status int, kind, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", kind)
		for _, header := range headers {
			name, value, _ := strings.Cut(header, ": ")
			w.Header().Set(name, value)
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

const (
	chat    = `{"model": "big-2030-01-01", "max_tokens": 4096, "messages": [{"role": "user", "content": "Hi"}]}`
	stream  = `{"model": "big", "max_tokens": 4096, "stream": true, "messages": [{"role": "user", "content": "Hi"}]}`
	started = "event: message_start\ndata: " +
		`{"type":"message_start","message":{"usage":{"input_tokens":100,"cache_read_input_tokens":4000,"cache_creation_input_tokens":20,"output_tokens":1}}}` + "\n\n"
	events = "text/event-stream"
)

func TestSettlement(t *testing.T) {
	t.Parallel()
	type used = map[string]int64
	for name, c := range map[string]struct {
		settings, path, request string
		target                  http.HandlerFunc
		want                    used
	}{
		"OpenAI keeps max_tokens, and the budgets get the usage": {"provider: openai", "/v1/chat/completions", chat,
			reply(200, "application/json", `{"usage": {"prompt_tokens": 100, "completion_tokens": 50, "prompt_tokens_details": {"cached_tokens": 40}}}`),
			used{"requests": 1, "tokens": 4096, "input": 100, "output": 50, "budget": 150, "dollars": 150 + 10 + 500}},
		"OpenAI charges a prompt that was estimated too low": {"provider: openai", "/v1/chat/completions", chat,
			reply(200, "application/json", `{"usage": {"prompt_tokens": 4500, "prompt_tokens_details": {"cached_tokens": 1000}}}`), used{"tokens": 4500}},
		"count_reserved": {"provider: openai\ncount_reserved: true", "/v1/chat/completions", chat,
			reply(200, "application/json", `{"usage": {"prompt_tokens": 100, "completion_tokens": 50}}`), used{"budget": 4096, "dollars": 750}},
		"OpenAI's headers lower the model's buckets only": {"provider: openai", "/v1/chat/completions", chat,
			reply(200, "application/json", `{}`, "x-ratelimit-remaining-requests: 7", "x-ratelimit-remaining-tokens: 500"),
			used{"requests": 93, "tokens": 19500, "daily": 1}},
		"a failed call uses the limit and no budget": {"provider: openai", "/v1/chat/completions", chat,
			reply(500, "application/json", `{"error": {}}`), used{"requests": 1, "tokens": 4096, "budget": 0, "dollars": 0}},
		"a spent account is not retried": {"provider: openai", "/v1/chat/completions", chat,
			reply(429, "application/json", `{"error": {"code": "insufficient_quota"}}`), used{"requests": 1, "budget": 0}},
		"a stored response is not billed again": {"pass_credentials: true\nprovider: openai", "/v1/responses/resp_1/cancel", "",
			reply(200, "application/json", `{"usage": {"input_tokens": 900, "output_tokens": 900}}`), used{"budget": 1, "dollars": 0}},
		"Anthropic counts neither max_tokens nor cache reads": {"provider: anthropic", "/v1/messages", stream,
			reply(200, events, started+`data: {"type":"message_delta","usage":{"output_tokens":3000}}`+"\n\n"),
			used{"input": 120, "output": 3000, "budget": 3120, "dollars": 250 + 1000 + 50 + 30000}},
		"Anthropic's headers": {"provider: anthropic", "/v1/messages", chat,
			reply(200, "application/json", `{}`, "anthropic-ratelimit-input-tokens-remaining: 1000", "anthropic-ratelimit-output-tokens-remaining: 2000"),
			used{"input": 7000, "output": 6000}},
		"a cached prompt may exceed the input limit": {"provider: anthropic", "/v1/messages",
			`{"model": "big", "max_tokens": 10, "system": [{"cache_control": {}, "text": "` + strings.Repeat("word ", 3900) + `"}]}`,
			reply(200, events, started), used{"input": 120}},
		"an error within a stream": {"provider: anthropic", "/v1/messages", stream,
			reply(200, events, started+"event: error\n"+`data: {"type":"error","error":{"type":"api_error"}}`+"\n\n"), used{"budget": 121, "dollars": 1310}},
		"a stream that breaks off": {"token_time: 0s\nprovider: anthropic", "/v1/messages", stream, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", events)
			send(w, started)
			panic(http.ErrAbortHandler)
		}, used{"requests": 1, "budget": 121}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pool := llmPool
			if strings.HasPrefix(name, "a cached") {
				pool = strings.Replace(pool, "capacity: 8000", "capacity: 4000", 1)
			}
			r := newRig(t, pool, c.target).start(c.settings + prices)
			if got := r.post("a", c.path, c.request); r.calls.Load() != 1 || (got.err != nil) != strings.HasSuffix(name, "breaks off") {
				t.Fatalf("%d calls; got %+v", r.calls.Load(), got)
			}
			r.wantUsed("a", "big", c.want)
		})
	}
}

func TestAStreamReportsUsageThatItsCallerDidNotAskFor(t *testing.T) {
	t.Parallel()
	const text, usage, done = `data: {"choices":[{"delta":{"content":"Hi"}}]}` + "\n\n", `data: {"choices":[],"usage":{"prompt_tokens":9,"completion_tokens":30}}` + "\n", "\ndata: [DONE]\n\n"
	r := newRig(t, llmPool, func(w http.ResponseWriter, req *http.Request) {
		if body, _ := io.ReadAll(req.Body); !strings.Contains(string(body), `"include_usage":true`) || req.Header.Get("Accept-Encoding") != "identity" {
			t.Errorf("the provider got %v %s", req.Header, body)
		}
		reply(200, events, text+usage+done)(w, req)
	}).start("provider: openai" + prices)
	if got := r.post("a", "/v1/chat/completions", stream); got.body != text+done || got.err != nil {
		t.Errorf("got %+v", got)
	}
	if got := r.post("a", "/v1/chat/completions", `{"stream_options":{"include_usage":true},`+stream[1:]); got.body != text+usage+done {
		t.Errorf("got %+v", got)
	}
	r.wantUsed("a", "big", map[string]int64{"budget": 78})
}

func TestACallerThatLeavesPaysForItsText(t *testing.T) {
	t.Parallel()
	r := newRig(t, llmPool, func(w http.ResponseWriter, req *http.Request) {
		io.ReadAll(req.Body)
		w.Header().Set("Content-Type", events)
		send(w, started+`data: {"type":"content_block_delta","delta":{"type":"text_delta","text":"`+strings.Repeat("four", 2000)+`"}}`+"\n\n")
		<-req.Context().Done()
	}).start("provider: anthropic" + prices)
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	resp, err := r.open(ctx, http.MethodPost, "/v1/messages", stream, "X-Tenant: a")
	if err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(resp.Body); lines.Scan() && !strings.Contains(lines.Text(), "four"); {
	}
	leave()
	r.wantUsed("a", "big", map[string]int64{"budget": 120 + 2000})
}

func TestA429PausesOnlyItsModel(t *testing.T) {
	t.Parallel()
	r := newRig(t, llmPool, func(w http.ResponseWriter, req *http.Request) {
		if body, _ := io.ReadAll(req.Body); !strings.Contains(string(body), "mini") {
			reply(429, "application/json", "{}", "retry-after-ms: 600000", "x-ratelimit-remaining-tokens: 0")(w, req)
		}
	}).start("provider: openai\nmax_wait: 0s" + prices)
	r.want(r.post("a", "/v1/responses", chat), http.StatusTooManyRequests, "{}")
	r.wantUsed("a", "big", map[string]int64{"requests": 1, "budget": 0})
	r.want(r.post("b", "/v1/responses", chat), http.StatusTooManyRequests, "PROVIDER_PAUSED")
	r.want(r.post("b", "/v1/responses", `{"model": "big-mini-2030"}`), http.StatusOK, "")
}

func TestRefusalsAreInTheProvidersFormat(t *testing.T) {
	t.Parallel()
	r := newRig(t, llmPool, reply(200, "application/json", `{"usage": {"prompt_tokens": 5000}}`)).start("provider: openai" + prices)
	request := func(model string, maxTokens int) string {
		return fmt.Sprintf(`{"model": %q, "max_tokens": %d}`, model, maxTokens)
	}
	r.want(r.post("a", "/v1/completions", request("big", 30000)), 429, "needs 30000 of tokens, which allows 20000")
	r.want(r.post("a", "/v1/completions", `{"max_tokens": 1, `+request("big", 30000)[1:]), 429, "rate_limit_exceeded")
	r.want(r.post("a", "/v1/completions", request("other", 1)), 400, `prices lack the model \"other\"`)
	r.want(r.post("a", "/v1/completions/", `{"model": NaN}`), 400, "invalid_request_error")
	r.want(r.post("a", "/v1/completions", request("big", 1000)), 200, "")
	r.await(0, 0)
	spent := r.post("a", "/v1/completions", request("big", 1000))
	if r.want(spent, 429, `"type":"insufficient_quota"`); spent.header.Get("X-Should-Retry") != "false" {
		t.Errorf("the headers are %v", spent.header)
	}
}

func TestTheProxyFollowsThePolicy(t *testing.T) {
	t.Parallel()
	r := newRig(t, llmPool, reply(200, "application/json", `{"usage": {"prompt_tokens": 5}}`)).start("provider: openai" + prices)
	r.want(r.post("a", "/v1/completions", `{"model": "big", "max_tokens": 1}`), http.StatusOK, "")
	r.await(0, 0)
	r.file("policy.yaml", "pools: [{name: p, "+strings.NewReplacer("meter: tokens", "meter: input", "big", "huge").Replace(llmPool)+"}]")
	if err := r.node.ApplyPolicyFile(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.want(r.post("a", "/v1/completions", `{"model": "big", "max_tokens": 1}`), http.StatusOK, "")
}

func TestUnlistedModelsShareTheCategoryOther(t *testing.T) {
	t.Parallel()
	r := newRig(t, "categories: {big: default, other: default}, buckets: [{name: rest, scope: POOL, capacity: 9, window: MONTH, charge: PERMIT, categories: [other]}]", ok)
	r.start("provider: openai")
	for _, model := range []string{"big-2030", "bigger", "small"} {
		r.want(r.post("a", "/v1/completions", fmt.Sprintf(`{"model": %q}`, model)), http.StatusOK, "")
	}
	r.want(r.do(http.MethodGet, "/v1/models", "", "X-Tenant: a"), http.StatusOK, "")
	r.wantUsed("a", "other", map[string]int64{"rest": 2})
}

func TestAStalledStreamEndsAndCostsWhatItReported(t *testing.T) {
	t.Parallel()
	r := newRig(t, llmPool, func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Type", events)
		send(w, started)
		io.Copy(io.Discard, req.Body)
		select {
		case <-req.Context().Done():
		case <-time.After(patience):
		}
	}).start("provider: anthropic\ntoken_time: 0s\ntarget_timeout: 3s" + prices)
	if got := r.post("a", "/v1/messages", stream); got.err == nil {
		t.Errorf("the stream ended as if it were whole: %q", got.body)
	}
	r.wantUsed("a", "big", map[string]int64{"budget": 121})
}

func TestAStartWarnsOfAPolicyThatDoesNotFit(t *testing.T) {
	t.Parallel()
	r := newRig(t, llmPool, ok).start("provider: openai")
	if strings.Count(r.log.String(), "add prices") != 1 {
		t.Errorf("the log lacks a warning:\n%s", &r.log)
	}
}
