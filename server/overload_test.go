package server

import (
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/admitd/admit/server/internal/limiter"
)

func TestOverloadErrorSaysWhenToRetry(t *testing.T) {
	if got := tell(t, errTooManyCalls); got.code != codes.ResourceExhausted || got.reason != "OVERLOADED" || got.retry != limiter.CrowdedTime {
		t.Errorf("got %+v", got)
	}
}
