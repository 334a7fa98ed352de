package proxy_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

const hello = `data: {"delta": "Hello"}` + "\n\n"

// engine is a server that always lists its models, and passes POSTs to a handler.
func engine(generate http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost {
			generate(w, req)
		}
	}
}

func (r *rig) awaitLog(text string) {
	r.t.Helper()
	r.eventually("the log has "+text, func() bool { return strings.Contains(r.log.String(), text) })
}

// The target has no price and no TLS, as a gateway to a paid provider may.
func TestOnlyASelfHostedTargetIsAskedForAToken(t *testing.T) {
	t.Parallel()
	for _, selfHosted := range []bool{false, true} {
		t.Run(fmt.Sprint(selfHosted), func(t *testing.T) {
			t.Parallel()
			var lists, tokens atomic.Int64
			r := newRig(t, "", func(w http.ResponseWriter, req *http.Request) {
				body, _ := io.ReadAll(req.Body)
				switch {
				case req.Method == http.MethodGet:
					lists.Add(1)
				case req.URL.RawQuery == "call":
					hangs(w, req)
				default:
					tokens.Add(1)
					if req.URL.Path != completions || !strings.Contains(string(body), `"max_tokens":1,`) || !strings.Contains(string(body), `"model":"own"`) {
						t.Errorf("the probe is %s %s", req.URL, body)
					}
				}
			})
			r.startTargets("provider: openai", "[{url: %s, target_model: own, self_hosted: %t}, {url: %s, priority: 1}]", r.target.URL, selfHosted, r.serve(ok).URL)
			go r.post("a", completions+"?call", chat)
			r.eventually("a second probe begins", func() bool { return lists.Load() >= 2 })
			if (tokens.Load() > 0) != selfHosted {
				t.Errorf("it was asked for %d tokens", tokens.Load())
			}
		})
	}
}

// The server is full, so probes wait behind the stream. Another call waits for the stream's slot.
func TestAQuietStreamIsNotCut(t *testing.T) {
	t.Parallel()
	var posts atomic.Int64
	goOn := make(chan struct{})
	r := newRig(t, "max_active: 1", engine(func(w http.ResponseWriter, req *http.Request) {
		io.Copy(io.Discard, req.Body)
		posts.Add(1)
		w.Header().Set("Content-Type", events)
		send(w, hello)
		select {
		case <-goOn:
			send(w, `data: {"delta": "the end"}`+"\n\n")
		case <-req.Context().Done():
		}
	}))
	r.startTargets("provider: openai\nfirst_byte_target: 1ms\nmax_wait: 5m", "[{url: %s, self_hosted: true}, {url: %s, priority: 1}]", r.target.URL, r.serve(ok).URL)
	quiet := make(chan response, 1)
	go func() { quiet <- r.post("a", completions, stream) }()
	r.awaitCall()
	waiting := r.chatLater("b")
	r.awaitLog("health=stuck")
	r.eventually("more probes have hung than a lost target takes", func() bool { return posts.Load() > 5 })
	close(goOn)
	r.want(<-quiet, 200, "the end")
	r.want(<-waiting, 200, "")
}

func TestAnIdleTimeoutFreesAHungReplicasSlots(t *testing.T) {
	t.Parallel()
	for outcome, hung := range map[string]http.HandlerFunc{"0:timed_out": hangs, "0:stalled": streams(hangs)} {
		t.Run(outcome, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, "max_active: 1", engine(hung))
			r.startTargets("provider: openai", "[{url: %s, self_hosted: true, idle_timeout: 10s}, {url: %s, priority: 1}]", r.target.URL, r.serve(answersAs("fallback")).URL)
			go r.post("a", completions, stream)
			r.awaitLog("health=stuck")
			r.want(r.post("b", completions, chat), 200, "fallback")
			r.awaitLog(outcome)
		})
	}
}

func TestAConversationDoesNotGiveOneReplicaEverySlot(t *testing.T) {
	t.Parallel()
	const bucket = "max_active: 100, buckets: [{name: b, scope: POOL, concurrent: true, charge: PERMIT, "
	for _, pool := range []string{"max_active: 2", bucket + "capacity: 2}]", bucket + "capacity: 100, adaptive: {min: 2}}]"} {
		first, atFirst, _ := stepped()
		second, atSecond, _ := stepped()
		r := newRig(t, pool, first)
		r.startTargets("provider: openai", "[{url: %s}, {url: %s}]", r.target.URL, r.serve(second).URL)
		for range 2 {
			go r.post("a", completions, chat, "Session-Id: one")
		}
		r.eventually("both run", func() bool { return atFirst.Load()+atSecond.Load() == 2 })
		if atFirst.Load() != 1 {
			t.Errorf("%s: one replica has both calls", pool)
		}
	}
}

func TestCallersTimeoutsMoveNoOtherTenant(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", refusing(streams(hangs)))
	r.startTargets("provider: openai", "[{url: %s}, {url: %s, priority: 1}]", r.target.URL, r.serve(answersAs("fallback")).URL)
	timeOut := func(tenant string) { // the headers come when the proxy stops holding them
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		r.open(ctx, http.MethodPost, completions+"?slow", stream, "X-Tenant: "+tenant)
	}
	moved := func(tenant string) bool {
		return strings.Contains(r.post(tenant, completions, stream).body, "fallback")
	}
	timeOut("a")
	r.eventually("a tenant that has timed out moves", func() bool {
		timeOut("b")
		if moved("c") {
			t.Error("another tenant has moved")
		}
		return moved("b")
	})
}

func TestAReplicaThatCouldBlockTheOthersIsLogged(t *testing.T) {
	t.Parallel()
	const adaptive = "buckets: [{name: b, scope: POOL, concurrent: true, charge: PERMIT, capacity: 100, adaptive: {min: 2}}]"
	for _, c := range []struct {
		pool, target string
		warns        bool
	}{
		{"max_active: 4", "max_calls: 0", true},
		{"max_active: 4", "max_calls: 4", true},
		{"max_active: 4", "max_calls: 3", false},
		{adaptive, "max_calls: 3", true},
		{adaptive, "idle_timeout: 1m", false},
		{"", "max_calls: 0", false},
	} {
		r := newRig(t, c.pool, ok)
		r.startTargets("provider: openai", "[{url: %s, %s}, {url: 'https://%s', priority: 1}]", r.target.URL, c.target, r.target.Listener.Addr())
		if strings.Contains(r.log.String(), "if this target hangs") != c.warns {
			t.Errorf("%+v: the log has\n%s", c, &r.log)
		}
	}
}
