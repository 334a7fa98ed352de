package sidecar

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// fullPool is where the fake node grants nothing.
const fullPool = "full"

func waitOut(ctx context.Context, wait *durationpb.Duration) error {
	select {
	case <-time.After(wait.AsDuration()):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func TestLongCallsAreSplit(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		w, began, minute := m.worker(), time.Now(), durationpb.New(time.Minute)
		for _, rateOnly := range []bool{false, true} {
			resp, err := w.Acquire(t.Context(), &admitv1.AcquireRequest{Pool: fullPool, Tenant: "acme", MaxWait: minute, RateOnly: rateOnly})
			if shed := resp.GetDecision().GetShed(); shed == nil || shed.GetQueued() {
				t.Errorf("got %v, %v; want a final denial", resp, err)
			}
		}
		if _, err := w.NextDue(t.Context(), &admitv1.NextDueRequest{Pool: fullPool, MaxWait: minute}); err != nil {
			t.Error(err)
		}
		acquires, polls := seen[*admitv1.AcquireRequest](m.node), seen[*admitv1.NextDueRequest](m.node)
		if took := time.Since(began); took != 3*time.Minute || len(acquires) != 12 || len(polls) != 6 {
			t.Fatalf("%d Acquires and %d polls in %v, want 12 and 6 in 3m", len(acquires), len(polls), took)
		}
		for i, r := range acquires {
			if r.GetRequestId() == "" || r.GetRequestId() != acquires[i/6*6].GetRequestId() || (r.TotalWait == nil) != (i%6 == 5) {
				t.Errorf("call %d is %v", i, r)
			}
		}
	})
}

func TestWaitingCallsLeaveRoomForOthers(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		m.server.gate.most = 10
		m.server.gate.waits.SetLimit(60)
		w, wait := m.worker(), durationpb.New(time.Second)
		var greedy sync.WaitGroup
		defer greedy.Wait()
		for range 100 {
			greedy.Go(func() {
				_, _ = w.Acquire(t.Context(), &admitv1.AcquireRequest{Pool: fullPool, Tenant: "acme", MaxWait: wait})
			})
		}
		synctest.Wait()
		w.acquire(t, &admitv1.AcquireRequest{Pool: "email", Tenant: "acme"})
		w.acquire(t, &admitv1.AcquireRequest{Pool: "email", Tenant: "acme", MaxWait: wait})
	})
}
