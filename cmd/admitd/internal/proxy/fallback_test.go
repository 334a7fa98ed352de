package proxy_test

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// startFallback has the rig's target as a free one with one place, before a paid one.
func (r *rig) startFallback(settings string, paid http.HandlerFunc) {
	r.startTargets("provider: openai\nmax_wait: 5m\non_disconnect: cancel\nprices: {own: {input: 0, output: 0}, paid: {input: 0, output: 10}}\n"+settings,
		"[{url: %s, target_model: own, max_calls: 1}, {url: %s, target_model: paid, priority: 1}]", r.target.URL, r.serve(paid).URL)
}

func (r *rig) chatLater(tenant string) <-chan response {
	done := make(chan response, 1)
	go func() { done <- r.post(tenant, completions, chat) }()
	return done
}

// stepped is a target that counts its POSTs, and ends one for each step.
func stepped() (_ http.HandlerFunc, posts *atomic.Int64, step chan struct{}) {
	posts, step = new(atomic.Int64), make(chan struct{})
	return func(w http.ResponseWriter, req *http.Request) {
		if io.Copy(io.Discard, req.Body); req.Method == http.MethodPost {
			posts.Add(1)
			select {
			case <-step:
			case <-req.Context().Done():
			}
		}
		io.WriteString(w, `{"usage": {"completion_tokens": 1}}`)
	}, posts, step
}

func TestASpentTenantWaitsForAFreeTargetWithoutASlot(t *testing.T) {
	t.Parallel()
	own, posts, step := stepped()
	r := newRig(t, "max_active: 2, "+oneDollar, own)
	r.startFallback("", generating(150000))
	calls := []<-chan response{r.chatLater("b")}
	r.awaitCall()
	r.want(r.post("a", completions, chat), 200, "150000")
	r.await(1, 0)
	calls = append(calls, r.chatLater("a"), r.chatLater("a"))
	r.eventually("both wait", func() bool { return strings.Contains(r.monitoring("/metrics").body, `waiting{route="/"} 2`) })
	paying := r.chatLater("c")
	r.eventually("a tenant that can pay is served", func() bool { return len(paying) == 1 })
	r.want(<-paying, 200, "150000")
	r.await(1, 0)
	close(step)
	for _, c := range calls {
		r.want(<-c, 200, "usage")
	}
	if posts.Load() != 3 {
		t.Errorf("the free target got %d calls", posts.Load())
	}
}

// Each call can cost more than the whole budget at the paid target.
func TestACallAtAFreeTargetNeedsNoBudget(t *testing.T) {
	t.Parallel()
	own, ownPosts, ownStep := stepped()
	paid, paidPosts, paidStep := stepped()
	r := newRig(t, strings.Replace(oneDollar, "1000000", "1000", 1), own)
	r.startFallback("", paid)
	call := func(what string, posts *atomic.Int64, n int64) {
		r.chatLater("a")
		r.eventually(what, func() bool { return posts.Load() == n })
	}
	call("the free target is full", ownPosts, 1)
	call("a call overflows", paidPosts, 1)
	r.chatLater("a")
	r.await(2, 1)
	ownStep <- struct{}{}
	r.await(1, 1)
	call("a free call passes the one that waits for the budget", ownPosts, 2)
	ownStep <- struct{}{}
	r.await(1, 1)
	paidStep <- struct{}{}
	r.eventually("the call that waited runs for free", func() bool { return ownPosts.Load() == 3 })
	call("it has returned its reservation", paidPosts, 2)
}

func TestCallsAtAFrozenTargetYieldTheirSlots(t *testing.T) {
	t.Parallel()
	r := newRig(t, "max_active: 2", func(w http.ResponseWriter, req *http.Request) {
		if req.URL.RawQuery == "begins" {
			w.Header().Set("Content-Type", events)
			send(w, `data: {"delta": "Hello"}`+"\n\n")
		}
		hangs(w, req)
	})
	fallback, posts, _ := stepped()
	r.startTargets("provider: openai\nmax_wait: 5m", "[{url: %s}, {url: %s, priority: 1}]", r.target.URL, r.serve(fallback).URL)
	unanswered := r.chatLater("a")
	go r.post("a", completions+"?begins", stream)
	r.eventually("both are sent", func() bool { return r.calls.Load() >= 2 })
	r.chatLater("b")
	r.chatLater("b")
	r.eventually("the fallback has both slots", func() bool { return posts.Load() == 2 })
	r.want(<-unanswered, http.StatusGatewayTimeout, "")
	r.eventually("the stream has stalled", func() bool { return strings.Contains(r.log.String(), "0:stalled:200") })
}

func TestCallsAtAReplacedFrozenTargetYieldTheirSlots(t *testing.T) {
	t.Parallel()
	r := newRig(t, "max_active: 1", hangs)
	r.startTargets("provider: openai", "[{url: %s}, {url: %s}]", r.target.URL, r.target.URL+"/other")
	unanswered := r.chatLater("a")
	r.awaitCall()
	replaced := r.config("tenant_header: X-Tenant\npool: p\nprovider: openai\nmax_wait: 50s\ntarget: " + r.serve(answersAs("new")).URL)
	if err := r.proxy.SetRoutes(t.Context(), replaced.Routes); err != nil {
		t.Fatal(err)
	}
	r.want(r.post("b", completions, chat), 200, "new")
	r.want(<-unanswered, http.StatusGatewayTimeout, "")
}

func TestALatePaidFallbackIsNoOverload(t *testing.T) {
	t.Parallel()
	r := newRig(t, "buckets: [{name: b, scope: POOL, concurrent: true, charge: PERMIT, capacity: 2, adaptive: {}}]", reply(401, "", ""))
	r.startFallback("first_byte_target: 1ms", func(w http.ResponseWriter, req *http.Request) {
		time.Sleep(2 * time.Millisecond)
		reply(200, events, `data: {"delta": "Hello"}`+"\n\n")(w, req)
	})
	r.eventually("the limit has grown", func() bool {
		r.post("a", completions, stream)
		r.await(0, 0)
		return r.bucket().GetCapacity() == 2
	})
}

func TestASpentTenantsCallsAskForPermitsOneAtATime(t *testing.T) {
	t.Parallel()
	own, posts, step := stepped()
	r := newRig(t, "tenants: {overrides: [{id: a, max_active: 1}]}, "+oneDollar, own)
	r.startTargets("provider: openai\nmax_wait: 5m\non_disconnect: cancel\nprices: {own: {input: 0, output: 0}, paid: {input: 0, output: 10}}",
		"[{url: %s, target_model: paid}, {url: %s, target_model: own, max_calls: 50, priority: 1}]", r.serve(generating(150000)).URL, r.target.URL)
	r.want(r.post("a", completions, chat), 200, "150000")
	r.await(0, 0)
	const calls = 8
	for range calls {
		r.chatLater("a")
	}
	for n := range int64(calls - 1) {
		r.eventually("the next call runs", func() bool { return posts.Load() == n+1 })
		r.await(1, 1)
		step <- struct{}{}
	}
}

func TestASpentTenantWaitsForAFreeTargetThatRefuses(t *testing.T) {
	t.Parallel()
	var posts atomic.Int64
	r := newRig(t, oneDollar, func(w http.ResponseWriter, req *http.Request) {
		if req.URL.RawQuery == "" || posts.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		ok(w, req)
	})
	r.startFallback("", generating(150000))
	r.want(r.post("a", completions, chat), 200, "150000")
	r.await(0, 0)
	r.want(r.post("a", completions+"?spent", chat), 200, "done")
}
