package middleware

import (
	"bytes"
	"crypto/rand"
	"net/http"
	"strings"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

type testCase struct {
	name string
	run  func(*fixture)
}

var cases = []testCase{
	{"burst", burst}, // first, so that it meets a client that has never called admit
	{"warm-burst", stalledBurst},
	{"limit", refusesOverTheLimit},
	{"headers-error", headersOn("/error", http.StatusNotFound)},
	{"headers-crash", headersOn("/crash", http.StatusInternalServerError)},
	{"headers-redirect", headersOn("/redirect", http.StatusFound)},
	{"headers-own", headersOn("/own", http.StatusCreated)},
	{"tenant-types", tenantTypes},
	{"one-call", oneCallForEachRateOnlyRequest},
	{"disconnect", heldAfterDisconnect},
	{"stream", heldThroughStream},
	{"stream-abort", releasedWhenStreamAborts},
	{"background", releasedBefore("/background", http.StatusOK)},
	{"upgrade", releasedBefore("/upgrade", http.StatusSwitchingProtocols)},
	{"leaves", leavesWhileWaiting(nil)},
	{"leaves-post", leavesWhileWaiting([]byte("a small body"))},
	{"waiting-post", waitingPostKeepsBody},
	{"stacked", refusedBySecondLimit},
	{"stacked-once", sharedBucketChargedOnce},
	{"stacked-slot", routeLimitTakesNoSecondSlot},
	{"stacked-sidecar", sharedBucketChargedOnceThroughSidecar},
	{"rate-timeout", rateOnlyTimesOut},
	{"stacked-quiet", refundedWithoutHeaders},
	{"refund-status", refundedByStatus},
	{"one-at-a-time", oneAtATimeIsNeverRefused},
	{"why-rate", explainsRate},
	{"why-quota", explainsQuota},
	{"why-concurrency", explainsConcurrency},
	{"no-tenant", noTenantIsAnError},
	{"misspelt-key", misspeltKeyIsAnError},
	{"frozen", frozenNode},
	{"killed", killedNode},
	{"log", logCountsEveryFailedOpen},
}

func refusesOverTheLimit(f *fixture) {
	f.useUpLimit()
	if r := f.fetch(request{path: "/ok"}); r.status != http.StatusOK || r.body != "ok" || r.decided() {
		f.t.Errorf("an exempt request got %v; want 200 without RateLimit headers", r)
	}
}

// useUpLimit makes requests until the tenant's first refusal.
func (f *fixture) useUpLimit() {
	f.t.Helper()
	for left := limit - 1; left >= 0; left-- {
		f.expect(f.get("/ok"), http.StatusOK, left)
	}
	f.awaitSlotFree()
	refused := f.get("/ok")
	f.expect(refused, http.StatusTooManyRequests, 0)
	if retryAfter(refused) < time.Hour {
		f.t.Errorf("got %v; want a Retry-After of almost two hours", refused)
	}
}

func retryAfter(r response) time.Duration {
	d, _ := time.ParseDuration(r.header.Get("Retry-After") + "s") // 0 without one
	return d
}

func headersOn(path string, status int) func(*fixture) {
	return func(f *fixture) {
		f.expect(f.get(path), status, limit-1)
		f.awaitSlotFree()
	}
}

// An integer or a UUID is the same tenant as its text. Other types are the application's error.
func tenantTypes(f *fixture) {
	for tenant, kind := range map[string]string{"0": "int", "42": "int", "0b9f6c1e-5d0a-4c57-9a43-7e1f2a6b8c3d": "uuid"} {
		f.expect(f.fetch(request{path: "/ok", tenant: tenant, tenantType: kind}), http.StatusOK, limit-1)
		f.expect(f.fetch(request{path: "/ok", tenant: tenant, wait: "20"}), http.StatusOK, limit-2)
	}
	for tenant, kind := range map[string]string{"1.5": "float", "true": "bool"} {
		if r := f.fetch(request{path: "/ok", tenant: tenant, tenantType: kind}); r.status != http.StatusInternalServerError {
			f.t.Errorf("the %s tenant %s got %v; want 500", kind, tenant, r)
		}
	}
}

// Only the explicit value exempts a request, even though the middleware fails open. The log names that value.
func noTenantIsAnError(f *fixture) {
	for _, kind := range []string{"none", "empty"} {
		if r := f.fetch(request{path: "/own", tenant: f.tenant, tenantType: kind}); r.status != http.StatusInternalServerError || r.decided() {
			f.t.Errorf("the tenant type %s got %v; want 500 without RateLimit headers", kind, r)
		}
	}
	harness.WaitFor(f.t, hangLimit, "the way to exempt in "+f.logFile, func() bool {
		return bytes.Contains(bytes.ToLower(f.log()), []byte("exempt"))
	})
	if r := f.fetch(request{path: "/own"}); r.status != http.StatusCreated || r.decided() {
		f.t.Errorf("an exempt request got %v; want 201 without RateLimit headers", r)
	}
}

// The application sends the key "user", and a bucket reads "member". Only an invalid value is the caller's fault.
func misspeltKeyIsAnError(f *fixture) {
	node := harness.StartNode(f.t, harness.Folder(f.t))
	applyPolicy(f.t, node, "pools: [{name: api, buckets: [{name: member, scope: KEY, key: member, capacity: 1, refill: 1, period: 2h}]}]")
	f.servers = f.anotherApp(node.Addr())
	for user, want := range map[string]int{"ann": http.StatusInternalServerError, strings.Repeat("a", 300): http.StatusBadRequest} {
		if r := f.fetch(request{path: "/ok", tenant: f.tenant, user: user}); r.status != want {
			f.t.Errorf("the user %.10s got %v; want %d", user, r, want)
		}
	}
}

func heldAfterDisconnect(f *fixture) {
	h := f.hold("/hold")
	h.leave()
	f.expectSlotTaken()
	h.finish()
	f.awaitSlotFree()
}

func heldThroughStream(f *fixture) {
	h := f.hold("/stream")
	f.expect(h.headers(), http.StatusOK, limit-1)
	f.expectSlotTaken()
	h.finish()
	if r := h.response(); !strings.HasSuffix(r.body, "end") {
		f.t.Errorf("got %v; want the whole stream", r)
	}
	f.awaitSlotFree()
}

func releasedWhenStreamAborts(f *fixture) {
	h := f.hold("/stream")
	f.expect(h.headers(), http.StatusOK, limit-1)
	h.leave()
	f.awaitSlotFree()
}

// releasedBefore checks that the slot is free while the route still holds. An adapter may exempt an upgrade.
func releasedBefore(path string, status int) func(*fixture) {
	return func(f *fixture) {
		h := f.hold(path)
		if r := h.headers(); r.status != status {
			f.t.Errorf("got %v; want %d", r, status)
		}
		if r := f.fetch(request{path: "/ok", tenant: f.tenant, wait: "20"}); r.status != http.StatusOK || !r.decided() {
			f.t.Errorf("got %v; want 200, because the tenant's slot is free", r)
		}
	}
}

// A caller that leaves gives up its place, is not charged and does not run.
func leavesWhileWaiting(body []byte) func(*fixture) {
	return func(f *fixture) {
		first := f.hold("/hold")
		waiter := f.start(request{path: "/hold", wait: "55", body: body})
		f.awaitWaiter()
		waiter.leave()
		time.Sleep(time.Second) // for the SDK to withdraw the request, which admit lists for 5 s more
		harness.WaitFor(f.t, hangLimit, "the application to end its call", func() bool { return f.metric(openCalls) == 0 })
		first.finish()
		f.expect(first.response(), http.StatusOK, limit-1)
		f.awaitSlotFree()
		f.expect(f.get("/ok"), http.StatusOK, limit-2)
		if waiter.running() {
			f.t.Error("the handler ran for a caller that had left")
		}
	}
}

// The request also waits longer than the timeout on a quiet node, which is not an outage.
func waitingPostKeepsBody(f *fixture) {
	body := make([]byte, 1<<20)
	rand.Read(body)
	first := f.hold("/hold")
	waiter := f.start(request{path: "/echo", wait: "55", body: body})
	f.awaitWaiter()
	time.Sleep(f.timeout + settle)
	first.finish()
	r := waiter.response()
	f.expect(r, http.StatusOK, limit-2)
	if r.body != string(body) {
		f.t.Errorf("the handler's %d bytes differ from the %d that were sent", len(r.body), len(body))
	}
}
