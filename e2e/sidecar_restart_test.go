package e2e

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Workers keep their locks across a restart, whether or not they renew. If the sidecar
// stays down, a worker that renews is notified.
func TestSidecarRestart(t *testing.T) {
	mark.Slow(t, "waits for permits to expire")
	t.Parallel()
	const ttl = 5 * time.Second
	for name, stop := range map[string]func(*harness.Sidecar){"TERM": (*harness.Sidecar).Stop, "KILL": (*harness.Sidecar).Kill} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := harness.Folder(t)
			node := harness.StartNode(t, dir)
			direct := node.Dial()
			if _, err := direct.Policy().ApplyPolicy(background, &admitv1.ApplyPolicyRequest{Policy: policy(false)}); err != nil {
				t.Fatal(err)
			}
			start := func() *harness.Sidecar {
				return harness.StartSidecar(t, filepath.Join(dir, "sidecar"), []string{node.Addr()}, "--grace", "100ms")
			}
			lock := func(c *client.Client, key string) *admitv1.Decision {
				resp, err := c.Admission().Acquire(background, &admitv1.AcquireRequest{Pool: pool, Tenant: shop, LockKey: key, Ttl: durationpb.New(ttl)})
				if err != nil {
					t.Fatal(err)
				}
				return resp.GetDecision()
			}
			sidecar := start()
			worker, err := client.Dial(sidecar.Addr())
			if err != nil {
				t.Fatal(err)
			}
			defer worker.Close()
			err = worker.Do(background, client.Work{Pool: pool, Tenant: shop, LockKey: "sdk", TTL: ttl}, func(ctx context.Context, _ *client.Permit) error {
				lock(worker, "raw")
				stop(sidecar)
				sidecar = start()
				time.Sleep(ttl + time.Second)
				for _, key := range []string{"raw", "sdk"} {
					if d := lock(direct, key); d.GetShed().GetReason() != admitv1.Reason_REASON_LOCK_BUSY {
						t.Errorf("the %s worker lost its lock: a rival got %v", key, d)
					}
				}
				if ctx.Err() != nil {
					t.Errorf("the restart cancelled the work: %v", context.Cause(ctx))
				}
				stop(sidecar)
				harness.WaitFor(t, 4*ttl, "the work to be cancelled", func() bool { return ctx.Err() != nil })
				start()
				return context.Cause(ctx)
			})
			if !errors.Is(err, client.ErrPermitLost) {
				t.Errorf("after a long outage, Do returned %v", err)
			}
		})
	}
}
