// Package tracing exports a node's spans to a collector, using OTLP over gRPC.
//
// This package sets up the OpenTelemetry SDK. The rest of the node creates spans through the
// OpenTelemetry API, with the provider that it is given. No global provider, propagator or error
// handler is installed.
//
// A slow or unreachable collector does not delay calls. Finished spans wait in a bounded queue.
// Spans that do not fit, or cannot be sent within a few seconds, are dropped and counted.
package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

const (
	// maxWaiting limits the spans that are waiting for export. That many take about 10 MiB.
	maxWaiting = 8192
	// A batch is exported when it has maxBatch spans, or batchEvery after the previous export.
	maxBatch   = 512
	batchEvery = time.Second
	// sendWithin is the timeout for sending one batch, including retries.
	sendWithin = 5 * time.Second
	// flushWithin limits how long a stopping node waits to export its remaining spans.
	flushWithin = 3 * time.Second
	// maxText limits the length of an attribute's value, because API callers control some values.
	maxText = 256
)

// Options configure the collector, the sampling ratio and the node's identity in its spans.
type Options struct {
	// Endpoint is the collector: http://host:port, or https:// for TLS.
	Endpoint string
	// Ratio is the fraction of calls to trace, 0 to 1, when the caller made no sampling decision.
	Ratio float64
	// NodeID and Version identify the node.
	NodeID, Version string
}

// Provider creates a node's spans and exports them.
type Provider struct {
	trace.TracerProvider
	sdk *sdktrace.TracerProvider
}

// New returns a Provider. It does not wait for a connection to the collector.
func New(opts Options, log *slog.Logger, m *Metrics) (*Provider, error) {
	exporter, err := otlptracegrpc.New(context.Background(),
		otlptracegrpc.WithEndpointURL(opts.Endpoint), otlptracegrpc.WithTimeout(sendWithin))
	if err != nil {
		return nil, fmt.Errorf("send traces to %s: %w", opts.Endpoint, err)
	}
	return newProvider(opts, exporter, log, m), nil
}

func newProvider(opts Options, exporter sdktrace.SpanExporter, log *slog.Logger, m *Metrics) *Provider {
	limits := sdktrace.NewSpanLimits()
	limits.AttributeValueLengthLimit = maxText
	sdk := sdktrace.NewTracerProvider(
		sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(opts.Ratio))),
		sdktrace.WithResource(resource.NewSchemaless(
			attribute.String("service.name", "admitd"),
			attribute.String("service.instance.id", opts.NodeID),
			attribute.String("service.version", opts.Version),
		)),
		sdktrace.WithRawSpanLimits(limits),
		sdktrace.WithSpanProcessor(newQueue(exporter, log, m)),
	)
	return &Provider{TracerProvider: sdk, sdk: sdk}
}

// Close exports the queued spans and closes the connection. It gives up after flushWithin or when
// ctx ends, and the remaining spans are lost.
func (p *Provider) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, flushWithin)
	defer cancel()
	if err := p.sdk.Shutdown(ctx); err != nil {
		return fmt.Errorf("send the last traces: %w", err)
	}
	return nil
}
