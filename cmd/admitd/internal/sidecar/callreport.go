package sidecar

import (
	"context"
	"time"

	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors"
)

// ServerReporter records the sidecar's call metrics for go-grpc-middleware's interceptors. That library's own
// Prometheus provider cannot produce the names and labels of these metrics.
func (m *metrics) ServerReporter(ctx context.Context, call interceptors.CallMeta) (interceptors.Reporter, context.Context) {
	return callReport{metrics: m, method: call.Method}, ctx
}

type callReport struct {
	interceptors.NoopReporter
	metrics *metrics
	method  string
}

func (r callReport) PostCall(err error, took time.Duration) {
	r.metrics.calls.WithLabelValues(r.method, codeOf(err)).Inc()
	r.metrics.seconds.WithLabelValues(r.method).Observe(took.Seconds())
}
