package apitest

import (
	"context"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// A poll that is parked is not under way, and no call is that has ended, well or not.
func TestCallsLeaveWhenTheyWaitAndWhenTheyEnd(t *testing.T) {
	store := NewStore()
	store.Park = make(chan struct{})
	h := start(t, store)
	ctx, cancel := context.WithCancel(Soon(t))
	polled := make(chan error, 1)
	go func() {
		_, err := h.NextDue(ctx, &admitv1.NextDueRequest{Pool: "p"})
		polled <- err
	}()
	<-store.Park
	if got := h.Gauge(t, "admit_calls_open"); got != 0 {
		t.Errorf("%v calls are under way while a poll is parked", got)
	}
	if _, err := h.Acquire(Soon(t), &admitv1.AcquireRequest{}); err == nil {
		t.Error("an empty Acquire was answered")
	}
	if got := h.Gauge(t, "admit_calls_open"); got != 0 {
		t.Errorf("%v calls are under way after one that failed", got)
	}
	cancel()
	if err := <-polled; err == nil {
		t.Error("a poll that was given up was answered")
	}
}
