package e2e

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// envoyBucket is a bucket that each value of a key has for itself.
func envoyBucket(name string, capacity, refill int64, period time.Duration) *admitv1.Bucket {
	return &admitv1.Bucket{
		Name: name, Scope: admitv1.Bucket_TENANT, Capacity: &capacity, Refill: &refill, Period: durationpb.New(period),
	}
}

// The limits of the test: what an hour brings is too little to matter.
const (
	envoyFew  = 50
	envoyMany = 400
)

func envoyPolicy() *admitv1.Policy {
	return &admitv1.Policy{Pools: []*admitv1.Pool{{
		Name: "edge",
		Buckets: []*admitv1.Bucket{
			envoyBucket("few", envoyFew, 1, time.Hour), envoyBucket("many", envoyMany, 1, time.Hour), envoyBucket("soon", 2, 1, time.Second),
		},
		Envoy: &admitv1.Envoy{Rules: []*admitv1.EnvoyRule{
			{Name: "few", Match: map[string]string{"limit": "few*"}, Buckets: []string{"few"}},
			{Name: "many", Match: map[string]string{"limit": "many*"}, Buckets: []string{"many"}},
			{Name: "login", Match: map[string]string{"path": "/login", "user": "*"}, Buckets: []string{"soon"}},
		}},
	}}}
}

// edgeTrial is an Envoy before an upstream that counts, and a cluster that it asks.
type edgeTrial struct {
	*testing.T
	cluster *harness.Cluster
	envoy   *harness.Envoy
	http    *http.Client
	mu      sync.Mutex
	// upstream counts the requests that came through, by path and limit.
	sidecar  *harness.Sidecar
	upstream map[string]int
}

// startEdgeTrial has Envoy ask the nodes, or by way of a sidecar.
func startEdgeTrial(t *testing.T, bySidecar bool) *edgeTrial {
	t.Helper()
	harness.FindEnvoy(t)
	dir := harness.Folder(t)
	tr := &edgeTrial{T: t, upstream: map[string]int{}, http: &http.Client{Timeout: time.Minute}}
	up := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		tr.upstream[r.URL.Path+r.Header.Get("X-Limit")]++
	}))
	t.Cleanup(up.Close)
	t.Cleanup(tr.http.CloseIdleConnections)
	tr.cluster = harness.StartCluster(t, dir, members)
	if _, err := tr.cluster.Dial().Policy().ApplyPolicy(background, &admitv1.ApplyPolicyRequest{Policy: envoyPolicy()}); err != nil {
		t.Fatal(err)
	}
	var nodes []string
	for _, n := range tr.cluster.Nodes {
		nodes = append(nodes, n.Addr())
	}
	if bySidecar {
		tr.sidecar = harness.StartSidecar(t, filepath.Join(dir, "sidecar"), nodes, "--listen", "127.0.0.1:0")
		nodes = []string{tr.sidecar.Addr()}
	}
	tr.envoy = harness.StartEnvoy(t, filepath.Join(dir, "envoy"), "edge", strings.TrimPrefix(up.URL, "http://"), nodes...)
	return tr
}

// get sends a request through a listener and returns its status and headers.
func (tr *edgeTrial) get(listener, path string, header ...string) (int, http.Header) {
	req, err := http.NewRequestWithContext(background, http.MethodGet, "http://"+listener+path, nil)
	if err != nil {
		tr.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := tr.http.Do(req)
	if err != nil {
		tr.Errorf("ask Envoy: %v", err)
		return 0, nil
	}
	defer resp.Body.Close()
	return resp.StatusCode, resp.Header
}

func (tr *edgeTrial) came(key string) int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.upstream[key]
}

// callers is from how many sides a crowd comes.
const callers = 8

// crowd sends requests for a limit from several sides at once while more says so of
// those that were sent and what they got, and counts them by status.
func (tr *edgeTrial) crowd(listener, limit string, more func(sent int, counts map[int]int) bool) map[int]int {
	var (
		mu   sync.Mutex
		sent int
		all  sync.WaitGroup
	)
	counts := map[int]int{}
	next := func(status int) bool {
		mu.Lock()
		defer mu.Unlock()
		if status != 0 {
			counts[status]++
		}
		if !more(sent, counts) {
			return false
		}
		sent++
		return true
	}
	for range callers {
		all.Go(func() {
			for status := 0; next(status); {
				if status, _ = tr.get(listener, "/", "x-limit", limit); status >= http.StatusInternalServerError {
					pause(10 * time.Millisecond) // nobody leads at present
				}
			}
		})
	}
	all.Wait()
	return counts
}

// TestEnvoy runs a real Envoy before an upstream that counts, with its rate limit
// filter asking a cluster.
func TestEnvoy(t *testing.T) {
	t.Parallel()
	tr := startEdgeTrial(t, false)
	tr.exact()
	tr.comeBack()
	tr.killLeader()
	tr.noQuorum()
}

// TestEnvoyThroughASidecar has it ask a sidecar on a port of the machine: the limit is as
// exact, and what it tells as true.
func TestEnvoyThroughASidecar(t *testing.T) {
	t.Parallel()
	tr := startEdgeTrial(t, true)
	tr.exact()
	tr.comeBack()
	tr.freezeLeader()
	tr.killLeader()
	tr.noQuorum()
}

// freezeLeader checks that the sidecar gives up a silent node before gRPC's keepalive does, which takes 15 s.
func (tr *edgeTrial) freezeLeader() {
	c, err := client.Dial(tr.sidecar.Addr())
	if err != nil {
		tr.Fatal(err)
	}
	defer c.Close()
	ask := func() error {
		ctx, cancel := context.WithCancel(background)
		defer cancel()
		defer time.AfterFunc(250*time.Millisecond, cancel).Stop() // as Envoy ends a try
		_, err := ratelimitv3.NewRateLimitServiceClient(c.Conn()).ShouldRateLimit(ctx, &ratelimitv3.RateLimitRequest{
			Domain: "edge", Descriptors: []*commonv3.RateLimitDescriptor{{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "none"}}}},
		})
		return err
	}
	leader := tr.cluster.Nodes[tr.cluster.Leader()]
	leader.Freeze()
	for range 3 { // the first may get there before the signal
		harness.WaitFor(tr.T, 12*time.Second, "a decision by the new leader", func() bool { return ask() == nil })
	}
	leader.Kill()
	leader.Restart()
}

// exact lets a crowd come: as many pass as the limit says, to the last one.
func (tr *edgeTrial) exact() {
	counts := tr.crowd(tr.envoy.Shut, "few", func(sent int, _ map[int]int) bool { return sent < 3*envoyFew })
	if counts[http.StatusOK] != envoyFew || counts[http.StatusTooManyRequests] != 2*envoyFew || tr.came("/few") != envoyFew {
		tr.Errorf("with a limit of %d: %v, and %d came through", envoyFew, counts, tr.came("/few"))
	}
	if status, _ := tr.get(tr.envoy.Open, "/", "x-limit", "few-others"); status != http.StatusOK {
		tr.Errorf("another value is refused: %d", status)
	}
	if status, _ := tr.get(tr.envoy.Open, "/", "x-limit", "none"); status != http.StatusOK {
		tr.Errorf("what no rule is for is refused: %d", status)
	}
}

// comeBack believes a Retry-After: whoever comes then passes, and who comes before does not.
func (tr *edgeTrial) comeBack() {
	ask := func() (int, http.Header) { return tr.get(tr.envoy.Open, "/login", "x-user", "ann") }
	for range 2 {
		if status, h := ask(); status != http.StatusOK || !strings.HasPrefix(h.Get("Ratelimit"), `"login";r=`) {
			tr.Errorf("within the limit: %d, %v", status, h)
		}
	}
	// A token comes each second, so on a slow machine more requests may pass.
	var status int
	var h http.Header
	harness.WaitFor(tr, answerLimit, "the bucket to run out", func() bool {
		status, h = ask()
		return status != http.StatusOK
	})
	after, err := strconv.Atoi(h.Get("Retry-After"))
	if status != http.StatusTooManyRequests || err != nil || after != 1 || h.Get("X-Ratelimit-Remaining") != "0" {
		tr.Fatalf("beyond the limit: %d, %v", status, h)
	}
	pause(time.Duration(after) * time.Second)
	if status, h := ask(); status != http.StatusOK {
		tr.Errorf("after %d s: %d, %v", after, status, h)
	}
}

// killLeader kills the leader under way: never more pass than the limit says, and when
// another leads no fewer but those that nobody was told of.
func (tr *edgeTrial) killLeader() {
	leader := tr.cluster.Leader()
	killed, allowed, progress := false, 0, time.Now()
	counts := tr.crowd(tr.envoy.Shut, "many", func(sent int, counts map[int]int) bool {
		if sent == envoyMany/4 && !killed {
			killed = true
			tr.cluster.Nodes[leader].Kill()
		}
		// Only a stall ends the wait: a slow machine may need minutes to reach the limit.
		if n := counts[http.StatusOK]; n > allowed && n <= envoyMany {
			allowed, progress = n, time.Now()
		}
		return counts[http.StatusTooManyRequests] == 0 && time.Since(progress) < time.Minute
	})
	passed := tr.came("/many")
	harness.Figure(tr, "with the leader killed, %d of %d passed: %v", passed, envoyMany, counts)
	// One of each caller's may have been granted by the leader that died.
	if passed > envoyMany || passed != counts[http.StatusOK] || passed < envoyMany-callers || counts[http.StatusTooManyRequests] == 0 {
		tr.Errorf("with a limit of %d: %v, and %d came through", envoyMany, counts, passed)
	}
}

// noQuorum kills a second member: what nobody can decide passes the one listener, and
// not the other.
func (tr *edgeTrial) noQuorum() {
	leader := tr.cluster.Leader()
	tr.cluster.Nodes[leader].Kill()
	for listener, want := range map[string]int{tr.envoy.Open: http.StatusOK, tr.envoy.Shut: http.StatusInternalServerError} {
		harness.WaitFor(tr, answerLimit, "an answer without a quorum", func() bool {
			status, _ := tr.get(listener, "/", "x-limit", "few")
			return status == want
		})
		for _, limit := range []string{"few", "none", "few-fresh"} {
			if status, _ := tr.get(listener, "/", "x-limit", limit); status != want {
				tr.Errorf("without a quorum %s is answered %d, want %d", limit, status, want)
			}
		}
	}
}
