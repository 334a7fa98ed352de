package conformance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/admittest"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestGoWorkerReportsWhyJobsEnd(t *testing.T) {
	t.Setenv("ADMITD", harness.Binary(t, "admitd"))
	c := admittest.Start(t, `pools: [{name: jobs, permit_ttl: 3s, retry: {max_attempts: 1}, events: {}}]`).Client
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	want := map[string]string{"hung": "admit.max_hold", "brief": "admit.max_hold", "revoked": "admit.revoked", "typed": "fs.PathError", "own": "_admit.zu_spät_"}
	req := &admitv1.ScheduleRequest{Pool: "jobs"}
	for key := range want {
		e := &admitv1.EntrySpec{Tenant: "acme", Key: key}
		if key == "brief" {
			e.MaxHold = durationpb.New(time.Second)
		}
		req.Entries = append(req.Entries, e)
	}
	if _, err := c.Schedule(ctx, req); err != nil {
		t.Fatal(err)
	}

	w := client.Worker{Client: c, Pool: "jobs", ID: "w1", Concurrency: len(want), MaxHold: 4 * time.Second, DrainTimeout: 20 * time.Second}
	w.Handler = func(ctx context.Context, job *client.Claim) error {
		cause := client.ErrMaxHold
		switch job.Key {
		case "typed":
			return fmt.Errorf("reading: %w", &fs.PathError{Err: fs.ErrNotExist})
		case "own":
			return client.Dead{Err: client.Failure{Code: "admit.zu spät\u3164"}}
		case "revoked":
			cause = client.ErrRevoked
			target := &admitv1.RevokePermitsRequest_Fence{Fence: job.Fence}
			if _, err := c.Policy().RevokePermits(ctx, &admitv1.RevokePermitsRequest{Pool: "jobs", Target: target}); err != nil {
				t.Error(err)
			}
		}
		<-ctx.Done()
		if got := context.Cause(ctx); !errors.Is(got, cause) || !errors.Is(got, client.ErrPermitLost) {
			t.Errorf("%s: the cause is %v, want %v", job.Key, got, cause)
		}
		return ctx.Err()
	}
	stopped := make(chan error)
	go func() { stopped <- w.Run(ctx) }()

	for e, err := range c.WatchEvents(ctx, client.Watch{Pool: "jobs", Types: []string{"admit.entry.dead"}, FromStart: true}) {
		if err != nil || e.GetFailureCode() != want[e.GetKey()] || e.GetWorkerId() != "w1" {
			t.Errorf("got %v, %v; want the code %q from w1", e, err, want[e.GetKey()])
		}
		if delete(want, e.GetKey()); len(want) == 0 {
			break
		}
	}
	cancel()
	if err := <-stopped; err != nil || len(want) > 0 {
		t.Errorf("the worker returned %v; no dead letter for %v", err, want)
	}
}
