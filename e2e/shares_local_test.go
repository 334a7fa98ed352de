package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	descriptorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	siteCapacity, siteRefill = 400, 200
	userCapacity, userRefill = 200, 80
)

// Acquires charge both buckets, and so do Envoy's two descriptors.
var sharedEdge = fmt.Sprintf(`pools:
- name: edge
  buckets:
  - {name: site, scope: POOL, capacity: %d, refill: %d, period: 1s, share: {max: 200, ttl: 2s}}
  - {name: user, scope: TENANT, capacity: %d, refill: %d, period: 1s, share: {max: 100, ttl: 2s}}
  envoy:
    rules:
    - {name: site, match: {generic_key: site}, buckets: [site]}
    - {name: user, match: {user: "*"}, tenant: "{user}", buckets: [user]}
`, siteCapacity, siteRefill, userCapacity, userRefill)

func applyYAML(t *testing.T, leader *harness.Node, text string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	leader.Admitctl("policy", "apply", "--force", file)
}

func askEnvoy(ctx context.Context, api *client.Client, user string, limit time.Duration) (*ratelimitv3.RateLimitResponse, error) {
	one := func(key, value string) *descriptorv3.RateLimitDescriptor {
		return &descriptorv3.RateLimitDescriptor{Entries: []*descriptorv3.RateLimitDescriptor_Entry{{Key: key, Value: value}}}
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return ratelimitv3.NewRateLimitServiceClient(api.Conn()).ShouldRateLimit(ctx, &ratelimitv3.RateLimitRequest{
		Domain: "edge", Descriptors: []*descriptorv3.RateLimitDescriptor{one("generic_key", "site"), one("user", user)},
	})
}

// timedGrant was decided between two times.
type timedGrant struct {
	user     string
	from, to time.Time
}

// checkRate checks every interval: the grants that lie wholly in it must fit the capacity and its refill.
func checkRate(t *testing.T, bucket string, grants []timedGrant, capacity, refill float64) {
	t.Helper()
	slices.SortFunc(grants, func(a, b timedGrant) int { return a.to.Compare(b.to) })
	for _, first := range grants {
		n := 0.0
		for _, g := range grants {
			if g.from.Before(first.from) {
				continue
			}
			if n++; n > capacity+refill*g.to.Sub(first.from).Seconds()+1 {
				t.Fatalf("%s granted %v in %s", bucket, n, g.to.Sub(first.from))
			}
		}
	}
}

// A client, a sidecar and all nodes grant from the same two buckets, in bursts that empty them, while
// the leader is cut off, a node is killed and the sidecar is killed.
func TestLocalGrantsNeverOvershoot(t *testing.T) {
	t.Parallel()
	dir := harness.Folder(t)
	cluster := harness.StartCluster(t, dir, members)
	applyYAML(t, cluster.Nodes[cluster.Leader()], sharedEdge)
	var upstream []string
	for _, n := range cluster.Nodes {
		upstream = append(upstream, n.Addr())
	}
	sidecar := harness.StartSidecar(t, filepath.Join(dir, "sidecar"), upstream)
	viaSidecar, err := client.Dial(sidecar.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer viaSidecar.Close()

	ctx, cancel := context.WithCancel(background)
	defer cancel()
	var (
		mu             sync.Mutex
		grants         []timedGrant
		inProcess      int
		workers, burst = sync.WaitGroup{}, time.Now()
		users, leasing = []string{"a", "b", "c"}, cluster.Dial(client.WithShares())
		envoyEndpoints = []*client.Client{viaSidecar}
		granted        = func() int { mu.Lock(); defer mu.Unlock(); return len(grants) }
	)
	run := func(user string, ask func() (granted, local bool)) {
		for ctx.Err() == nil {
			from := time.Now()
			granted, local := ask()
			if mu.Lock(); granted {
				grants = append(grants, timedGrant{user, from, time.Now()})
			}
			if local {
				inProcess++
			}
			mu.Unlock()
			if time.Since(burst)%(2*time.Second) < 1500*time.Millisecond {
				pause(150 * time.Millisecond) // the buckets fill while shares are held
			} else if !granted {
				pause(10 * time.Millisecond)
			}
		}
	}
	for _, n := range cluster.Nodes {
		envoyEndpoints = append(envoyEndpoints, n.Dial())
	}
	for _, user := range users {
		workers.Go(func() {
			run(user, func() (bool, bool) {
				d, _ := leasing.Acquire(ctx, client.Work{Pool: "edge", Tenant: user, RateOnly: true, Timeout: time.Second})
				return d.Permit != nil, d.Source == admitv1.DecisionSource_DECISION_SOURCE_SHARE
			})
		})
		for _, api := range envoyEndpoints {
			workers.Go(func() {
				run(user, func() (bool, bool) {
					resp, _ := askEnvoy(ctx, api, user, time.Second)
					return resp.GetOverallCode() == ratelimitv3.RateLimitResponse_OK, false
				})
			})
		}
	}
	goesOn := func(when string) {
		t.Helper()
		before := granted()
		harness.WaitFor(t, 60*time.Second, "grants "+when, func() bool { return granted() > before+siteCapacity })
	}
	harness.WaitFor(t, 60*time.Second, "local grants everywhere", func() bool {
		mu.Lock()
		least := inProcess
		mu.Unlock()
		for _, n := range cluster.Nodes {
			least = min(least, sumOf(t, n.HTTPAddr(), "admit_envoy_share_grants_total"))
		}
		return min(least, sumOf(t, sidecar.HTTPAddr(), `admit_sidecar_token_grants_total{source="SHARE"`)) > 0
	})
	cluster.Net.Isolate(cluster.Leader())
	goesOn("with the leader cut off")
	cluster.Net.Heal()
	goesOn("after the partition")
	cluster.Nodes[cluster.Leader()].Kill()
	sidecar.Kill()
	goesOn("after the kills")
	cancel()
	workers.Wait()

	checkRate(t, "site", grants, siteCapacity, siteRefill)
	for _, user := range users {
		own := slices.DeleteFunc(slices.Clone(grants), func(g timedGrant) bool { return g.user != user })
		checkRate(t, "user "+user, own, userCapacity, userRefill)
	}
}

func TestEnvoySharesFollowPausesAndPolicyEdits(t *testing.T) {
	t.Parallel()
	for _, holder := range []string{"node", "sidecar"} {
		t.Run(holder, func(t *testing.T) {
			t.Parallel()
			dir := harness.Folder(t)
			node := harness.StartNode(t, dir)
			admin := node.Dial()
			longLeases := strings.ReplaceAll(sharedEdge, "ttl: 2s", "ttl: 1h, idle_return: 1h")
			applyYAML(t, node, longLeases)
			api, metrics, series := admin, node.HTTPAddr(), "admit_envoy_share_grants_total"
			if holder == "sidecar" {
				sidecar := harness.StartSidecar(t, filepath.Join(dir, "sidecar"), []string{node.Addr()})
				var err error
				if api, err = client.Dial(sidecar.Addr()); err != nil {
					t.Fatal(err)
				}
				defer api.Close()
				metrics, series = sidecar.HTTPAddr(), `admit_sidecar_token_grants_total{source="SHARE"`
			}
			localGrant := func() (resp *ratelimitv3.RateLimitResponse) {
				t.Helper()
				harness.WaitFor(t, 30*time.Second, "a local grant", func() bool {
					before := sumOf(t, metrics, series)
					resp, _ = askEnvoy(background, api, "a", answerLimit)
					return sumOf(t, metrics, series) > before
				})
				for range 40 { // so that it holds plenty
					_, _ = askEnvoy(background, api, "a", answerLimit)
				}
				return resp
			}
			// Nothing is spent while it waits, so tokens are left if the change goes unnoticed.
			deniedSoon := func(change string) {
				t.Helper()
				harness.WaitFor(t, 30*time.Second, "the shares to be returned after "+change, func() bool {
					return sumOf(t, node.HTTPAddr(), "admit_bucket_lent") == 0
				})
				if resp, err := askEnvoy(background, api, "a", answerLimit); resp.GetOverallCode() != ratelimitv3.RateLimitResponse_OVER_LIMIT {
					t.Fatalf("after %s: %v, %v", change, resp, err)
				}
			}

			resp := localGrant()
			user := resp.GetStatuses()[1]
			if user.GetCurrentLimit().GetRequestsPerUnit() != userRefill || user.GetLimitRemaining() < userCapacity/4 ||
				user.GetLimitRemaining() >= userCapacity || !strings.Contains(fmt.Sprint(resp.GetResponseHeadersToAdd()), "q=400;w=2") {
				t.Errorf("a local grant is %v", resp)
			}
			_, err := admin.Policy().Pause(background, &admitv1.PauseRequest{Pool: "edge", Target: &admitv1.PauseRequest_Bucket{Bucket: "site"}})
			if err != nil {
				t.Fatal(err)
			}
			deniedSoon("a pause")
			_, err = admin.Policy().Resume(background, &admitv1.ResumeRequest{Pool: "edge", Target: &admitv1.ResumeRequest_Bucket{Bucket: "site"}})
			if err != nil {
				t.Fatal(err)
			}
			localGrant()
			banned := strings.Replace(longLeases, "    rules:\n", "    rules:\n    - {name: ban, match: {user: a}, buckets: [none]}\n", 1)
			applyYAML(t, node, strings.Replace(banned, "  envoy:", "  - {name: none, scope: POOL, blocked: true}\n  envoy:", 1))
			deniedSoon("a new rule")
		})
	}
}
