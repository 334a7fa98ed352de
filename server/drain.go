package server

import (
	"context"
	"errors"

	grpcmiddleware "github.com/grpc-ecosystem/go-grpc-middleware/v2"
	"google.golang.org/grpc"

	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/limiter"
)

// drain ends waiting calls and open streams when the server stops. A call can wait for a minute
// and a watch runs forever, which is much longer than a shutdown may take.
type drain struct {
	ctx   context.Context
	begin context.CancelFunc
}

func newDrain() *drain {
	ctx, cancel := context.WithCancel(context.Background())
	return &drain{ctx: ctx, begin: cancel}
}

// wait returns a context that is also cancelled when the drain begins, and stops counting the call
// in the limiter. If waits is false, it returns ctx unchanged. The caller must call end.
func (d *drain) wait(ctx context.Context, waits bool) (waiting context.Context, end func()) {
	if !waits {
		return ctx, func() {}
	}
	limiter.Leave(ctx)
	waiting, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(d.ctx, cancel)
	return waiting, func() { stop(); cancel() }
}

// explain replaces err with ErrShuttingDown if the call was cancelled by the drain and not by its caller.
func (d *drain) explain(ctx context.Context, err error) error {
	if errors.Is(err, context.Canceled) && ctx.Err() == nil && d.ctx.Err() != nil {
		return raftstore.ErrShuttingDown
	}
	return err
}

// stream is an interceptor that cancels a stream when the drain begins. Session and forwarding
// streams are exempt: they end by themselves once their calls have finished.
func (d *drain) stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if info.FullMethod == admitv1.SessionService_Session_FullMethodName || info.FullMethod == forwardv1.ForwardService_Forward_FullMethodName {
		return handler(srv, stream)
	}
	ctx, end := d.wait(stream.Context(), true)
	defer end()
	err := handler(srv, &grpcmiddleware.WrappedServerStream{ServerStream: stream, WrappedContext: ctx})
	if err != nil && stream.Context().Err() == nil && d.ctx.Err() != nil {
		return raftstore.ErrShuttingDown
	}
	return err
}
