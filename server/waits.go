package server

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/internal/rpc/longwait"
	"github.com/admitd/admit/internal/saturation"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
	"github.com/admitd/admit/server/internal/limiter"
)

// waitShare limits the calls that wait to 1/waitShare of Go's memory limit.
const waitShare = 8

// What an open call holds, with its goroutines' stacks and its buffers.
const (
	unaryBytes  = 28_000
	streamBytes = 35_000
	// requestBytes is for a waiting Acquire in a session or a batch.
	requestBytes = 6_000
	// A request is held as it arrived, as an operation and encoded.
	requestCopies = 3
	// largeRequestBytes is the size above which a request counts even if it does not wait.
	largeRequestBytes = 128 << 10
	largestWait       = unaryBytes + convert.MaxItems*requestBytes + requestCopies*maxReceiveBytes
)

// streamsTenant stands for the streams of a credential, so that its polls cannot keep it from opening a session. It is
// not a valid tenant ID.
const streamsTenant = "\x00"

var errTooManyWaits = statusError(&raftstore.OverloadedError{Queue: "waits", RetryAfter: retryLater}, true)

// waitLimit charges the calls that stay open to their credential; see limiter.Waits.
type waitLimit struct {
	*limiter.Waits
	limits *saturation.Monitor
}

func (w waitLimit) enter(ctx context.Context, tenant string, bytes int) (limiter.Wait, error) {
	wait, ok := w.Enter(identityOf(ctx).Name, tenant, int64(bytes))
	if !ok {
		w.limits.Reached(saturation.Waits)
		return wait, errTooManyWaits
	}
	return wait, nil
}

// enterRequest counts a request if it may wait, or is a large one that adds work. base is what its call holds besides the
// request. Renewals and releases never count.
func (w waitLimit) enterRequest(ctx context.Context, req any, base int) (limiter.Wait, error) {
	addsWork := canWait(req)
	switch r := req.(type) {
	case *admitv1.BatchAcquireRequest:
		base += len(r.GetRequests()) * requestBytes
	case *admitv1.ScheduleRequest, *admitv1.PublishRequest:
		addsWork = true
	}
	if !addsWork {
		return limiter.Wait{}, nil
	}
	size := sizeOf(req.(proto.Message))
	if size <= largeRequestBytes && !longwait.MayWait(req) {
		return limiter.Wait{}, nil
	}
	return w.enter(ctx, requestTenant(req), base+requestCopies*size)
}

// requestTenant returns the tenant against which a request counts: the first item's for a batch, and "" if it names none.
func requestTenant(req any) string {
	switch r := req.(type) {
	case interface{ GetTenant() string }:
		return r.GetTenant()
	case *admitv1.BatchAcquireRequest:
		return firstTenant(r.GetRequests())
	case *admitv1.ScheduleRequest:
		return firstTenant(r.GetEntries())
	case *admitv1.PublishRequest:
		return firstTenant(r.GetEvents())
	}
	return ""
}

func firstTenant[T interface{ GetTenant() string }](items []T) string {
	if len(items) == 0 {
		return ""
	}
	return items[0].GetTenant()
}

func sizeOf(m proto.Message) int {
	if fast, ok := m.(interface{ SizeVT() int }); ok {
		return fast.SizeVT()
	}
	return proto.Size(m)
}

// unary is the interceptor for unary calls. A forwarded call counts on both nodes.
func (w waitLimit) unary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	wait, err := w.enterRequest(ctx, req, unaryBytes)
	if err != nil {
		return nil, err
	}
	defer w.Leave(wait)
	return handler(ctx, req)
}

// stream is the interceptor for streams. It counts those that a tenant may open, but not those of nodes, probes and operators.
func (w waitLimit) stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	switch info.FullMethod {
	case admitv1.SessionService_Session_FullMethodName, admitv1.EventService_WatchEvents_FullMethodName,
		admitv1.StatusService_WatchShedding_FullMethodName, admitv1.StatusService_GetShedding_FullMethodName:
	default:
		return handler(srv, stream)
	}
	wait, err := w.enter(stream.Context(), streamsTenant, streamBytes)
	if err != nil {
		return err
	}
	defer w.Leave(wait)
	return handler(srv, stream)
}
