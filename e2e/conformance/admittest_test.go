package conformance

import (
	"errors"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/admittest"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestAdmittestNode(t *testing.T) {
	t.Setenv("ADMITD", harness.Binary(t, "admitd"))
	node := admittest.Start(t, `pools: [{name: email, buckets: [{name: provider, scope: POOL, capacity: 1, refill: 1, period: 1h}]}]`)
	work := client.Work{Pool: "email", Tenant: "acme"}
	if err := node.Client.Take(t.Context(), work); err != nil {
		t.Fatal(err)
	}

	node.Stop()
	hurried := work
	hurried.Timeout = 50 * time.Millisecond
	if err := node.Client.Take(t.Context(), hurried); err == nil || errors.As(err, new(*client.ShedError)) {
		t.Errorf("got %v from a node that is stopped", err)
	}

	node.Restart()
	if err := node.Client.Take(t.Context(), work); !errors.As(err, new(*client.ShedError)) {
		t.Errorf("got %v, want a denial", err)
	}
}

func TestAdmittestDenial(t *testing.T) {
	denial := admittest.Denial(admitv1.Reason_REASON_POOL_RATE, time.Second)
	if wait, ok := denial.RetryAfter(); wait != time.Second || !ok || denial.Error() != "not admitted: POOL_RATE" {
		t.Errorf("got %q, retry after %v, %t", denial, wait, ok)
	}
	if _, ok := admittest.Denial(admitv1.Reason_REASON_BLOCKED, 0).RetryAfter(); ok {
		t.Error("waiting helps against BLOCKED")
	}
}
