package client

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// reconnector leaves a frozen node behind a load balancer. It replaces a connection only if that stays silent while a
// new one to the same address is served. A slow server or a starved client does not pass this test, which matters
// because a sidecar releases the permits of a connection that closes.
type reconnector struct {
	dial    []grpc.DialOption
	replace func()

	busy atomic.Bool
	// replaced counts the replacements.
	replaced atomic.Uint64
}

// examine is called when a health check of addr got no response from current.
func (r *reconnector) examine(ctx context.Context, addr string, current healthv1.HealthClient) {
	if r.busy.Swap(true) {
		return
	}
	defer r.busy.Store(false)
	fresh, err := grpc.NewClient("passthrough:///"+addr, r.dial...)
	if err != nil {
		return
	}
	defer fresh.Close()
	if serving, _ := checkHealth(ctx, healthv1.NewHealthClient(fresh), addr); !serving {
		return
	}
	if _, err := checkHealth(ctx, current, addr); status.Code(err) == codes.DeadlineExceeded {
		r.replace()
		r.replaced.Add(1)
	}
}
