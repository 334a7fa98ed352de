package middleware

import (
	"fmt"
	"maps"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

func burst(f *fixture) { f.burst(f.size.burst, func() {}) }

// The application stands still for longer than the timeout, with calls to admit in flight.
func stalledBurst(f *fixture) {
	f.burst(f.size.burst/5, func() {
		f.signalApp(syscall.SIGSTOP)
		time.Sleep(f.timeout + settle)
		f.signalApp(syscall.SIGCONT)
	})
}

// oneBurst keeps the bursts of several adapters from sharing the core.
var oneBurst sync.Mutex

// burst checks that exactly the limit passes. Each request has its own key, so that no remembered refusal hides a
// request that got no decision.
func (f *fixture) burst(requests int, afterFirstResponse func()) {
	oneBurst.Lock()
	defer oneBurst.Unlock()
	began, responses := time.Now(), make(chan response, requests)
	for i := range requests {
		go func() { responses <- f.fetch(request{path: "/ok", tenant: f.tenant, user: fmt.Sprint("user-", i)}) }()
	}
	got := map[string]int{}
	for i := range requests {
		switch r := <-responses; {
		case r.err != nil:
			if got["no response"]++; got["no response"] == 1 {
				f.t.Log(r.err)
			}
		case r.decided():
			got[fmt.Sprint(r.status)]++
		default:
			got[fmt.Sprint(r.status, " without a decision")]++
		}
		if i == 0 {
			afterFirstResponse()
		}
	}
	f.t.Logf("%d requests took %v", requests, time.Since(began).Round(time.Millisecond))
	if want := map[string]int{"200": limit, "429": requests - limit}; !maps.Equal(got, want) {
		f.t.Errorf("got %v, want %v", got, want)
	}
	f.awaitRecovery() // for the next case, if this one failed
}

func frozenNode(f *fixture) { f.outage(f.node.Freeze, f.node.Thaw) }

func killedNode(f *fixture) { f.outage(f.node.Kill, f.node.Restart) }

// outage checks that requests are served in time, except those that were refused before, and that limits apply again
// afterwards. The first requests wait for the timeout, and the later ones meet an open breaker.
func (f *fixture) outage(begin, end func()) {
	f.useUpLimit()
	begin()
	end = sync.OnceFunc(end)
	defer end()
	for range 2 {
		var running sync.WaitGroup
		for _, r := range []request{{tenant: f.tenant + "-a"}, {tenant: f.tenant + "-b"}, {tenant: f.tenant, user: "another"}} {
			running.Go(func() {
				if got := f.fetchInTime(r); got.status != http.StatusOK || got.body != "ok" || got.decided() {
					f.t.Errorf("%+v got %v; want 200 without RateLimit headers", r, got)
				}
			})
		}
		got := f.fetchInTime(request{tenant: f.tenant})
		if got.status != http.StatusTooManyRequests || retryAfter(got) != time.Minute {
			f.t.Errorf("the refused tenant got %v; want 429 with a Retry-After of a minute", got)
		}
		running.Wait()
	}
	end()
	f.awaitRecovery()
	f.expect(f.fetch(request{path: "/ok", tenant: f.tenant, user: "another"}), http.StatusTooManyRequests, 0)
}

func (f *fixture) fetchInTime(r request) response {
	r.path = "/ok"
	began := time.Now()
	got := f.fetch(r)
	took := time.Since(began)
	f.t.Logf("%s got %d after %v", r.tenant, got.status, took.Round(time.Millisecond))
	if took > f.timeout+f.slack {
		f.t.Errorf("%s waited %v with a timeout of %v", r.tenant, took, f.timeout)
	}
	return got
}

func (f *fixture) awaitRecovery() {
	f.t.Helper()
	tries := 0
	harness.WaitFor(f.t, hangLimit, "a decision", func() bool {
		tries++
		return f.fetch(request{path: "/ok", tenant: fmt.Sprint(f.tenant, "-after-", tries)}).decided()
	})
}
