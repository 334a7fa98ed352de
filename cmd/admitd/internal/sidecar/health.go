package sidecar

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/rpc/healthwatch"
)

// healthReporter mirrors the cluster's health in the sidecar's grpc.health.v1 service. Until
// shutDown, the API's services and the empty name (the whole sidecar) are SERVING while the node
// that it watches reports SERVING.
type healthReporter struct {
	server  *health.Server
	client  *client.Client
	names   []string
	metrics *metrics
	// serving is the cluster's last reported status. down is set by shutDown.
	serving, down atomic.Bool
	watcher       *healthwatch.Watcher
}

func newHealthReporter(c *client.Client, m *metrics) *healthReporter {
	return &healthReporter{server: health.NewServer(), client: c, names: []string{""}, metrics: m}
}

// addServices adds services to report health for. Call it before start.
func (h *healthReporter) addServices(services map[string]grpc.ServiceInfo) {
	for name := range services {
		h.names = append(h.names, name)
	}
	h.set(false)
}

// start watches the cluster's health until close is called.
func (h *healthReporter) start() { h.watcher = healthwatch.Start(h.client.Conn(), h.set) }

func (h *healthReporter) set(serving bool) {
	status := grpc_health_v1.HealthCheckResponse_NOT_SERVING
	h.metrics.serving.Set(0)
	if serving {
		status = grpc_health_v1.HealthCheckResponse_SERVING
		h.metrics.serving.Set(1)
	}
	h.serving.Store(serving)
	for _, name := range h.names {
		h.server.SetServingStatus(name, status)
	}
}

// deciding returns a context that ends when the cluster is known to be unavailable.
func (h *healthReporter) deciding() context.Context { return h.watcher.Serving() }

// shutDown reports NOT_SERVING from now on, regardless of the cluster's health.
func (h *healthReporter) shutDown() {
	h.down.Store(true)
	h.server.Shutdown()
}

// isServing reports whether the sidecar is currently serving.
func (h *healthReporter) isServing() bool { return h.serving.Load() && !h.down.Load() }

// close stops watching the cluster.
func (h *healthReporter) close() { h.watcher.Close() }
