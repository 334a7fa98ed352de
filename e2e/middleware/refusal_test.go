package middleware

import (
	"fmt"
	"net/http"
	"sync"
	"time"
)

// A release of the far server takes longer than the caller's next request to the near one.
func oneAtATimeIsNeverRefused(f *fixture) {
	far := f.anotherApp(startLink(f.t, f.node.Addr(), 30*time.Millisecond, new(sync.Mutex)))
	for _, path := range []string{"/ok", "/large", "/chunks", "/empty", "/error", "/crash", "/redirect", "/own"} {
		first := far.fetch(request{path: path, tenant: f.tenant})
		next := f.get("/ok")
		if first.err != nil || first.status == http.StatusTooManyRequests || next.status != http.StatusOK {
			f.t.Errorf("%s got %v, and the next request %v; want both served", path, first, next)
		}
	}
}

func explainsRate(f *fixture) {
	f.useUpLimit()
	r := f.expectExplained("rate", "requests", 2*time.Hour)
	f.expect(r, http.StatusPaymentRequired, 0)
	if retryAfter(r) < time.Hour {
		f.t.Errorf("got %v; want Retry-After in the hook's response", r)
	}
}

// The rate and the slot are used up too.
func explainsQuota(f *fixture) {
	f.hold("/hold")
	f.expectExplained("quota", "credit", 0)
}

func explainsConcurrency(f *fixture) {
	f.hold("/hold")
	f.expectExplained("concurrency", "max_active", 0)
	f.expect(f.get("/ok"), http.StatusTooManyRequests, limit-1)
}

func (f *fixture) expectExplained(kind, name string, resetsIn time.Duration) response {
	f.t.Helper()
	r := f.fetch(request{path: "/ok", tenant: f.tenant, explain: "1"})
	var gotKind, gotName string
	var seconds float64
	_, err := fmt.Sscan(r.body, &gotKind, &gotName, &seconds)
	if err != nil || r.status != http.StatusPaymentRequired || gotKind != kind || gotName != name ||
		seconds > resetsIn.Seconds() || seconds < resetsIn.Seconds()/2 {
		f.t.Errorf("got %v; want 402 for the %s %s, which resets in about %v", r, kind, name, resetsIn)
	}
	return r
}
