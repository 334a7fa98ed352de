package sidecar

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/connectivity"
	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestLeakedConnectionsLockNoWorkerOut(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		holder, poller, unused := m.worker(), m.worker(), m.worker()
		holder.acquire(t, &admitv1.AcquireRequest{Pool: "p", Tenant: "acme"})
		polled := make(chan error)
		go func() {
			_, err := poller.NextDue(t.Context(), &admitv1.NextDueRequest{Pool: fullPool, MaxWait: durationpb.New(time.Minute)})
			polled <- err
		}()
		unused.Connect()
		goes(time.Second)
		for range maxConnections {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_, err := m.worker().Acquire(ctx, &admitv1.AcquireRequest{Pool: fullPool, Tenant: "globex"})
			cancel()
			if err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if holder.GetState() != connectivity.Ready || unused.GetState() != connectivity.Idle {
			t.Errorf("the connection with a permit is %v, and the unused one %v", holder.GetState(), unused.GetState())
		}
		if err := <-polled; err != nil {
			t.Errorf("the open poll: %v", err)
		}
	})
}
