package limiter

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	"github.com/admitd/admit/internal/saturation"
)

// A gRPC client queues the calls beyond MaxStreams itself, so the server can detect that limit
// only by counting each connection's streams.

// CountUnary counts the calls that pass through next as streams of their connection.
func (l *Limiter) CountUnary(next grpc.UnaryServerInterceptor) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		if from := l.openStream(ctx); from != nil {
			defer from.closeStream()
		}
		return next(ctx, req, info, handler)
	}
}

// CountStream is an interceptor that does the same for streaming calls.
//
// It leaves out health watches, so that they do not keep a connection busy. They never end, and Waits does not limit
// them, so leaked clients could fill the port with them. A watcher loses no work when it is closed, and reconnects.
func (l *Limiter) CountStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if info.FullMethod == grpc_health_v1.Health_Watch_FullMethodName {
		return handler(srv, stream)
	}
	if from := l.openStream(stream.Context()); from != nil {
		defer from.closeStream()
	}
	return handler(srv, stream)
}

func (l *Limiter) openStream(ctx context.Context) *origin {
	p, _ := peer.FromContext(ctx)
	from, ok := p.Addr.(*origin)
	if ok && from.streams.Add(1) >= MaxStreams {
		l.limits.Reached(saturation.Streams)
	}
	return from
}

func (o *origin) closeStream() {
	if o.streams.Add(-1) == 0 {
		saturation.MarkIdle(o.local, o)
	}
}

// Busy implements saturation.User.
func (o *origin) Busy() bool { return o.streams.Load() > 0 || o.open.Load() > 0 }
