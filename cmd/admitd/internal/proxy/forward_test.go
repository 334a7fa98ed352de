package proxy_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestARequestArrivesAsItWasSent(t *testing.T) {
	t.Parallel()
	r := newRig(t, "max_active: 1", func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		w.Header().Set("X-Answer", "yes")
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintf(w, "%s %s%s %s %s [%s]", req.Method, req.Host, req.RequestURI, req.Header.Get("X-Custom"), body, req.Header.Get("X-Tenant"))
	})
	r.startWith(fmt.Sprintf("tenant_header: X-Tenant\nroutes:\n- {path: /mail, target: '%[1]s/v2', pool: p}\n- {path: /mail/one, target: '%[1]s/send', pool: p}", r.target.URL))
	host := strings.TrimPrefix(r.target.URL, "http://")
	got := r.do(http.MethodPut, "/mail/a%2Fb?x=1&y=%20", "hello", "X-Tenant: acme", "X-Custom: kept", "Host: localhost")
	r.want(got, http.StatusCreated, "PUT "+host+"/v2/a%2Fb?x=1&y=%20 kept hello []")
	if got.header.Get("X-Answer") != "yes" {
		t.Errorf("the response lost a header: %v", got.header)
	}
	r.want(r.post("acme", "/mail/one", ""), http.StatusCreated, host+"/send ")
	r.want(r.post("acme", "/mailbox", ""), http.StatusNotFound, "NO_ROUTE")
	r.want(r.monitoring("/metrics"), http.StatusOK, `admit_proxy_responses_total{code="201",route="/mail"} 1`)
	r.want(r.monitoring("/readyz"), http.StatusOK, "ready")
}

func TestUrgentWorkAndOtherTenantsPassABacklog(t *testing.T) {
	t.Parallel()
	target, gate, order := gated()
	r := newRig(t, "max_active: 1, lanes: [{name: high}, {name: low}], categories: {otp: high, reset: high}", target).
		start("category_header: X-Category\ncategories: [{path: /reset*, category: reset}, {header: X-Urgent, category: otp}]")
	all := []<-chan response{r.later("bulk", "/slow")}
	r.await(1, 0)
	for i, request := range [][]string{{"bulk", "/bulk"}, {"bulk", "/bulk"}, {"bulk", "/bulk", "X-Urgent: "}, {"shop", "/shop"}, {"bulk", "/otp", "X-Category: otp"}, {"bank", "/reset/1"}} {
		all = append(all, r.later(request[0], request[1], request[2:]...))
		r.await(1, int64(i+1))
	}
	close(gate)
	var got []string
	for _, done := range all {
		r.want(<-done, http.StatusOK, "done")
	}
	for range all[1:] {
		got = append(got, <-order)
	}
	if !slices.Equal(got[:2], []string{"/otp", "/reset/1"}) || slices.Index(got, "/shop") > 3 {
		t.Errorf("the order was %v", got)
	}
	r.want(r.post("bulk", "/", "", "X-Category: typo"), http.StatusBadRequest, `no category \"typo\"; valid categories: otp, reset`)
}

func TestAStreamPassesAtOnceAndHoldsItsPermit(t *testing.T) {
	t.Parallel()
	next := make(chan struct{})
	r := newRig(t, "max_active: 1, permit_ttl: 2s", func(w http.ResponseWriter, _ *http.Request) {
		send(w, "first\n")
		<-next
		send(w, "last\n")
	}).start("max_wait: 0s")
	resp, err := r.open(t.Context(), http.MethodGet, "/", "", "X-Tenant: a")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	lines := bufio.NewReader(resp.Body)
	if line, err := lines.ReadString('\n'); line != "first\n" {
		t.Fatalf("got %q, %v", line, err)
	}
	time.Sleep(2500 * time.Millisecond) // beyond the permit's TTL
	refused := r.post("b", "/", "")
	r.want(refused, http.StatusTooManyRequests, "POOL_CAP")
	if h := refused.header; h.Get("Retry-After") != "1" || h.Get("Admit-Reason") != "POOL_CAP" || h.Get("X-Should-Retry") != "" {
		t.Errorf("the refusal's headers are %v", h)
	}
	close(next)
	if rest, err := io.ReadAll(lines); string(rest) != "last\n" || err != nil {
		t.Errorf("got %q, %v", rest, err)
	}
	r.await(0, 0)
}

func TestACallerThatLeavesFreesItsPlace(t *testing.T) {
	t.Parallel()
	arrived, cancelled := make(chan struct{}), make(chan struct{})
	r := newRig(t, "max_active: 1", func(_ http.ResponseWriter, req *http.Request) {
		io.ReadAll(req.Body)
		close(arrived)
		<-req.Context().Done()
		close(cancelled)
	}).start("")
	var leave [2]context.CancelFunc
	for i := range leave {
		var ctx context.Context
		ctx, leave[i] = context.WithCancel(t.Context())
		go r.open(ctx, http.MethodPost, "/", "body", "X-Tenant: a")
		r.await(1, int64(i))
	}
	<-arrived
	leave[1]()
	r.await(1, 0)
	leave[0]()
	<-cancelled
	r.await(0, 0)
	if n := r.calls.Load(); n != 1 {
		t.Errorf("%d calls reached the target", n)
	}
}

func TestASpentLimitPausesEveryoneAndIsRetried(t *testing.T) {
	t.Parallel()
	for name, pool := range map[string]string{
		"with a bucket": "buckets: [{name: rate, scope: POOL, capacity: 100, refill: 100, period: 1s}]",
		"without":       "max_active: 5",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var throttledAt atomic.Pointer[time.Time]
			r := newRig(t, pool, func(w http.ResponseWriter, req *http.Request) {
				body, _ := io.ReadAll(req.Body)
				if now := time.Now(); throttledAt.CompareAndSwap(nil, &now) {
					w.Header().Set("Retry-After", "2")
					w.Header().Set("RateLimit-Remaining", "0")
					w.WriteHeader(http.StatusTooManyRequests)
				} else if time.Since(*throttledAt.Load()) < 2*time.Second {
					t.Errorf("%q was sent during the pause", body)
				}
				w.Write(body)
			}).start("")
			first := make(chan response, 1)
			go func() { first <- r.post("a", "/", "the same body") }()
			r.awaitCall()
			r.await(0, 0)
			r.want(r.post("b", "/", "another tenant"), http.StatusOK, "another tenant")
			r.want(<-first, http.StatusOK, "the same body")
			r.want(r.monitoring("/metrics"), http.StatusOK, `admit_proxy_throttled_total{route="/"} 1`)
		})
	}
}

func TestA429BeyondTheWaitReachesTheCaller(t *testing.T) {
	t.Parallel()
	r := newRig(t, "buckets: [{name: rate, scope: POOL, capacity: 100, refill: 100, period: 1s}]", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", time.Now().Add(5*time.Minute).UTC().Format(http.TimeFormat))
		http.Error(w, "slow down", http.StatusTooManyRequests)
	}).start("max_wait: 200ms")
	r.want(r.post("a", "/", ""), http.StatusTooManyRequests, "slow down")
	r.await(0, 0)
	refused := r.post("a", "/", "")
	r.want(refused, http.StatusTooManyRequests, "PROVIDER_PAUSED")
	if r.calls.Load() != 1 || refused.header.Get("X-Should-Retry") != "false" {
		t.Errorf("%d calls; the headers are %v", r.calls.Load(), refused.header)
	}
}

// net/http would repeat the last two by itself, on a connection that it has used before.
func TestNothingElseIsResent(t *testing.T) {
	t.Parallel()
	r := newRig(t, "max_active: 1", func(w http.ResponseWriter, req *http.Request) {
		switch req.URL.Path {
		case "/crash":
			panic(http.ErrAbortHandler)
		case "/overloaded":
			w.Header().Set("Retry-After", "1")
			http.Error(w, "overloaded", http.StatusServiceUnavailable)
		case "/moved":
			w.Header().Set("Location", "/")
			w.WriteHeader(http.StatusTemporaryRedirect)
		}
	}).start("")
	r.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for _, c := range []struct {
		method, path, body, header string
		want                       int
	}{
		{"POST", "/overloaded", "x", "A: b", 503},
		{"POST", "/moved", "x", "A: b", 307},
		{"POST", "/crash", "x", "A: b", 502},
		{"POST", "/crash", "x", "Idempotency-Key: 1", 502},
		{"GET", "/crash", "", "A: b", 502},
	} {
		r.want(r.post("a", "/", ""), http.StatusOK, "")
		before := r.calls.Load()
		r.want(r.do(c.method, c.path, c.body, c.header, "X-Tenant: a"), c.want, "")
		if n := r.calls.Load() - before; n != 1 {
			t.Errorf("%+v was sent %d times", c, n)
		}
	}
}

func TestAFailedCallCountsAgainstTheRateOnly(t *testing.T) {
	t.Parallel()
	r := newRig(t, `buckets: [{name: rate, scope: POOL, capacity: 100, refill: 1, period: 8760h},
		{name: credit, scope: TENANT, capacity: 100, one_shot: true, charge: PERMIT}]`, func(w http.ResponseWriter, req *http.Request) {
		switch req.URL.Path {
		case "/fail":
			w.WriteHeader(http.StatusInternalServerError)
		case "/hang":
			<-req.Context().Done()
		}
	}).start("target_timeout: 2s")
	r.want(r.post("a", "/", ""), http.StatusOK, "")
	r.want(r.post("a", "/fail", ""), http.StatusInternalServerError, "")
	r.want(r.post("a", "/hang", ""), http.StatusGatewayTimeout, "TARGET_TIMEOUT")
	r.wantUsed("a", "", map[string]int64{"rate": 3, "credit": 1})
	r.target.Close()
	refused := r.post("a", "/", "")
	r.want(refused, http.StatusBadGateway, "TARGET_FAILED")
	if strings.Contains(refused.body, "127.0.0.1") {
		t.Errorf("the error names the target: %s", refused.body)
	}
	r.wantUsed("a", "", map[string]int64{"rate": 3, "credit": 1})
}

func TestAnOutageFailsClosedOrOpen(t *testing.T) {
	t.Parallel()
	r := newRig(t, "max_active: 1", ok)
	routes := fmt.Sprintf("tenant_header: X-Tenant\ndecision_timeout: 1s\nroutes:\n- {path: /closed, target: '%[1]s', pool: p}\n- {path: /open, target: '%[1]s', pool: p, fail_open: true}", r.target.URL)
	r.startWith(routes)
	r.node.Stop()
	for range 2 { // the second proxy never knew the policy
		r.want(r.post("a", "/closed", ""), http.StatusServiceUnavailable, "UNAVAILABLE")
		r.want(r.post("a", "/open", ""), http.StatusOK, "done")
		r.want(r.monitoring("/metrics"), http.StatusOK, `admit_proxy_failed_open_total{route="/open"} 1`)
		r.stop()
		r.startWith(routes)
	}
}

func TestAMissingPoolStopsTheStart(t *testing.T) {
	t.Parallel()
	r := newRig(t, "max_active: 1", ok)
	cfg := r.config("target: " + r.target.URL + "\npool: typo\ntenant: a")
	if err := proxy.Run(t.Context(), cfg, slog.New(slog.DiscardHandler), nil); err == nil || !strings.Contains(err.Error(), `no pool "typo"`) {
		t.Errorf("got %v", err)
	}
}

func TestAStopFinishesWhatRunsAndRefusesWhatWaits(t *testing.T) {
	t.Parallel()
	target, gate, _ := gated()
	r := newRig(t, "max_active: 1", target).start("")
	running := r.later("a", "/slow")
	r.awaitCall()
	waiting := r.later("a", "/")
	r.await(1, 1)
	go r.stop()
	r.want(<-waiting, http.StatusServiceUnavailable, "SHUTTING_DOWN")
	r.want(r.monitoring("/readyz"), http.StatusServiceUnavailable, "draining")
	close(gate)
	r.want(<-running, http.StatusOK, "done")
	r.stop()
	if permits, err := r.admit.Status().ListPermits(t.Context(), &admitv1.ListPermitsRequest{Pool: "p"}); err != nil || len(permits.GetPermits()) > 0 {
		t.Errorf("the proxy left %v, %v", permits, err)
	}
}

func TestAStopCutsOffWhatOutlastsIt(t *testing.T) {
	t.Parallel()
	target, _, _ := gated()
	r := newRig(t, "max_active: 1, permit_ttl: 1h", target).start("shutdown_timeout: 100ms")
	running := r.later("a", "/slow")
	r.awaitCall()
	r.stop()
	if got := <-running; got.err == nil && got.status == http.StatusOK {
		t.Errorf("got %+v", got)
	}
	r.await(0, 0)
}
