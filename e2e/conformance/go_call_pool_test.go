package conformance

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/admittest"
	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// startCallPool returns a node at which the tenants a and b each have the job k, and a worker for it that lacks only its handler.
func startCallPool(t *testing.T) (*client.Client, client.Worker) {
	mark.Slow(t, "waits for a pause or a renewal")
	policy, err := os.ReadFile("../../client/testdata/shared-calls.yaml")
	check(t, err)
	t.Setenv("ADMITD", harness.Binary(t, "admitd"))
	c := admittest.Start(t, string(policy)).Client
	_, err = c.Schedule(t.Context(), &admitv1.ScheduleRequest{Pool: "jobs", Entries: []*admitv1.EntrySpec{
		{Tenant: "a", Key: "k", MaxAttempts: 1}, {Tenant: "b", Key: "k", MaxAttempts: 1},
	}})
	check(t, err)
	return c, client.Worker{Client: c, Pool: "jobs", BatchSize: 100, Lanes: []string{"default"}, CallPool: "calls"}
}

func byTenant(batch []*client.Claim) {
	slices.SortFunc(batch, func(a, b *client.Claim) int { return strings.Compare(a.Tenant, b.Tenant) })
}

func wantFinished(t *testing.T, c *client.Client, tenant, want string) {
	t.Helper()
	resp, err := c.DueWork().ListFinished(t.Context(), &admitv1.ListFinishedRequest{Pool: "jobs", Tenant: tenant})
	if jobs := resp.GetJobs(); err != nil || len(jobs) != 1 || !strings.HasSuffix(jobs[0].GetOutcome().String(), want) {
		t.Errorf("tenant %s has finished %v, want one job that is %s: %v", tenant, jobs, want, err)
	}
}

func TestGoCallPoolResultsAndCharges(t *testing.T) {
	c, w := startCallPool(t)
	ctx, stop := context.WithTimeout(t.Context(), hangLimit)
	defer stop()
	sizes := make(chan int, 10)
	w.BatchHandler = func(_ context.Context, batch []*client.Claim) error {
		byTenant(batch)
		sizes <- len(batch)
		switch len(sizes) {
		case 1:
			return client.NotStarted{}
		case 2:
			batch[1].Fail(client.Dead{})
			return client.Throttled{}
		default:
			stop()
		}
		return nil
	}
	check(t, w.Run(ctx))
	wantFinished(t, c, "a", "DONE")
	wantFinished(t, c, "b", "DEAD")
	// Of the calls that started, only the one with the 429 is spared.
	for account, want := range map[[2]string]int64{{"jobs", "a"}: 99, {"jobs", "b"}: 99, {"calls", "jobs"}: 98} {
		resp, err := c.Status().GetTenant(t.Context(), &admitv1.GetTenantRequest{Pool: account[0], Tenant: account[1]})
		check(t, err)
		if got := resp.GetTenant().GetBuckets()[0].GetLevel(); got != want {
			t.Errorf("%v has %d left of its quota, want %d", account, got, want)
		}
	}
}

func TestGoCallPoolOutlastsOneRevokedJob(t *testing.T) {
	c, w := startCallPool(t)
	ctx, stop := context.WithTimeout(t.Context(), hangLimit)
	defer stop()
	w.TTL = fleetTTL
	w.BatchHandler = func(ctx context.Context, batch []*client.Claim) error {
		defer stop()
		byTenant(batch)
		target := &admitv1.RevokePermitsRequest_Fence{Fence: batch[0].Fence}
		if _, err := c.Policy().RevokePermits(ctx, &admitv1.RevokePermitsRequest{Pool: "jobs", Target: target}); err != nil {
			t.Error(err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(fleetTTL / 2): // the worker renews after a third
			return nil
		}
	}
	check(t, w.Run(ctx))
	wantFinished(t, c, "a", "DEAD")
	wantFinished(t, c, "b", "DONE")
}
