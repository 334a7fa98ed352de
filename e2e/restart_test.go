package e2e

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// planned does something that hands the lead over, with Go clients at work that must
// not see an error: one of each node, and one that follows the leader. It returns
// the longest time in which nothing was decided.
func (tr *trial) planned(name string, do func()) (silence time.Duration) {
	tr.t.Helper()
	ctx, stop := context.WithCancel(background)
	var working sync.WaitGroup
	working.Go(func() { tr.steady(ctx, tr.cluster.Dial(tr.recording()), "following") })
	for i, c := range tr.load.clients {
		working.Go(func() { tr.steady(ctx, c, fmt.Sprintf("steady-%d", i)) })
	}
	from := tr.load.rec.Now()
	do()
	tr.recovers(name, tr.load.rec.Now())
	stop()
	working.Wait()
	silence = tr.calls.LongestSilence(from, tr.load.rec.Now())
	harness.Figure(tr.t, "%s: nothing was decided for at most %v", name, silence.Round(time.Millisecond))
	return silence
}

// steady asks and releases until ctx ends, as programs do that use the Go client.
func (tr *trial) steady(ctx context.Context, c *client.Client, tenant string) {
	for ctx.Err() == nil {
		d, err := c.Acquire(background, client.Work{Pool: pool, Tenant: tenant})
		if err == nil && d.Permit != nil {
			_, err = c.Release(background, d.Permit.Token, client.Release{})
		}
		if err != nil {
			tr.t.Errorf("%s: %v", tenant, err)
			return
		}
		pause(20 * time.Millisecond)
	}
}

// Go clients see no error during leadership transfers and a rolling restart.
func TestPlannedLeaderChanges(t *testing.T) {
	t.Parallel()
	tr := startTrial(t)
	tr.transfers(2, tr.work)
	tr.rollingRestart()
	tr.finish()
}

// transfers transfers leadership n times and returns the longest stall.
func (tr *trial) transfers(n int, between func()) time.Duration {
	return tr.planned(fmt.Sprintf("%d transfers", n), func() {
		for range n {
			tr.transfer()
			between()
		}
	})
}

// transfer hands the lead on.
func (tr *trial) transfer() {
	tr.t.Helper()
	ctx, cancel := context.WithTimeout(background, answerLimit)
	defer cancel()
	_, err := tr.load.clients[tr.cluster.Leader()].Cluster().Transfer(ctx, &admitv1.TransferRequest{})
	if err != nil {
		tr.t.Errorf("hand the lead on: %v", err)
	}
}

// rollingRestart restarts every member, the leader last, and returns the longest stall.
func (tr *trial) rollingRestart() (stall time.Duration) {
	leader := tr.cluster.Leader()
	for i := range tr.cluster.Nodes {
		n := tr.cluster.Nodes[(leader+1+i)%len(tr.cluster.Nodes)]
		stall = max(stall, tr.planned(fmt.Sprintf("restart %d", i+1), func() {
			n.Stop()
			n.Restart()
		}))
	}
	return stall
}

const (
	entryBatch   = 1000
	entryTenants = 100
)

// TestReadyWithManyEntries kills all members when they hold many entries.
func TestReadyWithManyEntries(t *testing.T) {
	t.Parallel()
	restartWithEntries(t, 10_000)
}

// restartWithEntries checks that no entry is lost, and returns the time until every
// member is ready.
func restartWithEntries(t testing.TB, manyEntries int) time.Duration {
	c := harness.StartCluster(t, harness.Folder(t), members)
	api := c.Nodes[c.Leader()].Dial()
	_, err := api.Policy().ApplyPolicy(background, &admitv1.ApplyPolicyRequest{Policy: crashPolicy(crashLimits)})
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < manyEntries; i += entryBatch {
		req := &admitv1.ScheduleRequest{Pool: pool}
		for k := range entryBatch {
			req.Entries = append(req.Entries, &admitv1.EntrySpec{
				Tenant: fmt.Sprintf("tenant-%d", k%entryTenants), Key: strconv.Itoa(i + k),
				Due: &admitv1.EntrySpec_DueIn{DueIn: durationpb.New(time.Hour)},
			})
		}
		resp, err := api.DueWork().Schedule(background, req)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range resp.GetResults() {
			if r.GetStatus() != scheduled {
				t.Fatalf("an entry was answered %v", r)
			}
		}
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	began := time.Now()
	for _, n := range c.Nodes {
		n.Launch()
	}
	for _, n := range c.Nodes {
		n.AwaitReady(answerLimit)
	}
	took := time.Since(began)
	harness.Figure(t, "ready %v after all were killed with %d entries", took.Round(time.Millisecond), manyEntries)
	var health *admitv1.QueueHealthResponse
	harness.WaitFor(t, answerLimit, "the client to reconnect", func() bool {
		health, err = api.Status().QueueHealth(background, &admitv1.QueueHealthRequest{Pool: pool})
		return err == nil
	})
	if got := health.GetPools()[0].GetEntries(); got != int64(manyEntries) {
		t.Errorf("%d entries after the restart, want %d", got, manyEntries)
	}
	return took
}
