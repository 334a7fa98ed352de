package server

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"

	grpcprom "github.com/grpc-ecosystem/go-grpc-middleware/providers/prometheus"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/auth"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/logging"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/recovery"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/selector"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"

	"github.com/admitd/admit/internal/rpc/repeat"
	"github.com/admitd/admit/server/internal/limiter"
	"github.com/admitd/admit/server/internal/tracing"
)

// middleware builds the interceptor chains, outermost first. Metrics and logging come
// early so that they record the status that the client receives.
type middleware struct {
	log    *slog.Logger
	calls  *grpcprom.ServerMetrics
	drain  *drain
	router *router
	traces *tracing.Tracer
	waits  waitLimit

	authorizer *authorizer
}

// unary is the chain for unary calls over gRPC and HTTP.
func (m *middleware) unary(gate checkpoint) grpc.UnaryServerInterceptor {
	return chain(
		m.calls.UnaryServerInterceptor(),
		logCalls(m.log, m.traces != nil),
		rejectUnknownCallers(gate),
		rejectMalformed,
		traceCalls(m.traces, m.traces.StartCall),
		toStatus,
		recovery.UnaryServerInterceptor(recovery.WithRecoveryHandler(panicError)),
		m.authorizer.unary(gate),
		rejectOverlong, // after the authorizer, so that the call is audited
		m.waits.unary,
		m.router.route,
	)
}

func (m *middleware) options(gate checkpoint, overload *limiter.Limiter) []grpc.ServerOption {
	return []grpc.ServerOption{grpc.UnaryInterceptor(overload.CountUnary(m.unary(gate))), grpc.ChainStreamInterceptor(
		overload.CountStream,
		m.calls.StreamServerInterceptor(),
		logging.StreamServerInterceptor(callLogger{m.log}, logOptions...),
		selector.StreamServerInterceptor(auth.StreamServerInterceptor(gate.authenticate), gate),
		rejectMalformedStream,
		toStatusStream,
		m.drain.stream,
		recovery.StreamServerInterceptor(recovery.WithRecoveryHandler(panicError)),
		m.authorizer.stream(gate),
		m.waits.stream,
		m.router.evictor.stream,
	)}
}

// own is the chain for the calls that the node makes to itself.
func (m *middleware) own() grpc.UnaryServerInterceptor {
	return chain(toStatus, recovery.UnaryServerInterceptor(recovery.WithRecoveryHandler(panicError)), m.router.route)
}

// forwardedChain is the chain for calls that a follower has already authenticated, authorized and counted.
func forwardedChain(log *slog.Logger, traces *tracing.Tracer, waits waitLimit) grpc.UnaryServerInterceptor {
	return chain(
		logCalls(log.With("forwarded", true), traces != nil),
		traceCalls(traces, traces.StartForwarded),
		rejectMalformed,
		toStatus,
		recovery.UnaryServerInterceptor(recovery.WithRecoveryHandler(panicError)),
		rejectOverlong,
		waits.unary,
	)
}

// chain joins interceptors, and leaves out the nil ones. gRPC's own chaining is a server option, which HTTP and
// forwarded calls cannot use.
//
// It nests them once for each method, at the first call, because doing so for every call costs an allocation for each
// interceptor. So later calls of a method must have an equivalent info and handler, as the generated code's do.
func chain(all ...grpc.UnaryServerInterceptor) grpc.UnaryServerInterceptor {
	var byMethod sync.Map
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		nested, ok := byMethod.Load(info.FullMethod)
		if !ok {
			nested, _ = byMethod.LoadOrStore(info.FullMethod, nest(all, info, handler))
		}
		return nested.(grpc.UnaryHandler)(ctx, req)
	}
}

func nest(all []grpc.UnaryServerInterceptor, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) grpc.UnaryHandler {
	for _, intercept := range slices.Backward(all) {
		if next := handler; intercept != nil {
			handler = func(ctx context.Context, req any) (any, error) { return intercept(ctx, req, info, next) }
		}
	}
	return handler
}

// rejectUnknownCallers returns nil if gate accepts every caller.
func rejectUnknownCallers(gate checkpoint) grpc.UnaryServerInterceptor {
	if gate.guard == nil {
		return nil
	}
	return selector.UnaryServerInterceptor(auth.UnaryServerInterceptor(requireIdentity), gate)
}

func rejectMalformed(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if err := checkDecoded(req); err != nil {
		return nil, statusError(err, true)
	}
	return handler(ctx, req)
}

func rejectOverlong(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if err := checkOverlong(req); err != nil {
		return nil, err
	}
	return handler(ctx, req)
}

func rejectMalformedStream(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	return handler(srv, &decodingStream{stream})
}

// traceCalls returns nil if tracing is off.
func traceCalls(
	traces *tracing.Tracer, start func(ctx context.Context, method string, req any) (context.Context, trace.Span),
) grpc.UnaryServerInterceptor {
	if traces == nil {
		return nil
	}
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		ctx, span := start(ctx, info.FullMethod, req)
		if fields := traceFields(ctx); fields != nil {
			logging.AddFields(ctx, fields)
		}
		resp, err := handler(ctx, req)
		traces.EndCall(span, resp, err)
		return resp, err
	}
}

func toStatus(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	resp, err := handler(ctx, req)
	if err != nil {
		return nil, statusError(err, repeat.Safe(req))
	}
	return resp, nil
}

func toStatusStream(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	return statusError(handler(srv, stream), true) // safe to retry: a stream only reads, or each of its calls has its own status
}

// panicError fails one call. The process can continue, because a handler that panics cannot have corrupted the
// state: only the Store changes it.
func panicError(p any) error {
	return statusError(fmt.Errorf("panic: %v\n%s", p, debug.Stack()), false)
}
