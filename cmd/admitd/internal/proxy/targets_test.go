package proxy_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// serve starts a further target.
func (r *rig) serve(h http.HandlerFunc) *httptest.Server {
	s := httptest.NewServer(h)
	r.t.Cleanup(s.Close)
	return s
}

func (r *rig) startTargets(settings, targets string, urls ...any) {
	r.t.Helper()
	r.startWith("pool: p\ntenant_header: X-Tenant\n" + settings + "\ntargets: " + fmt.Sprintf(targets, urls...))
}

// answersAs responds with a name, and the key, path and body that it got.
func answersAs(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		fmt.Fprintf(w, "%s [%s] %s %s", name, req.Header.Get("Authorization"), req.URL.Path, body)
	}
}

func TestReplicasShareByCallsInFlight(t *testing.T) {
	slow, gate, _ := gated()
	r := newRig(t, "", slow)
	r.startTargets("", "[{url: %s}, {url: %s}, {url: %s, priority: 1}]", r.target.URL, r.serve(answersAs("second")).URL, r.serve(answersAs("fallback")).URL)
	held := r.later("a", "/slow")
	r.awaitCall()
	for range 3 {
		r.want(r.post("a", "/", ""), 200, "second")
		r.await(1, 0)
	}
	close(gate)
	r.want(<-held, 200, "done")
}

func TestACallMovesOnlyIfItWasNotProcessed(t *testing.T) {
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	for name, c := range map[string]struct {
		first http.HandlerFunc
		path  string
		moves bool
	}{
		"429":                            {status(429), "/v1/files", true},
		"a revoked key":                  {status(401), completions, true},
		"no such model":                  {status(404), completions, true},
		"529":                            {status(529), completions, true},
		"503 of an upload":               {status(503), "/v1/files", false},
		"a gateway without a server":     {reply(503, "text/plain", "no healthy upstream"), completions, true},
		"a gateway that lost its server": {reply(503, "text/plain", "upstream connect error or disconnect/reset before headers. reset reason: connection termination"), completions, false},
		"a spent account":                {reply(400, "application/json", `{"error": {"message": "Your credit balance is too low"}}`), completions, true},
		"a refusal in a 200":             {reply(200, "application/json", `{"error": {"code": 429}}`), completions, true},
		"a refusal in a stream":          {reply(200, events, `data: {"error": {"code": 503}}`+"\n\n"), completions, true},
		"a refusal after output":         {reply(200, events, `data: {"delta": "a"}`+"\n\n"+`data: {"error": {"code": 503}}`+"\n\n"), completions, false},
		"500":                            {status(500), completions, false},
		"no response":                    {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, completions, false},
		"a broken stream":                {func(w http.ResponseWriter, _ *http.Request) { send(w, "data"); panic(http.ErrAbortHandler) }, completions, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, "", c.first)
			r.startTargets("provider: openai"+anyPath, "[{url: %s, provider_key_file: %s}, {url: %s/base, priority: 1, target_model: small}]",
				r.target.URL, r.file("key", "first-key"), r.serve(answersAs("fallback")).URL)
			moved := "fallback [] /base" + c.path + ` {"model":"small"}`
			if got := r.post("a", c.path, `{"model":"m"}`); strings.Contains(got.body, moved) != c.moves {
				t.Errorf("got %d %q", got.status, got.body)
			}
			r.eventually("the target is left alone", func() bool {
				r.await(0, 0)
				before := r.calls.Load()
				return strings.Contains(r.post("a", c.path, `{"model":"m"}`).body, moved) && r.calls.Load() == before
			})
			before := r.calls.Load()
			if r.post("b", c.path, `{"model":"m"}`); r.calls.Load() == before {
				t.Error("one tenant's failure took the target from another")
			}
		})
	}
}

const wideRate = "buckets: [{name: rate, scope: POOL, capacity: 1000, refill: 1000, period: 1s}]"

func TestATargetThatIsDownIsProbed(t *testing.T) {
	r := newRig(t, wideRate, ok)
	fallback := r.serve(answersAs("fallback"))
	r.startTargets("", "[{url: %s}, {url: %s, priority: 1}]", r.target.URL, fallback.URL)
	r.target.Close()
	r.want(r.post("a", "/", ""), 200, "fallback")
	r.want(r.monitoring("/metrics"), 200, `admit_proxy_target_down{route="/",target="0"} 1`)
	if r.await(0, 0); r.bucket().GetPaused() {
		t.Error("the pool is paused although a target is left")
	}

	fallback.Close()
	r.eventually("the idle connection has closed", func() bool {
		r.later("a", "/")
		return r.bucket().GetPaused()
	})
	waiting := r.later("b", "/")
	listener, err := net.Listen("tcp", r.target.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	back := &httptest.Server{Listener: listener, Config: &http.Server{Handler: answersAs("back")}}
	back.Start()
	defer back.Close()
	r.want(<-waiting, 200, "back")
	r.want(r.monitoring("/metrics"), 200, `admit_proxy_target_down{route="/",target="0"} 0`)
}

func TestThePoolPausesUntilTheFirstTargetIsFree(t *testing.T) {
	t.Parallel()
	spent := func(w http.ResponseWriter, seconds string) {
		w.Header().Set("X-Ratelimit-Remaining", "0")
		w.Header().Set("Retry-After", seconds)
		w.WriteHeader(http.StatusTooManyRequests)
	}
	r := newRig(t, wideRate, func(w http.ResponseWriter, _ *http.Request) { spent(w, "200") })
	var calls atomic.Int64
	r.startTargets("", "[{url: %s}, {url: %s}]", r.target.URL, r.serve(func(w http.ResponseWriter, _ *http.Request) {
		if calls.Add(1) > 2 {
			spent(w, "600")
		}
	}).URL)
	for i, status := range []int{200, 200, 429} {
		r.want(r.post(fmt.Sprint("t", i), "/", ""), status, "")
		r.await(0, 0)
	}
	if pause := r.bucket().GetPausedFor().GetSeconds(); pause < 100 || pause > 200 || r.calls.Load() != 1 {
		t.Errorf("paused for %d s after %d calls to the first target", pause, r.calls.Load())
	}
}

const blockedModel = "categories: {secret: default}, buckets: [{name: b, scope: TENANT, blocked: true, categories: [secret]}]"

func listsModels(w http.ResponseWriter, req *http.Request) {
	if req.URL.Path != "/v1/models" {
		answersAs("lister")(w, req)
		return
	}
	io.WriteString(w, `{"data":[{"id":"gpt-a","context":8},{"id":"secret"},{"id":"whisper"}],"object":"list"}`)
}

func TestRoutesByModel(t *testing.T) {
	t.Parallel()
	r := newRig(t, blockedModel, listsModels)
	r.startWith(fmt.Sprintf(`
tenant_header: X-Tenant
routes:
- {pool: p, provider: openai, refuse_uncounted: false, models: [chat, gpt-local], target: %s, target_model: llama}
- {pool: p, provider: openai, refuse_uncounted: false, models: [gpt-*, secret], target: %s}`, r.serve(answersAs("local")).URL, r.target.URL))
	r.want(r.post("a", completions, `{"model":"gpt-local","z":{"b":"<","a":1}}`), 200, `local [] `+completions+` {"model":"llama","z":{"b":"<","a":1}}`)
	r.want(r.post("a", "/v1beta/models/chat:generateContent", `{}`), 200, "local [] /v1beta/models/llama:generateContent {}")
	form := "--x\r\nContent-Disposition: form-data; name=\"model\"\r\n\r\nchat\r\n--x\r\nContent-Disposition: form-data; name=\"f\"; filename=\"f\"\r\n\r\nchat\r\n--x--\r\n"
	r.want(r.post("a", "/v1/audio/transcriptions", form, "Content-Type: multipart/form-data; boundary=x"), 200, strings.Replace(form, "chat", "llama", 1))
	r.want(r.post("a", completions, `{"model": "gpt-b"}`), 200, `lister [] `+completions+` {"model": "gpt-b"}`)
	r.want(r.post("a", completions, `{"model":"whisper"}`), 404, "no route has the model")

	get := func(path string) response { return r.do(http.MethodGet, path, "", "X-Tenant: a") }
	wantModels := func(names ...string) {
		if got := get("/v1/models"); !slices.Equal(provider.ModelNames([]byte(got.body)), names) {
			t.Errorf("got %v, want %v", got, names)
		}
	}
	wantModels("chat", "gpt-a", "gpt-local")
	r.want(get("/v1/models/gpt-a"), 200, `"id":"gpt-a"`)
	r.want(get("/v1/models/secret"), 404, "")
	r.target.Close()
	wantModels("chat", "gpt-local")
}

func TestALoneRouteListsOnlyUsableModels(t *testing.T) {
	t.Parallel()
	r := newRig(t, blockedModel, listsModels).start("provider: openai")
	r.want(r.do(http.MethodGet, "/v1/models", "", "X-Tenant: a"), 200, `{"data":[{"context":8,"id":"gpt-a"},{"id":"whisper"}],"object":"list"}`)
}

func TestASharedAccountListsNoFineTunedModels(t *testing.T) {
	t.Parallel()
	all := []string{"ft:gpt:org:acme:1", "gpt", "gpt.ft-1-acme", "gpt-draft-1"}
	for route, want := range map[string][]string{
		"provider: openai":                                     {"gpt", "gpt-draft-1"},
		"provider: openai, models: ['*']":                      {"gpt", "gpt-draft-1"},
		"provider: openai, models: ['*', 'ft:gpt:org:acme:1']": {"ft:gpt:org:acme:1", "gpt", "gpt-draft-1"},
		"provider: openai, pass_credentials: true":             all,
		"provider: gemini":                                     all,
	} {
		r := newRig(t, "", reply(200, "application/json", string(provider.ModelList("openai", all))))
		r.startWith(fmt.Sprintf("tenant_header: X-Tenant\nroutes: [{pool: p, target: %q, %s}]", r.target.URL, route))
		if got := r.do(http.MethodGet, "/v1/models", "", "X-Tenant: a"); !slices.Equal(provider.ModelNames([]byte(got.body)), want) {
			t.Errorf("%s: got %v, want %v", route, got, want)
		}
	}
}

// llama.cpp offers to keep the connection of a stream, and then closes it. Here the next call always loses that race.
func TestAStreamsConnectionIsNotReused(t *testing.T) {
	t.Parallel()
	var used sync.Map
	r := newRig(t, "", func(w http.ResponseWriter, req *http.Request) {
		if _, again := used.LoadOrStore(req.RemoteAddr, true); again {
			panic(http.ErrAbortHandler)
		}
		ok(w, req)
	}).start("provider: openai")
	for range 3 {
		r.want(r.post("a", completions, `{"stream":true}`), 200, "done")
	}
}

func TestCallersAreToldThatAllTargetsAreDown(t *testing.T) {
	r := newRig(t, wideRate, ok)
	r.startTargets("max_wait: 0s", "[{url: %s}, {url: %[1]s}]", r.target.URL)
	r.target.Close()
	r.want(r.post("a", "/", ""), 503, "no target can be reached")
}

func TestACallWaitsForABusyTargetIfTheOtherLacksItsModel(t *testing.T) {
	t.Parallel()
	var refused atomic.Bool
	r := newRig(t, "", func(w http.ResponseWriter, _ *http.Request) {
		if !refused.Swap(true) {
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	r.startTargets("provider: openai", "[{url: %s}, {url: %s}]", r.target.URL, r.serve(http.NotFound).URL)
	r.want(r.post("a", completions, "{}"), 200, "")
}

// Each connection takes so long to fail that the other target is due for its next probe.
func TestMaxWaitEndsTheSearchForATarget(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", ok)
	var connections atomic.Int64
	slow := httptest.NewUnstartedServer(nil)
	slow.Config.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
			time.Sleep(1200 * time.Millisecond)
			c.Close()
		}
	}
	slow.Start()
	defer slow.Close()
	r.startTargets("max_wait: 1s", "[{url: 'https://%s'}, {url: 'https://%[1]s'}]", slow.Listener.Addr())
	if r.want(r.post("a", "/", ""), 503, "no target can be reached"); connections.Load() != 2 {
		t.Errorf("%d connections were tried, want one to each target", connections.Load())
	}
}

func TestAnErrorInsteadOfATokenFailsTheProbe(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", reply(500, "text/plain", "broken"))
	r.startTargets("provider: openai", "[{url: %s, self_hosted: true}, {url: %s, priority: 1}]", r.target.URL, r.serve(ok).URL)
	r.want(r.post("a", completions, chat), 500, "broken")
	r.eventually("the probe has failed", func() bool { return strings.Contains(r.log.String(), "health=stuck") })
}
