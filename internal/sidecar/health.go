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

// healthReporter tells grpc.health.v1 what is true of the cluster: every service, and the
// sidecar as a whole under the empty name, serves exactly while a node is reached that says
// that it does, until shutDown.
type healthReporter struct {
	server  *health.Server
	client  *client.Client
	names   []string
	metrics *metrics
	// serving is what was heard last, down that shutDown was called.
	serving, down atomic.Bool
	watcher       *healthwatch.Watcher
}

func newHealthReporter(c *client.Client, m *metrics) *healthReporter {
	return &healthReporter{server: health.NewServer(), client: c, names: []string{""}, metrics: m}
}

// speakFor adds services that health is told of, before start.
func (h *healthReporter) speakFor(services map[string]grpc.ServiceInfo) {
	for name := range services {
		h.names = append(h.names, name)
	}
	h.set(false)
}

// start follows the cluster until close.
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

// deciding is a context that ends when it is known that no node decides.
func (h *healthReporter) deciding() context.Context { return h.watcher.Serving() }

// shutDown says NOT_SERVING from now on, whatever the cluster says.
func (h *healthReporter) shutDown() {
	h.down.Store(true)
	h.server.Shutdown()
}

// now says whether it serves.
func (h *healthReporter) now() bool { return h.serving.Load() && !h.down.Load() }

// close ends what start began.
func (h *healthReporter) close() { h.watcher.Close() }
