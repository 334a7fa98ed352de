package middleware

import (
	"net/http"
	"sync"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
)

// The second limit refuses two requests. Only the one whose first limit has the same tenant is refunded.
func refusedBySecondLimit(f *fixture) {
	f.hold("/hold")
	other := f.tenant + "-other"
	for _, first := range []string{other, f.tenant} {
		if r := f.fetch(request{path: "/ok", rateTenant: first, tenant: f.tenant}); r.status != http.StatusTooManyRequests {
			f.t.Errorf("got %v; want 429, because the tenant's slot is taken", r)
		}
	}
	f.awaitTokens(limit - 1)
	f.expect(f.fetch(request{path: "/ok", rateTenant: f.tenant}), http.StatusOK, limit-2)
	f.expect(f.fetch(request{path: "/ok", rateTenant: other}), http.StatusOK, limit-2)
}

func refundedWithoutHeaders(f *fixture) {
	f.hold("/hold")
	f.expect(f.fetch(request{path: "/ok", quietTenant: f.tenant, tenant: f.tenant}), http.StatusTooManyRequests, limit-2)
	f.awaitTokens(limit - 1)
}

// Each request takes one token, however many limits of its tenant it passes.
func sharedBucketChargedOnce(f *fixture) {
	for i, r := range []request{
		{rateTenant: f.tenant, tenant: f.tenant},
		{quietTenant: f.tenant, rateTenant: f.tenant},
		{quietTenant: f.tenant, rateTenant: f.tenant, tenant: f.tenant},
		{rateTenant: f.tenant + "-other", tenant: f.tenant},
		{tenant: f.tenant},
	} {
		r.path = "/ok"
		f.expect(f.fetch(r), http.StatusOK, limit-1-i)
	}
	f.expect(f.fetch(request{path: "/unavailable", rateTenant: f.tenant, tenant: f.tenant}), http.StatusServiceUnavailable, limit-6)
	f.awaitTokens(limit - 5)
	f.expect(f.get("/ok"), http.StatusOK, limit-6)
}

// The tenant has one slot, which is enough for a request that passes the limit for every route and the route's own.
func routeLimitTakesNoSecondSlot(f *fixture) {
	h := f.start(request{path: "/stream", routeTenant: f.tenant})
	f.expect(h.headers(), http.StatusOK, limit-2)
	f.expectSlotTaken()
	harness.WaitFor(f.t, hangLimit, "the handler of /stream", h.running)
	h.finish()
	h.response()
	f.awaitSlotFree()
	f.expect(f.fetch(request{path: "/unavailable", tenant: f.tenant, routeTenant: f.tenant}), http.StatusServiceUnavailable, limit-4)
	f.awaitTokens(limit - 2)
	f.expect(f.get("/ok"), http.StatusOK, limit-3)
}

func sharedBucketChargedOnceThroughSidecar(f *fixture) {
	f.servers = f.anotherApp(harness.StartSidecar(f.t, harness.Folder(f.t), []string{f.node.Addr()}).Addr())
	sharedBucketChargedOnce(f)
}

// Only the 404 stays charged.
func refundedByStatus(f *fixture) {
	f.expect(f.get("/error"), http.StatusNotFound, limit-1)
	for _, r := range []request{{path: "/unavailable", tenant: f.tenant}, {path: "/unavailable", rateTenant: f.tenant}} {
		f.expect(f.fetch(r), http.StatusServiceUnavailable, limit-2)
		f.awaitTokens(limit - 1)
	}
}

// The node grants a request, but its response is late. A frozen node would drop the request instead.
func rateOnlyTimesOut(f *fixture) {
	var delayed sync.Mutex
	f.servers = f.anotherApp(startLink(f.t, f.node.Addr(), 0, &delayed))
	r := request{path: "/ok", rateTenant: f.tenant}
	f.expect(f.fetch(r), http.StatusOK, limit-1)
	delayed.Lock()
	got := f.fetch(r)
	delayed.Unlock()
	if got.decided() {
		f.t.Errorf("got %v; want no decision", got)
	}
	f.awaitRecovery()
	f.awaitTokens(limit - 1)
	f.expect(f.fetch(r), http.StatusOK, limit-2)
}

// awaitTokens waits until the tenant has at least n.
func (f *fixture) awaitTokens(n int64) {
	f.t.Helper()
	harness.WaitFor(f.t, hangLimit, "a refund for "+f.tenant, func() bool {
		d, err := f.admin.DryRun(f.t.Context(), client.Work{Pool: "api", Tenant: f.tenant, RateOnly: true, Cost: n})
		return err == nil && d.WouldGrant != nil
	})
}
