package tracing

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/admitd/admit/internal/saturation"
)

// complainEvery is the minimum interval between log lines about failed exports.
const complainEvery = time.Minute

// Metrics counts finished spans by outcome: exported, failed or dropped.
type Metrics struct {
	limits                    *saturation.Monitor
	spans                     *prometheus.CounterVec
	exported, failed, dropped prometheus.Counter
}

// NewMetrics returns a node's span counters. They stay at 0 if tracing is off.
func NewMetrics(limits *saturation.Monitor) *Metrics {
	spans := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "admit_trace_spans_total",
		Help: "Finished spans, by result: exported, failed to export, or dropped because the export queue was full.",
	}, []string{"outcome"})
	return &Metrics{
		limits: limits, spans: spans, exported: spans.WithLabelValues("exported"),
		failed: spans.WithLabelValues("failed"), dropped: spans.WithLabelValues("dropped"),
	}
}

// Collector returns the counters, for registration with Prometheus.
func (m *Metrics) Collector() prometheus.Collector { return m.spans }

// queue is a span processor that limits the spans waiting for export to maxWaiting, and counts
// those that it drops. The SDK's batch processor that it wraps has the same capacity, so that processor never
// fills up and drops spans without a count.
type queue struct {
	sdktrace.SpanProcessor
	metrics *Metrics
	waiting atomic.Int64
}

func newQueue(exporter sdktrace.SpanExporter, log *slog.Logger, m *Metrics) *queue {
	q := &queue{metrics: m}
	q.SpanProcessor = sdktrace.NewBatchSpanProcessor(&countingExporter{SpanExporter: exporter, queue: q, log: log},
		sdktrace.WithMaxQueueSize(maxWaiting), sdktrace.WithMaxExportBatchSize(maxBatch),
		sdktrace.WithBatchTimeout(batchEvery), sdktrace.WithExportTimeout(sendWithin))
	return q
}

// OnEnd queues a finished span for export, or drops it if the queue is full. It does not block.
func (q *queue) OnEnd(s sdktrace.ReadOnlySpan) {
	if q.waiting.Add(1) > maxWaiting {
		q.waiting.Add(-1)
		q.metrics.limits.Reached(saturation.Spans)
		q.metrics.dropped.Inc()
		return
	}
	q.SpanProcessor.OnEnd(s)
}

// countingExporter wraps an exporter to count exported and failed spans. It logs a failure at most once per
// complainEvery, and returns no error, which keeps failures away from OpenTelemetry's global error
// handler. The SDK calls it from one goroutine at a time.
type countingExporter struct {
	sdktrace.SpanExporter
	queue *queue
	log   *slog.Logger

	// lastLogged is when a failure was last logged, and unlogged counts the failures since then.
	lastLogged time.Time
	unlogged   int
}

// ExportSpans implements sdktrace.SpanExporter.
func (w *countingExporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	defer w.queue.waiting.Add(-int64(len(spans)))
	err := w.SpanExporter.ExportSpans(ctx, spans)
	if err == nil {
		w.queue.metrics.exported.Add(float64(len(spans)))
		return nil
	}
	w.queue.metrics.failed.Add(float64(len(spans)))
	if time.Since(w.lastLogged) < complainEvery {
		w.unlogged++
		return nil
	}
	w.log.Warn("traces could not be sent", "error", err, "spans", len(spans), "not_told", w.unlogged)
	w.lastLogged, w.unlogged = time.Now(), 0
	return nil
}
