package upgrade

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const policyFile = "testdata/policy.yaml"

// cluster is three nodes and what an operator does with them.
type cluster struct {
	*harness.Cluster
	t                *testing.T
	dir              string
	release, current version
	addrs            string
	api              *client.Client
	// conns reach one node each. They neither retry calls nor follow the leader.
	conns []*grpc.ClientConn
	// released is the release's feature level.
	released int
}

// startCluster starts three nodes of the release, and applies the policy.
func startCluster(t *testing.T, options ...harness.ClusterOption) *cluster {
	t.Helper()
	c := &cluster{t: t}
	c.release, c.current = versions(t)
	c.dir = harness.Folder(t)
	options = append(options, harness.With("--election-timeout", "2s"), func(n *harness.Node) { n.UseBinary(c.release.admitd) })
	c.Cluster = harness.StartCluster(t, c.dir, 3, options...)
	var addrs []string
	for _, n := range c.Nodes {
		conn, err := grpc.NewClient(n.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second},
				MinConnectTimeout: timeout,
			}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		c.conns, addrs = append(c.conns, conn), append(addrs, n.Addr())
	}
	c.addrs, c.api = strings.Join(addrs, ","), c.Dial(client.WithRetryFor(timeout))
	c.mustAdmitctl(c.release, "policy", "apply", policyFile)
	c.released = int(c.status(c.Leader()).GetFeatureLevel())
	return c
}

func (c *cluster) admitctl(v version, args ...string) (stdout string, err error) {
	var stderr strings.Builder
	cmd := exec.Command(v.admitctl, append([]string{"--addr", c.addrs, "--timeout", timeout.String()}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s admitctl %s: %w: %s", v.name, strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func (c *cluster) mustAdmitctl(v version, args ...string) string {
	c.t.Helper()
	out, err := c.admitctl(v, args...)
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

// retry repeats a call until it succeeds: an election can interrupt any call.
func (c *cluster) retry(what string, call func() error) {
	c.t.Helper()
	var err error
	if !harness.Eventually(timeout, func() bool { err = call(); return err == nil }) {
		c.t.Fatalf("%s: %v", what, err)
	}
}

func (c *cluster) restart(node int, v version) {
	c.t.Helper()
	c.t.Logf("restart node-%d with the %s binary", node+1, v.name)
	n := c.Nodes[node]
	if n.Running() {
		n.Stop()
	}
	n.UseBinary(v.admitd)
	n.Launch()
	n.AwaitReady(timeout)
	// Raft hides an unreadable snapshot by falling back to an older one.
	if out := n.Output(); strings.Contains(out, "failed to restore") || strings.Contains(out, "failed to open snapshot") {
		c.t.Fatalf("node-%d did not restore its newest snapshot:\n%s", node+1, out)
	}
}

func (c *cluster) status(node int) (resp *admitv1.ListMembersResponse) {
	c.t.Helper()
	c.retry("cluster status", func() (err error) {
		resp, err = admitv1.NewClusterServiceClient(c.conns[node]).ListMembers(c.t.Context(), &admitv1.ListMembersRequest{})
		return err
	})
	return resp
}

func (c *cluster) transferTo(node int) {
	c.t.Helper()
	req := &admitv1.TransferRequest{NodeId: c.status(node).GetNodeId()}
	c.retry("transfer leadership", func() error {
		_, err := c.api.Cluster().Transfer(c.t.Context(), req)
		if leader := c.Leader(); leader != node {
			return fmt.Errorf("node-%d is the leader (transfer error: %v)", leader+1, err)
		}
		return nil
	})
}

// checkLevel waits until every node reports the feature level. A level never falls, so this also detects an early raise.
func (c *cluster) checkLevel(want int) {
	c.t.Helper()
	for i := range c.Nodes {
		var got int
		harness.WaitFor(c.t, timeout, fmt.Sprintf("node-%d to reach feature level %d", i+1, want), func() bool {
			got = int(c.status(i).GetFeatureLevel())
			return got >= want
		})
		if got != want {
			c.t.Fatalf("node-%d is at feature level %d, want %d", i+1, got, want)
		}
	}
}

// checkDigests compares the members' result digests in pairs, because under load all
// three are rarely at the same index. A digest covers every entry up to its index.
func (c *cluster) checkDigests() {
	c.t.Helper()
	compared := map[string]bool{}
	harness.WaitFor(c.t, timeout, "every member to report the same log index as another", func() bool {
		for i, n := range c.Nodes {
			if !n.Running() {
				c.t.Fatalf("node-%d exited:\n%s", i+1, n.Output())
			}
		}
		for node := range c.Nodes {
			members := c.status(node).GetMembers()
			for i, a := range members {
				for _, b := range members[:i] {
					if a.DecisionsDigest == nil || b.DecisionsDigest == nil || a.GetAppliedIndex() != b.GetAppliedIndex() {
						continue
					}
					if a.GetDecisionsDigest() != b.GetDecisionsDigest() {
						c.t.Fatalf("the members diverged: %v", members)
					}
					compared[a.GetNodeId()], compared[b.GetNodeId()] = true, true
				}
			}
		}
		return len(compared) == len(c.Nodes)
	})
}

func poolHealth(t *testing.T, api *client.Client, pool string) (*admitv1.PoolHealth, error) {
	resp, err := api.Status().QueueHealth(t.Context(), &admitv1.QueueHealthRequest{Pool: pool})
	if err != nil {
		return nil, err
	}
	return resp.GetPools()[0], nil
}

const storedEntries = 1000

// scheduleStored upserts the same entries each time, adding about 0.5 MB to the log.
func (c *cluster) scheduleStored() {
	c.t.Helper()
	name := strings.Repeat("x", 128)
	due := &admitv1.EntrySpec_DueAt{DueAt: timestamppb.New(time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC))}
	req := &admitv1.ScheduleRequest{Pool: "stored"}
	for i := range storedEntries {
		req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: name, Key: fmt.Sprintf("%0128d", i), Route: name, Group: name, Due: due})
	}
	c.retry("schedule the stored entries", func() error {
		_, err := c.api.DueWork().Schedule(c.t.Context(), req)
		return err
	})
}

// storeData creates entries and a permit, and returns a check that they still exist.
func (c *cluster) storeData() (check func()) {
	c.t.Helper()
	c.scheduleStored()
	d, err := c.api.Acquire(c.t.Context(), client.Work{Pool: "stored", Tenant: "acme"})
	if err != nil || d.Permit == nil {
		c.t.Fatalf("acquire: %+v, %v", d, err)
	}
	return func() {
		c.t.Helper()
		renewed, err := c.api.Renew(c.t.Context(), 0, d.Permit.Token)
		if err != nil || renewed[0].GetResult() != admitv1.LeaseResult_LEASE_RESULT_RENEWED {
			c.t.Fatalf("renew the stored permit: %v, %v", renewed, err)
		}
		c.checkStoredJobs(c.api)
	}
}

func (c *cluster) checkStoredJobs(api *client.Client) {
	c.t.Helper()
	var health *admitv1.PoolHealth
	c.retry("count the stored jobs", func() (err error) {
		health, err = poolHealth(c.t, api, "stored")
		return err
	})
	if health.GetEntries() != storedEntries {
		c.t.Fatalf("%d stored jobs, want %d", health.GetEntries(), storedEntries)
	}
}

// forceSnapshots grows the log until every node has written a new snapshot, which
// happens every 64 MiB. The release has no setting or command for it.
func (c *cluster) forceSnapshots() {
	c.t.Helper()
	taken := func(n *harness.Node) int { return strings.Count(n.Output(), "took a snapshot") }
	before := map[*harness.Node]int{}
	for _, n := range c.Nodes {
		before[n] = taken(n)
	}
	harness.WaitFor(c.t, timeout, "every node to write a snapshot", func() bool {
		for range 10 {
			c.scheduleStored()
		}
		return !slices.ContainsFunc(c.Nodes, func(n *harness.Node) bool { return taken(n) == before[n] })
	})
}
