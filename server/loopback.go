package server

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// loopback lets the node call its own API without a connection or a credential. A follower
// forwards such calls like any other.
type loopback struct {
	api    *dispatcher
	around grpc.UnaryServerInterceptor
}

// Invoke implements grpc.ClientConnInterface.
func (l loopback) Invoke(ctx context.Context, method string, req, reply any, _ ...grpc.CallOption) error {
	m, ok := l.api.methods[method]
	if !ok {
		return statusError(errNoMethod, true)
	}
	decode := func(v any) error {
		proto.Merge(v.(proto.Message), req.(proto.Message))
		return nil
	}
	resp, err := m.Handler(m.service, ctx, decode, l.around)
	if err != nil {
		return err
	}
	if data, forwarded := resp.(encoded); forwarded {
		return proto.Unmarshal(data, reply.(proto.Message))
	}
	proto.Merge(reply.(proto.Message), resp.(proto.Message))
	return nil
}

// NewStream implements grpc.ClientConnInterface.
func (loopback) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errors.New("the node cannot open a stream to itself")
}
