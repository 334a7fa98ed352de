package conformance

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/admittest"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestGoTestingGuide(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/guides/testing.md")
	check(t, err)
	_, rest, _ := strings.Cut(string(page), "```go\n")
	example, _, _ := strings.Cut(rest, "```")
	source := filepath.Join(t.TempDir(), "mail_test.go")
	check(t, os.WriteFile(source, []byte(example), 0o600))
	cmd := exec.Command("go", "test", "-v", "-vet=off", source)
	cmd.Env = append(os.Environ(), "ADMITD="+harness.Binary(t, "admitd"))
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil || strings.Count(string(out), "--- PASS") != 4 {
		t.Errorf("want 4 tests to pass: %v", err)
	}
}

func TestAdvanceReachesTheNextQuotaAndEndsNoPermit(t *testing.T) {
	t.Setenv("ADMITD", harness.Binary(t, "admitd"))
	node := admittest.Start(t, `pools: [{name: api, buckets: [{name: quota, scope: TENANT, capacity: 1, window: MONTH}]}]`)
	work := client.Work{Pool: "api", Tenant: "acme", MaxHold: time.Hour}
	running, err := node.Client.Acquire(t.Context(), work)
	check(t, err)
	next := client.Work{Pool: "api", Tenant: "acme", RequestID: client.NewRequestID(), IssuedAt: time.Now()}
	if err := node.Client.Take(t.Context(), next); !errors.As(err, new(*client.ShedError)) {
		t.Fatalf("got %v, want a denial", err)
	}

	node.Advance(31 * 24 * time.Hour)
	check(t, node.Client.Take(t.Context(), next)) // its IssuedAt is not stale
	node.Restart()
	node.Advance(31 * 24 * time.Hour)
	check(t, node.Client.Take(t.Context(), client.Work{Pool: "api", Tenant: "acme"}))

	renewed, err := node.Client.Renew(t.Context(), 0, running.Permit.Token)
	check(t, err)
	if r := renewed[0]; r.GetResult() != admitv1.LeaseResult_LEASE_RESULT_RENEWED || r.GetStopReason() != 0 {
		t.Errorf("the running permit: %v", r)
	}
}

func TestAdvanceReachesARunningWorker(t *testing.T) {
	t.Setenv("ADMITD", harness.Binary(t, "admitd"))
	node := admittest.Start(t, `pools: [{name: jobs}]`)
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	_, err := node.Client.Schedule(ctx, &admitv1.ScheduleRequest{Pool: "jobs", Entries: []*admitv1.EntrySpec{{Tenant: "acme", Key: "export"}}})
	check(t, err)
	runs := make(chan int, 2)
	w := client.Worker{Client: node.Client, Pool: "jobs", Concurrency: 2, Handler: func(_ context.Context, job *client.Claim) error {
		runs <- job.Attempt
		return client.Snooze{Delay: 6 * time.Hour}
	}}
	stopped := make(chan error)
	go func() { stopped <- w.Run(ctx) }()
	for snoozed := false; !snoozed; time.Sleep(10 * time.Millisecond) {
		job, err := node.Client.DueWork().GetEntry(ctx, &admitv1.GetEntryRequest{Pool: "jobs", Tenant: "acme", Key: "export"})
		check(t, err)
		snoozed = time.Until(job.GetEntry().GetDueAt().AsTime()) > time.Hour
	}
	<-runs

	node.Advance(6 * time.Hour)
	select {
	case <-runs:
	case <-ctx.Done():
		t.Error("the snoozed job did not run again")
	}
	stop()
	check(t, <-stopped)
}
