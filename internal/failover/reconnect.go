package failover

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// A load balancer keeps sending some new connections to a frozen node until it notices the failure, so several
// connections are tried after each health check that times out.
const (
	newConnections     = 4
	newConnectionEvery = probeInterval / newConnections
)

// reconnector moves the client off a frozen node behind a load balancer. It replaces a connection only if that
// connection stays silent while a new one to the same address gets a response. So a slow server or a starved client
// causes no reconnect, which matters because a sidecar releases the permits of a connection that closes.
type reconnector struct {
	dial    []grpc.DialOption
	replace func()
	// connections is a context that ends when the current connections are replaced.
	connections atomic.Pointer[generation]
}

// generation is a context that lasts as long as one set of connections.
type generation struct {
	context.Context
	end context.CancelFunc
}

func newGeneration() *generation {
	ctx, end := context.WithCancel(context.Background())
	return &generation{ctx, end}
}

func newReconnector(dial []grpc.DialOption, replace func()) *reconnector {
	r := &reconnector{dial: dial, replace: replace}
	r.connections.Store(newGeneration())
	return r
}

// replaceIfFrozen replaces the connections if addr serves a new connection but still not the current one. It is
// called after a health check of addr has timed out.
func (r *reconnector) replaceIfFrozen(ctx context.Context, addr string, current healthv1.HealthClient) {
	suspect := r.connections.Load()
	if !r.servesNewConnection(ctx, addr) {
		return
	}
	_, err := checkHealth(ctx, current, addr)
	if status.Code(err) == codes.DeadlineExceeded && r.connections.CompareAndSwap(suspect, newGeneration()) {
		r.replace()
		suspect.end()
	}
}

func (r *reconnector) servesNewConnection(ctx context.Context, addr string) bool {
	trying, served := context.WithCancel(ctx)
	defer served()
	var attempts sync.WaitGroup
	for i := range time.Duration(newConnections) {
		attempts.Go(func() {
			if !elapses(trying, i*newConnectionEvery) {
				return
			}
			conn, err := grpc.NewClient("passthrough:///"+addr, r.dial...)
			if err != nil {
				return
			}
			defer conn.Close()
			if serving, _ := checkHealth(trying, healthv1.NewHealthClient(conn), addr); serving {
				served()
			}
		})
	}
	attempts.Wait()
	return trying.Err() != nil && ctx.Err() == nil
}
