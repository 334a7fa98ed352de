package e2e

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

// envoyGuideBlock returns the first YAML block of the Envoy guide that starts with key.
func envoyGuideBlock(t *testing.T, key string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(harness.Root(t), "docs", "guides", "envoy.md"))
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```yaml\n(" + key + ":\n.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatalf("docs/guides/envoy.md has no YAML block that starts with %s", key)
	}
	return string(block[1])
}

// guideEnvoy is an Envoy with the guide's configuration.
type guideEnvoy struct {
	addr   string
	client *http.Client
}

// startGuideEnvoy changes only the addresses of the guide's configuration.
func startGuideEnvoy(t *testing.T, dir string, cluster *harness.Cluster) guideEnvoy {
	t.Helper()
	app := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(app.Close)
	upstreams := map[string]string{"app:8000": app.Listener.Addr().String()}
	for i, n := range cluster.Nodes {
		upstreams[fmt.Sprintf("node-%d:7420", i+1)] = n.Addr()
	}
	client := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: guideCallers}}
	t.Cleanup(client.CloseIdleConnections)
	return guideEnvoy{harness.StartEnvoyWith(t, dir, envoyGuideBlock(t, "static_resources"), "0.0.0.0:8080", upstreams), client}
}

// get sends target as it is spelled. It returns the status, 0 on an error, and the RateLimit header.
func (e guideEnvoy) get(t *testing.T, target string, header http.Header) (int, string) {
	req, err := http.NewRequestWithContext(background, http.MethodGet, "http://"+e.addr+target, nil)
	if err != nil {
		t.Error(err)
		return 0, ""
	}
	maps.Copy(req.Header, header)
	resp, err := e.client.Do(req)
	if err != nil {
		t.Error(err)
		return 0, ""
	}
	defer resp.Body.Close()
	return resp.StatusCode, resp.Header.Get("RateLimit")
}

// guideCallers, each pausing for guidePause, stay below the guide's 500 requests a second.
const (
	guideCallers = 24
	guidePause   = 50 * time.Millisecond
)

// statusesDuring sends requests before, during and after event, and counts them by status.
func (e guideEnvoy) statusesDuring(t *testing.T, event func()) map[int]int {
	var (
		mu     sync.Mutex
		all    sync.WaitGroup
		total  int
		counts = map[int]int{}
		done   = make(chan struct{})
	)
	for range guideCallers {
		all.Go(func() {
			for {
				status, _ := e.get(t, "/", nil)
				mu.Lock()
				counts[status]++
				total++
				mu.Unlock()
				select {
				case <-done:
					return
				case <-time.After(guidePause):
				}
			}
		})
	}
	defer all.Wait()
	defer close(done)
	answered := func() int {
		mu.Lock()
		defer mu.Unlock()
		return total
	}
	await := func(more int) {
		want := answered() + more
		harness.WaitFor(t, time.Minute, "responses from Envoy", func() bool { return answered() >= want })
	}
	await(2 * guideCallers)
	event()
	await(20 * guideCallers)
	return counts
}

// TestTheEnvoyPageIsTrue runs the policy and the Envoy configuration of docs/guides/envoy.md.
func TestTheEnvoyPageIsTrue(t *testing.T) {
	t.Parallel()
	harness.FindEnvoy(t)
	dir := harness.Folder(t)
	cluster := harness.StartCluster(t, dir, members)
	apply := func(edits ...string) {
		policy := filepath.Join(dir, "policy.yaml")
		if err := os.WriteFile(policy, []byte(strings.NewReplacer(edits...).Replace(envoyGuideBlock(t, "pools"))), 0o600); err != nil {
			t.Fatal(err)
		}
		cluster.Nodes[cluster.Leader()].Admitctl("policy", "apply", policy)
	}
	apply()
	envoy := startGuideEnvoy(t, dir, cluster)

	t.Run("every rule is reached", func(t *testing.T) {
		for target, want := range map[string]string{"/": "customer", "/api/orders?page=2": "customer,api", "/healthz?full=1": ""} {
			status, limits := envoy.get(t, target, http.Header{"X-Customer": {"acme"}, "X-User": {"ann"}})
			var names []string
			for _, name := range regexp.MustCompile(`"(\w+)";`).FindAllStringSubmatch(limits, -1) {
				names = append(names, name[1])
			}
			if status != http.StatusOK || strings.Join(names, ",") != want {
				t.Errorf("%s: status %d and RateLimit %q, want 200 and rule %q", target, status, limits, want)
			}
		}
	})

	t.Run("no spelling escapes a path rule", func(t *testing.T) {
		for range 5 {
			if status, _ := envoy.get(t, "/login", nil); status != http.StatusOK {
				t.Fatalf("/login within its limit: status %d", status)
			}
		}
		for i, target := range []string{
			"/login", "/login?next=1", "/login?", "//login", "/./login", "/a/../login", "/%6cogin", "/%6C%6F%67%69%6E", "/%2e/login",
			"/login/", "/login;a", "/LOGIN",
		} {
			// A slow machine may see a token refilled, but not three in a row.
			status := http.StatusOK
			for try := 0; try < 3 && status == http.StatusOK; try++ {
				status, _ = envoy.get(t, target, http.Header{"X-Forwarded-For": {fmt.Sprintf("192.0.2.%d", i+1)}})
			}
			if status != http.StatusTooManyRequests {
				t.Errorf("%s beyond the limit: status %d, want 429", target, status)
			}
		}
		for target, want := range map[string]int{
			"/%2Flogin": http.StatusBadRequest, "/logins": http.StatusOK,
		} {
			if status, _ := envoy.get(t, target, nil); status != want {
				t.Errorf("%s: status %d, want %d", target, status, want)
			}
		}
	})

	apply("period: 1s", "period: 24h") // so that the test's speed does not matter
	for range 500 {
		envoy.get(t, "/", nil)
	}
	served := map[int]int{}
	for i := range 500 { // the names are Latin-1
		status, _ := envoy.get(t, "/api/orders", http.Header{"X-Customer": {"caf\xe9"}, "X-User": {fmt.Sprint("Jos\xe9", i%12)}})
		served[status]++
	}
	// Envoy repeats a slow call, which is then charged twice.
	if ok := served[http.StatusOK]; ok == 0 || ok > 100 || served[http.StatusTooManyRequests] != 500-ok {
		t.Errorf("12 users of one customer: statuses %v, want up to 100 served and 429 for the rest", served)
	}
	if status, _ := envoy.get(t, "/api/orders", http.Header{"X-Customer": {"caf\xe8"}, "X-User": {"bob"}}); status != http.StatusOK {
		t.Errorf("a user after the floods of an address and another customer: status %d, want 200", status)
	}

	apply("[site, address]", "[site]") // the callers below share an address
	for _, c := range []struct {
		name    string
		node    func() int
		end     func(*harness.Node)
		mayFail int
	}{
		{"a follower stops", cluster.Follower, (*harness.Node).Stop, 0},
		{"the leader stops", cluster.Leader, (*harness.Node).Stop, 0},
		{"a follower is killed", cluster.Follower, (*harness.Node).Kill, 0},
		// Each caller may have had one request in flight.
		{"the leader is killed", cluster.Leader, (*harness.Node).Kill, guideCallers},
	} {
		node := cluster.Nodes[c.node()]
		counts := envoy.statusesDuring(t, func() { c.end(node) })
		harness.Figure(t, "%s: responses by status %v", c.name, counts)
		failed := counts[http.StatusInternalServerError]
		delete(counts, http.StatusInternalServerError)
		delete(counts, http.StatusOK)
		if failed > c.mayFail || len(counts) > 0 {
			t.Errorf("%s: %d requests got 500, want at most %d; other failures by status: %v", c.name, failed, c.mayFail, counts)
		}
		node.Restart()
	}

	cluster.Nodes[0].Kill()
	cluster.Nodes[1].Kill()
	if status, _ := envoy.get(t, "/", nil); status != http.StatusInternalServerError {
		t.Errorf("without a quorum: status %d, want 500", status)
	}
}
