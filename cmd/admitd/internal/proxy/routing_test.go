package proxy_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

func TestAStreamWithoutOutputIsHeldOnlyBriefly(t *testing.T) {
	t.Parallel()
	goOn := make(chan struct{})
	r := newRig(t, "", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", events)
		send(w, ": thinking\n\ndata: {")
		<-goOn
		send(w, `"error": {"code": 503}}`+"\n\n")
	}).start("provider: openai")
	resp, err := r.open(t.Context(), http.MethodPost, completions, stream, "X-Tenant: a")
	if close(goOn); err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); string(body) != ": thinking\n\n"+`data: {"error": {"code": 503}}`+"\n\n" || err != nil || r.calls.Load() != 1 {
		t.Errorf("got %q, %v, after %d calls", body, err, r.calls.Load())
	}
}

func TestARefusalInAStreamWaitsForALoneTarget(t *testing.T) {
	t.Parallel()
	var refused atomic.Bool
	r := newRig(t, "", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", events)
		if send(w, started); refused.Swap(true) {
			send(w, `data: {"delta": "Hello"}`+"\n\n")
		} else {
			send(w, `data: {"type":"error","error":{"type":"overloaded_error"}}`+"\n\n")
		}
	}).start("provider: anthropic")
	r.want(r.post("a", "/v1/messages", stream), http.StatusOK, started+`data: {"delta": "Hello"}`)
}

// account stores what is posted to it, and knows only that.
func account(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		switch named := req.URL.Path + string(body); {
		case strings.Contains(named, "of-"+name), !strings.Contains(named, "of-"):
			fmt.Fprintf(w, `{"id": "of-%s"}`, name)
		case strings.Contains(named, "previous_response_id"):
			reply(400, "application/json", `{"error": {"code": "previous_response_not_found"}}`)(w, req)
		default:
			reply(404, "application/json", `{"error": {"message": "not here"}}`)(w, req)
		}
	}
}

func TestConversationsAndFilesStayOnTheirAccount(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", account("a"))
	r.startTargets("provider: openai"+anyPath, "[{url: %s}, {url: %s}]", r.target.URL, r.serve(account("b")).URL)
	used := map[string]bool{}
	for i := range 24 {
		tenant, turn := fmt.Sprint("t", i), fmt.Sprintf(`{"input": [{"role": "user", "content": "task %d"}`, i)
		first, file := r.post("a", "/v1/responses", turn+"]}").body, r.post(tenant, "/v1/files", "").body
		r.callLines(4*i + 2) // the targets are idle
		r.want(r.post("a", "/v1/responses", turn+`, {"role": "user", "content": "go on"}]}`), 200, first)
		r.want(r.post(tenant, "/v1/batches", "{}"), 200, file)
		r.callLines(4*i + 4)
		used["turn"+first], used["file"+strings.Split(file, "_")[0]] = true, true // a file's ID ends in its tenant's tag
	}
	if len(used) != 4 {
		t.Errorf("only these were used: %v", used)
	}
}

func TestAStoredObjectIsFoundOnAnyAccount(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", account("a"))
	b, own := r.serve(account("b")), r.serve(account("own"))
	r.startWith(fmt.Sprintf(`
tenant_header: X-Tenant
routes:
- {pool: p, provider: openai, call_prices: {/v1/files/*: 0}, models: [local], target: %s}
- {pool: p, provider: openai, call_prices: {/v1/files/*: 0}, models: [gpt-*], provider_key_file: %s, max_wait: 0s, targets: [{url: %s}, {url: %s}]}`, own.URL, r.file("key", "k"), r.target.URL, b.URL))
	get := func(path string) response { return r.do(http.MethodGet, path, "", "X-Tenant: a") }
	for _, id := range []string{r.tagged("a", "of-a"), r.tagged("a", "of-b")} {
		r.want(r.post("a", "/v1/responses", `{"model": "gpt-1", "previous_response_id": "`+id+`"}`), 200, id)
		r.want(get("/v1/responses/"+id), 200, id)
	}
	r.want(get("/v1/responses/"+r.tagged("a", "of-own")), 200, "of-own")
	r.want(get("/v1/files/"+r.tagged("a", "of-nobody")), 404, "not here")
	r.want(r.post("a", "/v1/responses", `{"model": "gpt-1", "previous_response_id": "`+r.tagged("a", "of-nobody")+`"}`), 400, "previous_response_not_found")
	r.want(get("/v1/organization/admin_api_keys"), 404, "no route has the model")
	if lines := r.callLines(8); len(lines) != 8 {
		t.Errorf("the log has\n%s", &r.log)
	}

	b.Close()
	r.eventually("its object is not called missing", func() bool { return get("/v1/files/"+r.tagged("a", "of-b")).status == http.StatusServiceUnavailable })
	r.want(get("/v1/files/"+r.tagged("a", "of-own")), 200, "of-own")
}

func TestASilentTargetLosesItsCallsAndGetsThemBack(t *testing.T) {
	t.Parallel()
	for name, probeHangs := range map[string]bool{"it generates no token": false, "it lists no models": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var thawed atomic.Bool
			r := newRig(t, "", func(w http.ResponseWriter, req *http.Request) {
				if thawed.Load() {
					ok(w, req)
				} else if req.URL.Path == "/v1/models" && !probeHangs {
					http.NotFound(w, req)
				} else if w.Header().Set("Content-Type", events); probeHangs {
					hangs(w, req)
				} else {
					streams(hangs)(w, req)
				}
			})
			r.startTargets("provider: openai", "[{url: %s, self_hosted: true}, {url: %s, priority: 1}]", r.target.URL, r.serve(answersAs("fallback")).URL)
			ctx, leave := context.WithCancel(t.Context())
			var callers sync.WaitGroup
			defer callers.Wait()
			defer leave()
			for range 2 {
				callers.Go(func() {
					if resp, err := r.open(ctx, http.MethodPost, completions, stream, "X-Tenant: a"); err == nil {
						resp.Body.Close()
					}
				})
			}
			r.eventually("it is left out", func() bool {
				return strings.Contains(r.monitoring("/metrics").body, `admit_proxy_target_down{route="/",target="0"} 1`)
			})
			r.want(r.post("b", completions, chat), 200, "fallback")
			thawed.Store(true)
			r.eventually("it is back", func() bool { return r.post("b", completions, chat).body == "done" })
			if log := r.log.String(); !strings.Contains(log, "the target does not answer") || !strings.Contains(log, "the target answers again") {
				t.Errorf("the log has\n%s", log)
			}
		})
	}
}

func TestCallsBeyondMaxCallsOverflowAndThenWait(t *testing.T) {
	t.Parallel()
	slow, gate, _ := gated()
	r := newRig(t, "", slow)
	second, secondGate, _ := gated()
	r.startTargets("max_wait: 2s", "[{url: %s, max_calls: 1}, {url: %s, priority: 1, max_calls: 1}]", r.target.URL, r.serve(second).URL)
	held := []<-chan response{r.later("a", "/slow"), r.later("a", "/slow")}
	r.eventually("both are full", func() bool { return strings.Count(r.monitoring("/metrics").body, `target="1"} 1`) == 1 })
	r.want(r.post("b", "/", ""), http.StatusTooManyRequests, "every target has its max_calls")
	waiting := r.later("b", "/")
	r.await(3, 0)
	close(secondGate)
	r.want(<-waiting, 200, "done")
	close(gate)
	for _, h := range held {
		r.want(<-h, 200, "done")
	}
	if r.calls.Load() != 1 {
		t.Errorf("the first target got %d calls", r.calls.Load())
	}
}

func TestAReloadChangesRoutesAndCutsNoCall(t *testing.T) {
	t.Parallel()
	slow, gate, _ := gated()
	r := newRig(t, "", slow).start("provider: openai" + anyPath)
	held := r.later("a", "/slow")
	r.awaitCall()
	added := r.serve(answersAs("added")).URL
	reload := func(settings string) error {
		return r.proxy.SetRoutes(t.Context(), r.config("tenant_header: X-Tenant\nprovider: openai\nmodels: [new]\ntarget: "+added+"\n"+settings).Routes)
	}
	key, prices := r.file("key", "first"), r.file("prices.json", `{"new": {"input_cost_per_token": 1e-6}}`)
	good := "pool: p\nprovider_key_file: " + key + "\nprices_file: " + prices
	for settings, want := range map[string]string{
		"pool: q": `no pool "q"`, "pool: p\nprovider_key_file: " + r.file("empty", ""): "provider_key_file", "pool: p\nprices_file: " + key: "prices_file",
	} {
		if err := reload(settings); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", settings, err)
		}
		r.want(r.post("a", completions, `{"model": "new"}`), 200, "done")
	}
	if err := reload(good); err != nil {
		t.Fatal(err)
	}
	r.want(r.post("a", completions, `{"model": "new"}`), 200, "added [Bearer first]")
	r.want(r.post("a", completions, `{"model": "old"}`), 404, "no route has the model")

	os.Truncate(key, 0)
	os.Truncate(prices, 0)
	if err := reload(good + "\ntarget_model: renamed"); err != nil {
		t.Fatal(err)
	}
	r.want(r.post("a", completions, `{"model": "new"}`), 200, `added [Bearer first] `+completions+` {"model":"renamed"}`)
	close(gate)
	r.want(<-held, 200, "done")
	r.want(r.monitoring("/metrics"), 200, `admit_proxy_responses_total{code="200",route="/#new"} 2`)
}

func TestCallsThatAFrozenTargetKeepsDoNotKeepTheirSlots(t *testing.T) {
	t.Parallel()
	ctx, leave := context.WithCancel(t.Context())
	r := newRig(t, "max_active: 1", func(w http.ResponseWriter, req *http.Request) {
		io.Copy(io.Discard, req.Body)
		leave()
		hangs(w, req)
	})
	r.startTargets("provider: openai\nmax_wait: 40s\nshutdown_timeout: 1s"+prices, "[{url: %s}, {url: %s, priority: 1}]", r.target.URL, r.serve(answersAs("fallback")).URL)
	r.open(ctx, http.MethodPost, completions, chat, "X-Tenant: a")
	r.want(r.post("b", completions, chat), 200, "fallback")
}

func TestABrokenRouteHidesNoOthersObjects(t *testing.T) {
	t.Parallel()
	for _, status := range []int{401, 429, 500} {
		r := newRig(t, "", reply(status, "application/json", "{}"))
		r.startWith(fmt.Sprintf("tenant_header: X-Tenant\nroutes:\n- {pool: p, provider: openai, refuse_uncounted: false, models: [a], target: %s}\n- {pool: p, provider: openai, refuse_uncounted: false, models: [b], target: %s}",
			r.target.URL, r.serve(account("b")).URL))
		r.want(r.do(http.MethodGet, "/v1/files/"+r.tagged("a", "of-b"), "", "X-Tenant: a"), 200, "of-b")
		r.want(r.do(http.MethodGet, "/v1/files/"+r.tagged("a", "of-a"), "", "X-Tenant: a"), 503, "may have")
	}
}

func TestCallsOfAReplacedRoutePauseNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, wideRate, ok)
	r.startTargets("max_wait: 5s", "[{url: %s}, {url: %[1]s}]", r.target.URL)
	r.target.Close()
	old := r.later("a", "/")
	r.eventually("the pool is paused", func() bool { return r.bucket().GetPaused() })
	if err := r.proxy.SetRoutes(t.Context(), r.config("tenant_header: X-Tenant\npool: p\ntarget: "+r.serve(ok).URL).Routes); err != nil {
		t.Fatal(err)
	}
	if r.want(<-old, 503, ""); r.bucket().GetPaused() {
		t.Error("the pool is still paused")
	}
}

// A target that has answered no call for 5 seconds is probed.
func TestAnErrorInA200IsNoAnswer(t *testing.T) {
	t.Parallel()
	var probed atomic.Bool
	r := newRig(t, "", func(w http.ResponseWriter, req *http.Request) {
		if io.Copy(io.Discard, req.Body); req.Method == http.MethodGet {
			probed.Store(true)
		} else if req.URL.RawQuery == "slow" {
			hangs(w, req)
		}
		reply(200, "application/json", `{"error": {"message": "the engine is dead"}}`)(w, req)
	})
	r.startTargets("provider: openai", "[{url: %s}, {url: %s, priority: 1}]", r.target.URL, r.serve(answersAs("fallback")).URL)
	go r.post("a", completions+"?slow", chat)
	r.awaitCall()
	r.want(r.post("a", completions, chat), 200, "dead")
	r.eventually("the target is probed", probed.Load)
}

func TestOnlyALongPromptOrASessionStaysOnABusierTarget(t *testing.T) {
	t.Parallel()
	for body, apart := range map[string]bool{
		`{"input": "hello"}`: true, `{"input": "hello", "prompt_cache_key": "k"}`: false, `{"input": "` + strings.Repeat("word", 2000) + `"}`: false,
	} {
		target, posts, step := stepped()
		r := newRig(t, "", target)
		r.startTargets("provider: openai", "[{url: %s}, {url: %s}]", r.target.URL, r.serve(target).URL)
		for range 2 {
			go r.post("a", "/v1/responses", body)
		}
		r.eventually("both run", func() bool { return posts.Load() == 2 })
		close(step)
		if lines := strings.Join(r.callLines(2), "\n"); (strings.Count(lines, "0:served") == 1) != apart {
			t.Errorf("%.50s: got %s", body, lines)
		}
	}
}

func TestAnUploadGoesToARouteThatOpensIt(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", account("a"))
	r.startWith(fmt.Sprintf("tenant_header: X-Tenant\nroutes:\n- {pool: p, provider: openai, target: %s}\n- {pool: p, provider: openai, models: [b], call_prices: {/v1/files*: 0}, target: %s}",
		r.target.URL, r.serve(account("b")).URL))
	r.want(r.post("a", "/v1/files", ""), 200, "of-b")
	r.want(r.post("a", "/v1/batches", "{}"), 400, "call_prices")
}
