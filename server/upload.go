package server

import (
	"context"
	"encoding/binary"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/limiter"
)

// uploadMethods add work, and their requests can be large.
var uploadMethods = map[string]bool{
	admitv1.AdmissionService_BatchAcquire_FullMethodName: true,
	admitv1.DueWorkService_Schedule_FullMethodName:       true,
	admitv1.EventService_Publish_FullMethodName:          true,
}

// enterUpload counts a large request by its announced size, so that a burst is refused before it is in memory. Its
// tenant is not known yet, so the caller's host stands for one.
func (w waitLimit) enterUpload(ctx context.Context, size int) (limiter.Wait, error) {
	if size <= largeRequestBytes {
		return limiter.Wait{}, nil
	}
	host, _, _ := net.SplitHostPort(peerAddress(ctx))
	return w.enter(ctx, streamsTenant+host, requestCopies*size)
}

// enterUpload counts a request by its Content-Length.
func (h *httpAPI) enterUpload(ctx context.Context, method string, size int64) (limiter.Wait, error) {
	if !uploadMethods[method] || size <= largeRequestBytes {
		return limiter.Wait{}, nil
	}
	if guard := h.gate.guard; guard != nil {
		if id, ok := guard.Identify(connection(ctx), bearer(ctx)); ok {
			ctx = context.WithValue(ctx, identityKey{}, id)
		}
	}
	return h.server.api.waits.enterUpload(ctx, int(min(size, maxReceiveBytes)))
}

// messageReader is the part of grpc-go's transport stream that RecvMsg uses. RecvMsg itself reveals a message's size
// only once it has all of it.
type messageReader interface {
	RecvCompress() string
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// countUploads returns a handler whose request counts while it is received and decoded, unless it is compressed.
// Authentication comes first, so that an unknown caller's request is never received.
func (d *dispatcher) countUploads(handler grpc.MethodHandler) grpc.MethodHandler {
	return func(srv any, ctx context.Context, decode func(any) error, around grpc.UnaryServerInterceptor) (any, error) {
		stream := grpc.ServerTransportStreamFromContext(ctx).(messageReader)
		known := d.gate.guard == nil || ctx.Value(identityKey{}) != nil
		if name := stream.RecvCompress(); known && (name == "" || name == encoding.Identity) {
			decode = func(req any) error { return d.receive(ctx, stream, req) }
		}
		return handler(srv, ctx, decode, around)
	}
}

func (d *dispatcher) receive(ctx context.Context, stream messageReader, req any) error {
	var header [5]byte // a flag for compression, and the size
	if err := stream.ReadMessageHeader(header[:]); err != nil {
		return receiveError(err)
	}
	size := int(binary.BigEndian.Uint32(header[1:]))
	if size > maxReceiveBytes {
		return tooLargeError(size)
	}
	wait, err := d.waits.enterUpload(ctx, size)
	if err != nil {
		return err
	}
	defer d.waits.Leave(wait)
	data, err := stream.Read(size)
	if err != nil {
		return receiveError(err)
	}
	defer data.Free()
	return d.codec.Unmarshal(data, req)
}
