package server

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/limiter"
)

// A poll that is parked is not under way, and no call is that has ended, well or not.
func TestCallsLeaveWhenTheyWaitAndWhenTheyEnd(t *testing.T) {
	store := newFakeStore()
	store.park = make(chan struct{})
	h := start(t, store)
	ctx, cancel := context.WithCancel(soon(t))
	polled := make(chan error, 1)
	go func() {
		_, err := h.NextDue(ctx, &admitv1.NextDueRequest{Pool: "p"})
		polled <- err
	}()
	<-store.park
	if got := gauge(t, h, "admit_calls_open"); got != 0 {
		t.Errorf("%v calls are under way while a poll is parked", got)
	}
	if _, err := h.Acquire(soon(t), &admitv1.AcquireRequest{}); err == nil {
		t.Error("an empty Acquire was answered")
	}
	if got := gauge(t, h, "admit_calls_open"); got != 0 {
		t.Errorf("%v calls are under way after one that failed", got)
	}
	cancel()
	if err := <-polled; err == nil {
		t.Error("a poll that was given up was answered")
	}
}

func TestOverloadErrorSaysWhenToRetry(t *testing.T) {
	if got := tell(t, errTooManyCalls); got.code != codes.ResourceExhausted || got.reason != "OVERLOADED" || got.retry != limiter.CrowdedTime {
		t.Errorf("got %+v", got)
	}
}
