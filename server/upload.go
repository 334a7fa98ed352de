package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"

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

// readUnsized reads a request whose size is not known beforehand, up to one byte more than the largest allowed. Each
// time that it outgrows what it counts as, it counts as twice that before more is read. A small one never counts, or a
// client that compresses every call could make only a few at once. The caller must leave the wait, also after an error.
// readError wraps an error of r.
func (w waitLimit) readUnsized(ctx context.Context, r io.Reader, readError func(error) error) (data []byte, wait limiter.Wait, err error) {
	for size := largeRequestBytes; ; size = min(2*size, maxReceiveBytes) {
		w.Leave(wait)
		if wait, err = w.enterUpload(ctx, size); err != nil {
			return nil, wait, err
		}
		more, err := io.ReadAll(io.LimitReader(r, int64(size+1-len(data))))
		if err != nil {
			return nil, wait, readError(err)
		}
		data = append(data, more...)
		if len(data) <= size || size == maxReceiveBytes {
			return data, wait, nil
		}
	}
}

// enterUpload counts a request by its Content-Length. It first reads a body that has none into memory, to learn its size.
func (h *httpAPI) enterUpload(ctx context.Context, method string, r *http.Request) (limiter.Wait, error) {
	unsized := r.ContentLength < 0
	if !uploadMethods[method] || (!unsized && r.ContentLength <= largeRequestBytes) {
		return limiter.Wait{}, nil
	}
	if guard := h.gate.guard; guard != nil {
		if id, ok := guard.Identify(connection(ctx), bearer(ctx)); ok {
			ctx = context.WithValue(ctx, identityKey{}, id)
		}
	}
	waits := h.server.api.waits
	if unsized {
		body, wait, err := waits.readUnsized(ctx, r.Body, func(err error) error { return invalidRequest(fmt.Sprintf("read the body: %v", err)) })
		waits.Leave(wait)
		if err != nil {
			return limiter.Wait{}, err
		}
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	}
	return waits.enterUpload(ctx, int(min(r.ContentLength, maxReceiveBytes)))
}

// messageReader is the part of grpc-go's transport stream that RecvMsg uses. RecvMsg itself reveals a message's size
// only once it has all of it.
type messageReader interface {
	RecvCompress() string
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// countUploads returns a handler whose request counts while it is received and decoded.
// Authentication comes first, so that an unknown caller's request is never received.
func (d *dispatcher) countUploads(handler grpc.MethodHandler) grpc.MethodHandler {
	return func(srv any, ctx context.Context, decode func(any) error, around grpc.UnaryServerInterceptor) (any, error) {
		stream := grpc.ServerTransportStreamFromContext(ctx).(messageReader)
		if d.gate.guard == nil || ctx.Value(identityKey{}) != nil {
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
	if header[0] != 0 {
		return d.receiveCompressed(ctx, &messageBody{stream, size}, req)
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

func (d *dispatcher) receiveCompressed(ctx context.Context, body *messageBody, req any) error {
	name := body.stream.RecvCompress()
	compressor := encoding.GetCompressor(name)
	if compressor == nil {
		return receiveError(fmt.Errorf("the message is marked as compressed, but its grpc-encoding is %q", name))
	}
	plain, err := compressor.Decompress(body)
	if err != nil {
		return receiveError(err)
	}
	if closer, ok := plain.(io.Closer); ok {
		defer closer.Close() // returns it to the compressor's pool
	}
	data, wait, err := d.waits.readUnsized(ctx, plain, receiveError)
	defer d.waits.Leave(wait)
	if err != nil {
		return err
	}
	if len(data) > maxReceiveBytes {
		return errTooLargeDecompressed
	}
	return d.codec.Unmarshal(mem.BufferSlice{mem.SliceBuffer(data)}, req)
}

// messageBody reads the rest of a message in small parts, because gRPC lets a caller send as much as a read asks for.
type messageBody struct {
	stream messageReader
	left   int
}

func (m *messageBody) Read(p []byte) (int, error) {
	if m.left == 0 {
		return 0, io.EOF
	}
	data, err := m.stream.Read(min(len(p), m.left))
	if err != nil {
		return 0, err
	}
	defer data.Free()
	m.left -= data.Len()
	return data.CopyTo(p), nil
}
