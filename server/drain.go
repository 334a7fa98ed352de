package server

import (
	"context"
	"errors"

	grpcmiddleware "github.com/grpc-ecosystem/go-grpc-middleware/v2"
	"google.golang.org/grpc"

	"github.com/admitd/admit/internal/rpc/sessionrpc"
	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/limiter"
)

// drain ends the calls that wait and the streams that are held open when the
// server is to stop: a call waits up to a minute and a watch for ever, far longer
// than a stop may take.
type drain struct {
	ctx   context.Context
	begin context.CancelFunc
}

func newDrain() *drain {
	ctx, cancel := context.WithCancel(context.Background())
	return &drain{ctx: ctx, begin: cancel}
}

// wait derives the context of a call that may wait, if it does, so that it ends
// with the drain. The caller calls end.
func (d *drain) wait(ctx context.Context, waits bool) (waiting context.Context, end func()) {
	if !waits {
		return ctx, func() {}
	}
	limiter.Leave(ctx)
	waiting, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(d.ctx, cancel)
	return waiting, func() { stop(); cancel() }
}

// explain returns ErrShuttingDown if the drain cancelled a call, and not the caller's own context.
func (d *drain) explain(ctx context.Context, err error) error {
	if errors.Is(err, context.Canceled) && ctx.Err() == nil && d.ctx.Err() != nil {
		return raftstore.ErrShuttingDown
	}
	return err
}

// stream runs a handler, and ends it with the drain. Streams that carry calls end by
// themselves when these have.
func (d *drain) stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if sessionrpc.IsMethod(info.FullMethod) || info.FullMethod == forwardv1.ForwardService_Forward_FullMethodName {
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
