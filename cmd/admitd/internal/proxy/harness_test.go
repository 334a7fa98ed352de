package proxy_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"go.uber.org/goleak"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/node"
	"github.com/admitd/admit/cmd/admitd/internal/proxy"
	"github.com/admitd/admit/internal/dev/mark"
	"github.com/admitd/admit/internal/dev/smallwal"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestMain(m *testing.M) {
	smallwal.Use()
	goleak.VerifyTestMain(m)
}

// patience only catches hangs.
const patience = time.Minute

// rig is a real node, a target and a proxy between a test and that target.
type rig struct {
	t     testing.TB
	dir   string
	node  *node.Node
	admit *client.Client
	// cluster is the address at which the proxy reaches the node.
	cluster string
	target  *httptest.Server
	// calls counts what reached the target.
	calls atomic.Int64
	proxy *proxy.Proxy
	stop  func()
	http  *http.Client
	url   string
	log   lockedBuffer
}

type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// newRig starts a node whose pool "p" has these fields, and a target.
func newRig(t testing.TB, pool string, target http.HandlerFunc) *rig {
	t.Helper()
	mark.Slow(t, "starts a node and a proxy")
	r := &rig{t: t, dir: t.TempDir(), http: &http.Client{Transport: &http.Transport{}}}
	cfg := config.DefaultConfig()
	cfg.Data, cfg.GRPCAddr, cfg.HTTPAddr = filepath.Join(r.dir, "data"), "127.0.0.1:0", "127.0.0.1:0"
	cfg.PolicyFile = r.file("policy.yaml", "pools: [{name: p, "+pool+"}]")
	var err error
	if r.node, err = node.Start(t.Context(), cfg, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.node.Stop)
	r.cluster = r.node.GRPCAddr()
	if r.admit, err = client.Dial(r.node.GRPCAddr()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.admit.Close() })
	r.target = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.calls.Add(1)
		target(w, req)
	}))
	t.Cleanup(r.target.Close)
	return r
}

func (r *rig) file(name, text string) string {
	r.t.Helper()
	path := filepath.Join(r.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
	return path
}

// start runs a proxy with one route to the target, and these further settings.
func (r *rig) start(settings string) *rig {
	r.t.Helper()
	return r.startWith("target: " + r.target.URL + "\npool: p\ntenant_header: X-Tenant\n" + settings)
}

func (r *rig) config(file string) proxy.Config {
	r.t.Helper()
	file += "\nlisten: 127.0.0.1:0\nmetrics_addr: 127.0.0.1:0\ncluster: " + r.cluster
	cfg, err := config.LoadProxy(r.file("proxy.yaml", file), func(string) (string, bool) { return "", false }, pflag.NewFlagSet("", 0))
	if err == nil {
		err = cfg.Validate()
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return cfg.Config
}

func (r *rig) startWith(file string) *rig {
	r.t.Helper()
	cfg := r.config(file)
	ctx, cancel := context.WithCancel(context.Background())
	ready, ended := make(chan *proxy.Proxy, 1), make(chan error, 1)
	log := slog.New(slog.NewTextHandler(&r.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	go func() { ended <- proxy.Run(ctx, cfg, log, func(p *proxy.Proxy) { ready <- p }) }()
	select {
	case r.proxy = <-ready:
	case err := <-ended:
		r.t.Fatal(err)
	}
	r.url = "http://" + r.proxy.Addr()
	r.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			r.t.Error(err)
		}
	})
	r.t.Cleanup(func() {
		r.http.CloseIdleConnections()
		r.stop()
	})
	return r
}

// open sends a request and returns once the response begins. Headers are "Name: value".
func (r *rig) open(ctx context.Context, method, path, body string, headers ...string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, r.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		if req.Header.Add(name, value); name == "Host" {
			req.Host = value
		}
	}
	return r.http.Do(req)
}

type response struct {
	status int
	header http.Header
	body   string
	err    error
}

func (r *rig) do(method, path, body string, headers ...string) response {
	resp, err := r.open(r.t.Context(), method, path, body, headers...)
	if err != nil {
		return response{err: err}
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	return response{resp.StatusCode, resp.Header, string(data), err}
}

func (r *rig) post(tenant, path, body string, headers ...string) response {
	return r.do(http.MethodPost, path, body, append(headers, "X-Tenant: "+tenant)...)
}

// later is post in the background.
func (r *rig) later(tenant, path string, headers ...string) <-chan response {
	done := make(chan response, 1)
	go func() { done <- r.post(tenant, path, "", headers...) }()
	return done
}

func (r *rig) want(got response, status int, text string) {
	r.t.Helper()
	if got.err != nil || got.status != status || !strings.Contains(got.body, text) {
		r.t.Errorf("got %d %q, %v; want %d with %q", got.status, got.body, got.err, status, text)
	}
}

func (r *rig) eventually(what string, ok func() bool) {
	r.t.Helper()
	for deadline := time.Now().Add(patience); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			r.t.Fatalf("waited in vain until %s; the log:\n%s", what, &r.log)
		}
	}
}

// await waits until the cluster has so many permits and waiting requests.
func (r *rig) await(active, waiting int64) {
	r.t.Helper()
	r.eventually(fmt.Sprint(active, " are active and ", waiting, " wait"), func() bool {
		resp, err := r.admit.Status().QueueHealth(r.t.Context(), &admitv1.QueueHealthRequest{Pool: "p"})
		if err != nil {
			return false
		}
		var a, w int64
		for _, lane := range resp.GetPools()[0].GetLanes() {
			a, w = a+lane.GetActive(), w+lane.GetWaiting()
		}
		return a == active && w == waiting
	})
}

// awaitCall waits until a call has reached the target. A permit is active before the proxy knows of it.
func (r *rig) awaitCall() {
	r.t.Helper()
	r.eventually("a call reaches the target", func() bool { return r.calls.Load() > 0 })
}

// wantUsed waits for all releases, and checks the usage of the buckets that a request of the tenant meets.
func (r *rig) wantUsed(tenant, category string, want map[string]int64) {
	r.t.Helper()
	got := r.used(tenant, category)
	for name, n := range want {
		if used, found := got[name]; !found || used != n {
			r.t.Errorf("%s has used %v, want %s at %d", tenant, got, name, n)
		}
	}
}

// used returns what a tenant has used of each limit, once every permit has ended.
func (r *rig) used(tenant, category string) map[string]int64 {
	r.t.Helper()
	r.await(0, 0)
	resp, err := r.admit.Status().Explain(r.t.Context(), &admitv1.ExplainRequest{Pool: "p", Tenant: tenant, Category: category})
	if err != nil {
		r.t.Fatal(err)
	}
	got := map[string]int64{}
	for _, l := range resp.GetExplanation().GetLimits() {
		got[l.GetLimit().GetName()] = l.GetLimit().GetUsed()
	}
	return got
}

func (r *rig) monitoring(path string) response {
	other := rig{t: r.t, http: r.http, url: "http://" + r.proxy.MetricsAddr()}
	return other.do(http.MethodGet, path, "")
}

func ok(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "done") }

// gated is a target that holds /slow until the gate opens, and reports the order of all other paths.
func gated() (target http.HandlerFunc, gate chan struct{}, order chan string) {
	gate, order = make(chan struct{}), make(chan string, 100)
	return func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != "/slow" {
			order <- req.URL.Path
		} else {
			select {
			case <-gate:
			case <-req.Context().Done():
			}
		}
		ok(w, req)
	}, gate, order
}

func send(w http.ResponseWriter, text string) {
	io.WriteString(w, text)
	w.(http.Flusher).Flush()
}
