package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	moveLimit  = 2 * time.Minute
	movePolicy = `pools:
- {name: stays, usage: {}, events: {}, buckets: [{name: rate, scope: TENANT, capacity: 1000, refill: 1000, period: 1s}]}
- name: moves
  max_active: 8
  permit_ttl: 5m
  usage: {}
  events: {}
  buckets: [{name: budget, scope: TENANT, capacity: 1000000, one_shot: true}]
`
	// moveBudget is the override of the tenant that spends on both clusters.
	moveBudget = 300
)

// TestAPoolMovesUnderLoad follows docs/operate/moving-pools.md, and kills the old cluster's leader after each step.
func TestAPoolMovesUnderLoad(t *testing.T) {
	mark.Slow(t, "runs two clusters under load")
	t.Parallel()
	dir := harness.Folder(t)
	policy, backup := filepath.Join(dir, "policy.yaml"), filepath.Join(dir, "moves.backup")
	if err := os.WriteFile(policy, []byte(movePolicy), 0o600); err != nil {
		t.Fatal(err)
	}
	next := harness.StartCluster(t, filepath.Join(dir, "new"), members) // only for its settings
	var addrs []string
	for _, n := range next.Nodes {
		addrs = append(addrs, n.Addr())
		n.Kill()
		n.Wipe()
	}
	old := harness.StartCluster(t, filepath.Join(dir, "old"), members, harness.With("--policy-file", policy))
	ctl := func(args ...string) { old.Nodes[old.Leader()].Admitctl(append(args, "--timeout", "1m")...) }
	interrupted := func(args ...string) {
		ctl(args...)
		leader := old.Nodes[old.Leader()]
		leader.Kill()
		leader.Restart()
		ctl(args...)
	}
	refusesRestore := func(why string) {
		t.Helper()
		ctl("cluster", "backup", backup)
		out, err := exec.Command(harness.Binary(t, "admitd"), "restore", "--data", filepath.Join(dir, "refused"), "--pool", "moves", backup).CombinedOutput()
		if err == nil || !strings.Contains(string(out), why) {
			t.Fatalf("restore: %v, %s; want %q", err, out, why)
		}
	}
	ctl("tenant", "update", "moves", "spender", "--bucket", fmt.Sprintf("budget:capacity=%d", moveBudget))

	l := &moveLoad{t: t, to: strings.Join(addrs, ","), ran: map[string]int{}}
	l.clusters = [2]*client.Client{old.Dial(client.WithRetryFor(moveLimit)), next.Dial(client.WithRetryFor(moveLimit))}
	l.start()
	l.await("work on the old cluster", func() bool { return l.jobs[0].Load() > 200 && l.spent[0].Load() > 20 })
	interrupted("move", "start", "moves", "--to", l.to)
	refusesRestore("is not sealed")
	ctl("move", "abort", "moves")
	before := l.jobs[0].Load()
	l.await("work after the abort", func() bool { return l.jobs[0].Load() > before+50 })

	ctl("move", "start", "moves", "--to", l.to)
	interrupted("move", "seal", "moves")
	sealed := l.jobs[0].Load()
	ctl("cluster", "backup", backup)
	carried := reported(t, next.Nodes[0].RunOffline("restore", "--pool", "moves", backup), "entries:")
	if report := harness.NewNode(t, filepath.Join(dir, "whole")).RunOffline("restore", backup); !strings.Contains(report, "pools not served: 1") {
		t.Errorf("a restore of the whole backup reports:\n%s", report)
	}
	startTogether(next.Nodes)
	interrupted("move", "finish", "moves")
	refusesRestore("was deleted")
	l.await("work on the new cluster", func() bool { return l.jobs[1].Load() > 200 && l.exhausted.Load() })
	l.finish()

	if carried == 0 || l.jobs[0].Load() != sealed {
		t.Errorf("%d jobs moved, and the old cluster ran %d after the seal", carried, l.jobs[0].Load()-sealed)
	}
	if err := l.clusters[1].Take(background, client.Work{Pool: "stays", Tenant: "a"}); errorReason(err) != "POOL_NOT_FOUND" {
		t.Errorf("the other pool, on the new cluster: %v", err)
	}
	if err := l.clusters[0].Take(background, client.Work{Pool: "moves", Tenant: "a"}); !l.moved(err) {
		t.Errorf("the moved pool, on the old cluster: %v", err)
	}
	// The policy file gives the new cluster a namesake of the pool that was not restored.
	next.Nodes[next.Leader()].Admitctl("policy", "apply", policy)
	ctl("move", "start", "stays", "--to", l.to)
	ctl("move", "seal", "stays")
	refusesFinish(t, old.Nodes[old.Leader()], "stays")
	harness.Figure(t, "jobs run: %d + %d, of which %d moved; budget spent: %d + %d of %d",
		sealed, l.jobs[1].Load(), carried, l.spent[0].Load(), l.spent[1].Load(), moveBudget)
}

// moveLoad is callers that change to the new cluster when the old one names it. Its arrays are by cluster.
type moveLoad struct {
	t        *testing.T
	to       string
	clusters [2]*client.Client

	jobs, spent         [2]atomic.Int64
	scheduled           atomic.Int64
	exhausted, stopping atomic.Bool
	callers, workers    sync.WaitGroup
	cancel              context.CancelFunc

	mu  sync.Mutex
	ran map[string]int
}

func errorReason(err error) string {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			return info.GetReason()
		}
	}
	return ""
}

func (l *moveLoad) moved(err error) bool {
	return errorReason(err) == "POOL_MOVED" && strings.Contains(err.Error(), l.to)
}

func (l *moveLoad) await(what string, cond func() bool) {
	l.t.Helper()
	harness.WaitFor(l.t, moveLimit, what, cond)
}

// follow always tries the old cluster first, so it would show if that served the pool again.
func (l *moveLoad) follow(ctx context.Context, call func(cluster int) error) {
	err := call(0)
	if l.moved(err) {
		err = call(1)
	}
	if err != nil && ctx.Err() == nil {
		l.t.Error(err)
	}
}

func (l *moveLoad) start() {
	var ctx context.Context
	ctx, l.cancel = context.WithCancel(l.t.Context())
	l.t.Cleanup(func() { l.callers.Wait(); l.workers.Wait() })
	repeat := func(call func(cluster, i int) error) {
		l.callers.Go(func() {
			for i := 0; !l.stopping.Load() && ctx.Err() == nil; i++ {
				l.follow(ctx, func(cluster int) error { return call(cluster, i) })
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	repeat(func(cluster, i int) error { return l.schedule(ctx, cluster, i) })
	repeat(func(cluster, _ int) error { return l.spend(ctx, cluster) })
	repeat(func(int, int) error { return l.clusters[0].Take(ctx, client.Work{Pool: "stays", Tenant: "a"}) })
	for range 3 {
		l.workers.Go(func() { l.follow(ctx, func(cluster int) error { return l.work(ctx, cluster) }) })
	}
}

func (l *moveLoad) schedule(ctx context.Context, cluster, i int) error {
	req := &admitv1.ScheduleRequest{Pool: "moves", RequestId: fmt.Sprint("schedule-", i)}
	for _, tenant := range []string{"a", "b", "c", "d"} {
		req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: tenant, Key: fmt.Sprint(tenant, i)})
	}
	_, err := l.clusters[cluster].Schedule(ctx, req)
	if err == nil {
		l.scheduled.Add(int64(len(req.Entries)))
	}
	return err
}

// spend leaves at least half of the budget for the new cluster.
func (l *moveLoad) spend(ctx context.Context, cluster int) error {
	w := client.Work{Pool: "moves", Tenant: "spender", MaxWait: 10 * time.Second}
	if cluster == 0 && l.spent[0].Load() == moveBudget/2 {
		_, err := l.clusters[0].DryRun(ctx, client.Work{Pool: w.Pool, Tenant: w.Tenant})
		return err
	}
	err := l.clusters[cluster].Take(ctx, w)
	if shed, ok := errors.AsType[*client.ShedError](err); ok {
		l.exhausted.Store(shed.Shed.GetReason() == admitv1.Reason_REASON_EXHAUSTED)
		return nil
	}
	if err == nil {
		l.spent[cluster].Add(1)
	}
	return err
}

func (l *moveLoad) work(ctx context.Context, cluster int) error {
	w := &client.Worker{Client: l.clusters[cluster], Pool: "moves", Concurrency: 4, Handler: func(_ context.Context, c *client.Claim) error {
		time.Sleep(20 * time.Millisecond)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.ran[c.Key]++
		l.jobs[cluster].Add(1)
		return nil
	}}
	return w.Run(ctx)
}

// finish checks that every job ran once, that the budget was spent exactly, and that the ledger has both.
func (l *moveLoad) finish() {
	l.stopping.Store(true)
	l.callers.Wait()
	l.await("the last job", func() bool {
		h, err := l.clusters[1].Status().QueueHealth(background, &admitv1.QueueHealthRequest{Pool: "moves"})
		return err == nil && h.GetPools()[0].GetEntries() == 0
	})
	l.cancel()
	l.workers.Wait()
	jobs, runs, spent := l.scheduled.Load(), l.jobs[0].Load()+l.jobs[1].Load(), l.spent[0].Load()+l.spent[1].Load()
	if int64(len(l.ran)) != jobs || runs != jobs || spent != moveBudget {
		l.t.Errorf("%d of %d jobs ran, in %d runs; %d of %d tokens were spent", len(l.ran), jobs, runs, spent, moveBudget)
	}
	var cost int64
	for row, err := range l.clusters[1].UsageRows(background, &admitv1.GetUsageRequest{Pool: "moves", FromDate: time.Now().AddDate(0, 0, -2).Format(time.DateOnly)}) {
		if err != nil {
			l.t.Fatal(err)
		}
		cost += row.GetCost()
	}
	if cost != jobs+spent {
		l.t.Errorf("the ledger has a cost of %d, want %d", cost, jobs+spent)
	}
}

func TestAMoveIsNotFinishedForAnEmptyNamesake(t *testing.T) {
	t.Parallel()
	dir := harness.Folder(t)
	old, empty := harness.StartNode(t, filepath.Join(dir, "old")), harness.StartNode(t, filepath.Join(dir, "empty"))
	old.Admitctl("move", "start", "email", "--to", empty.Addr())
	old.Admitctl("move", "seal", "email")
	refusesFinish(t, old, "email")
}

func refusesFinish(t *testing.T, old *harness.Node, pool string) {
	t.Helper()
	out, err := exec.Command(harness.Binary(t, "admitctl"), "move", "finish", pool, "--addr", old.Addr()).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "a pool of that name") {
		t.Errorf("finish: %v, %s", err, out)
	}
}

func TestOutboxKeepsTheRowsOfAMovedPool(t *testing.T) {
	t.Parallel()
	o := newOutbox(t)
	o.admitctl("move", "start", "jobs", "--to", "new.invalid:7420")
	o.admitctl("move", "seal", "jobs")
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, event_type) VALUES ('jobs', 'acme', 'job', NULL), ('jobs', 'acme', 'event', 'order.paid');
		INSERT INTO admit_outbox (pool, tenant, key, costs) VALUES ('metered', 'acme', 'other', '{"input": 30}')`)
	o.awaitOutput(o.relay(), "has moved to new.invalid:7420")
	o.await(2, "admit_outbox WHERE error IS NULL AND retries > 0")
	o.await(0, "admit_outbox WHERE pool = 'metered'")
	o.exec(`UPDATE admit_outbox SET retry_at = now() + interval '3 seconds'`)
	o.admitctl("move", "abort", "jobs", "--force")
	o.exec(`INSERT INTO admit_outbox (pool, tenant, key, event_type) VALUES ('jobs', 'acme', 'later', 'order.paid')`)
	o.await(0, "admit_outbox")
	o.requireEntries("jobs", "acme/job")
	if got := o.events(); !slices.Contains(got, "event") || slices.Index(got, "later") < slices.Index(got, "event") {
		t.Errorf("events: %v", got)
	}
}
