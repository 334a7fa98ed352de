package sidecar

import (
	"context"
	"strings"
	"sync/atomic"

	grpcmiddleware "github.com/grpc-ecosystem/go-grpc-middleware/v2"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors"
	"go.opentelemetry.io/otel/propagation"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/admitd/admit/internal/rpc/longwait"
	"github.com/admitd/admit/internal/rpc/repeat"
	"github.com/admitd/admit/internal/saturation"
	"github.com/admitd/admit/internal/waitlimit"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// maxCalls limits the worker calls in flight. Renewals and releases are refused only at twice
	// this number.
	maxCalls = 8192
	// maxWaits is a separate limit for NextDue and Acquire calls that may wait.
	maxWaits = 32768
	// traceHeader is the W3C header that carries the caller's trace context.
	traceHeader = "traceparent"
)

// gate intercepts calls. It counts each one, refuses it on overload or shutdown, and translates
// errors for the worker. A session's immediate grants from leased tokens bypass it.
type gate struct {
	open    atomic.Int64
	most    int64
	waits   *waitlimit.Limiter
	metrics *metrics
	// onRefused is called with each unary request that the gate refuses.
	onRefused func(ctx context.Context, req any)
	// closing ends when the sidecar begins to stop, and cutting when calls in flight are aborted.
	closing, cutting context.Context
	close, cut       context.CancelFunc
}

func newGate(m *metrics, onRefused func(context.Context, any)) *gate {
	g := &gate{most: maxCalls, waits: waitlimit.New(maxWaits), metrics: m, onRefused: onRefused}
	g.closing, g.close = context.WithCancel(context.Background())
	g.cutting, g.cut = context.WithCancel(context.Background())
	return g
}

// unary counts and serves a call, whether it came alone or in a session.
func (g *gate) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	return interceptors.UnaryServerInterceptor(g.metrics)(ctx, req, info, func(ctx context.Context, req any) (any, error) {
		return g.serve(ctx, req, info, handler)
	})
}

func (g *gate) serve(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
	if err := checkOverlong(req); err != nil {
		return nil, err
	}
	leave, err := g.enterUnary(info.FullMethod, req)
	if err == nil {
		resp, err = handler(withTraceContext(ctx), req)
		leave()
	} else {
		g.onRefused(ctx, req)
	}
	if err != nil {
		resp, err = nil, workerError(ctx, err, repeat.Safe(req))
	}
	return resp, err
}

func (g *gate) stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	stream = checkedStream{stream}
	leave, err := g.enter(info.FullMethod)
	switch {
	case err != nil:
	case info.FullMethod == admitv1.SessionService_Session_FullMethodName:
		err = handler(srv, stream) // at shutdown, a session ends by itself once its calls have finished
		leave()
	default:
		ctx, end := g.hold(stream.Context())
		err = handler(srv, &grpcmiddleware.WrappedServerStream{ServerStream: stream, WrappedContext: ctx})
		end()
		leave()
	}
	if err != nil {
		err = workerError(stream.Context(), g.explain(stream.Context(), err), true) // a stream is safe to reopen
	}
	return err
}

// enterUnary is like enter, but counts an Acquire or NextDue that may wait against the limit on
// waiting calls, by pool, category and tenant.
func (g *gate) enterUnary(method string, req any) (leave func(), err error) {
	var key waitlimit.Key
	switch req := req.(type) {
	case *admitv1.AcquireRequest:
		key = waitlimit.Key{Pool: req.GetPool(), Category: req.GetCategory(), Tenant: req.GetTenant()}
	case *admitv1.NextDueRequest:
		key = waitlimit.Key{Pool: req.GetPool(), Tenant: req.GetTenant()}
	}
	if key.Pool == "" || !longwait.MayWait(req) || g.closing.Err() != nil {
		return g.enter(method)
	}
	ticket := g.waits.Enter(key)
	if ticket.Status() != waitlimit.Placed {
		ticket.Leave()
		g.metrics.refuse("calls", saturation.Waits)
		return nil, errManyCalls
	}
	return ticket.Leave, nil
}

// enter admits a call. Health checks and reflection are always admitted.
func (g *gate) enter(method string) (leave func(), err error) {
	if strings.HasPrefix(method, "/grpc.") {
		return func() {}, nil
	}
	most := g.most
	switch method {
	case admitv1.AdmissionService_Renew_FullMethodName, admitv1.AdmissionService_Release_FullMethodName,
		admitv1.AdmissionService_BatchRelease_FullMethodName:
		most *= 2
	default:
		if g.closing.Err() != nil {
			return nil, errStopping
		}
	}
	if g.open.Add(1) > most {
		g.open.Add(-1)
		g.metrics.refuse("calls", saturation.Calls)
		return nil, errManyCalls
	}
	return func() { g.open.Add(-1) }, nil
}

// hold returns the context for a long-running call, which ends with ctx or when the sidecar begins to stop.
func (g *gate) hold(ctx context.Context) (held context.Context, end func()) {
	held, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(g.closing, cancel)
	return held, func() { stop(); cancel() }
}

// outlive returns the context for a call that continues if its worker cancels or disconnects. It
// ends at the worker's deadline, or when the sidecar's shutdown times out.
func (g *gate) outlive(ctx context.Context) (asking context.Context, end func()) {
	var cancel context.CancelFunc
	if deadline, ok := ctx.Deadline(); ok {
		asking, cancel = context.WithDeadline(context.WithoutCancel(ctx), deadline)
	} else {
		asking, cancel = context.WithCancel(context.WithoutCancel(ctx))
	}
	stop := context.AfterFunc(g.cutting, cancel)
	return asking, func() { stop(); cancel() }
}

// explain returns errStopping if shutdown cancelled a waiting call, and otherwise err.
func (g *gate) explain(ctx context.Context, err error) error {
	if err != nil && g.closing.Err() != nil && ctx.Err() == nil && isCancelled(err) {
		return errStopping
	}
	return err
}

// withTraceContext adds the caller's trace context to ctx, so that calls to the cluster join that trace.
func withTraceContext(ctx context.Context) context.Context {
	if at := metadata.ValueFromIncomingContext(ctx, traceHeader); len(at) == 1 {
		return propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{traceHeader: at[0]})
	}
	return ctx
}
