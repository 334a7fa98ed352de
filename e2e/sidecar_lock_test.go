package e2e

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// A worker of generated stubs leaves renewals and retries to a sidecar, which is killed while a release is unanswered.
func TestSidecarKeepsLocksAndReleasesThroughACrash(t *testing.T) {
	mark.Slow(t, "waits for max_hold")
	t.Parallel()
	const maxHold = 8 * time.Second // below the TTL
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := harness.Folder(t)
	node := harness.StartNode(t, dir)
	direct := node.Dial()
	check(direct.Policy().ApplyPolicy(background, &admitv1.ApplyPolicyRequest{Policy: &admitv1.Policy{Pools: []*admitv1.Pool{{Name: pool}}}}))
	start := func() *harness.Sidecar {
		return harness.StartSidecar(t, filepath.Join(dir, "sidecar"), []string{node.Addr()})
	}
	sidecar := start()
	worker, err := client.Dial(sidecar.Addr())
	check(worker, err)
	defer worker.Close()
	acquire := func(lock string) string {
		resp, err := worker.Admission().Acquire(background, &admitv1.AcquireRequest{
			Pool: pool, Tenant: shop, LockKey: lock, Ttl: durationpb.New(time.Minute), MaxHold: durationpb.New(maxHold),
		}, grpc.WaitForReady(true))
		check(resp, err)
		return resp.GetDecision().GetPermit().GetToken()
	}
	recovered, finished := acquire("recovered"), acquire("finished")

	node.Kill()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	released := make(chan error, 1)
	go func() {
		_, err := worker.Admission().Release(ctx, &admitv1.ReleaseRequest{Token: finished})
		released <- err
	}()
	harness.WaitFor(t, time.Minute, "the release in the journal", func() bool {
		journal, _ := os.ReadFile(filepath.Join(dir, "sidecar", "sock.state", "permits.jsonl"))
		return bytes.Contains(journal, []byte(`"release":`))
	})
	cancel()
	err = <-released
	if err == nil {
		t.Fatal("a release succeeded without a node")
	}
	sidecar.Kill()
	node.Restart()
	start()

	locked, lockless, oldSDK := acquire("locked"), acquire(""), acquire("old")
	check(worker.Admission().Renew(background, &admitv1.RenewRequest{Tokens: []string{oldSDK}}))
	time.Sleep(maxHold + time.Second)
	for _, c := range []struct {
		name, token string
		want        admitv1.LeaseResult
	}{
		{"released in the outage", finished, admitv1.LeaseResult_LEASE_RESULT_ALREADY_RELEASED},
		{"with a lock", locked, admitv1.LeaseResult_LEASE_RESULT_RENEWED},
		{"with a lock from before the crash", recovered, admitv1.LeaseResult_LEASE_RESULT_RENEWED},
		{"without a lock", lockless, admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST},
		{"renewed without until_released", oldSDK, admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST},
	} {
		resp, err := worker.Admission().Renew(background, &admitv1.RenewRequest{Tokens: []string{c.token}, UntilReleased: true})
		check(resp, err)
		if got := resp.GetResults()[0].GetResult(); got != c.want {
			t.Errorf("the permit %s is %v, want %v", c.name, got, c.want)
		}
	}
}
