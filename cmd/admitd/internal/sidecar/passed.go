package sidecar

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/admitd/admit/internal/rpc/repeat"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// pass returns a service that forwards the calls of desc to the cluster. Unary calls are retried if
// repeat.Safe allows it.
func (u *upstream) pass(desc *grpc.ServiceDesc) (*grpc.ServiceDesc, error) {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(desc.ServiceName))
	if err != nil {
		return nil, notPassed(desc.ServiceName, err)
	}
	methods := found.(protoreflect.ServiceDescriptor).Methods()
	out := &grpc.ServiceDesc{ServiceName: desc.ServiceName, Metadata: desc.Metadata}
	for i := range methods.Len() {
		m, err := newPassedMethod(u, methods.Get(i))
		switch {
		case err != nil:
			return nil, notPassed(desc.ServiceName, err)
		case methods.Get(i).IsStreamingClient():
			return nil, notPassed(desc.ServiceName, errors.New("client-streaming methods are not supported"))
		case methods.Get(i).IsStreamingServer():
			out.Streams = append(out.Streams, grpc.StreamDesc{StreamName: m.name, Handler: m.stream, ServerStreams: true})
		default:
			out.Methods = append(out.Methods, grpc.MethodDesc{MethodName: m.name, Handler: m.unary})
		}
	}
	return out, nil
}

// passedMethod is one method of a forwarded service.
type passedMethod struct {
	up         *upstream
	name, full string
	in, out    protoreflect.MessageType
}

func newPassedMethod(u *upstream, d protoreflect.MethodDescriptor) (m *passedMethod, err error) {
	m = &passedMethod{up: u, name: string(d.Name()), full: fmt.Sprintf("/%s/%s", d.Parent().FullName(), d.Name())}
	if m.in, err = protoregistry.GlobalTypes.FindMessageByName(d.Input().FullName()); err != nil {
		return nil, err
	}
	m.out, err = protoregistry.GlobalTypes.FindMessageByName(d.Output().FullName())
	return m, err
}

func (m *passedMethod) unary(srv any, ctx context.Context, decode func(any) error, around grpc.UnaryServerInterceptor) (any, error) {
	in := m.in.New().Interface()
	if err := decode(in); err != nil {
		return nil, err
	}
	return around(ctx, in, &grpc.UnaryServerInfo{Server: srv, FullMethod: m.full}, func(ctx context.Context, in any) (any, error) {
		if req, ok := in.(*admitv1.ScheduleRequest); ok && req.GetRequestId() == "" {
			return m.scheduleWithID(ctx, req)
		}
		return m.invoke(ctx, in)
	})
}

// scheduleWithID adds a request ID, so that the sidecar's retries do not run a job once more.
func (m *passedMethod) scheduleWithID(ctx context.Context, in *admitv1.ScheduleRequest) (any, error) {
	withID := proto.CloneOf(in)
	withID.RequestId = m.up.client.NewRetryID(0)
	out, err := m.invoke(ctx, withID)
	reportRequestID(ctx, withID.RequestId)
	return out, err
}

func (m *passedMethod) invoke(ctx context.Context, in any) (any, error) {
	out := m.out.New().Interface()
	call := func(ctx context.Context, _ time.Duration) error {
		proto.Reset(out) // clear what an earlier attempt left
		return m.up.client.Conn().Invoke(ctx, m.full, in, out)
	}
	if !repeat.Safe(in) {
		return out, call(ctx, 0)
	}
	return out, m.up.send(ctx, 0, true, call)
}

func (m *passedMethod) stream(_ any, worker grpc.ServerStream) error {
	in := m.in.New().Interface()
	if err := worker.RecvMsg(in); err != nil {
		return err
	}
	node, err := m.up.client.Conn().NewStream(worker.Context(), &grpc.StreamDesc{StreamName: m.name, ServerStreams: true}, m.full)
	if err != nil {
		return err
	}
	if err := errors.Join(node.SendMsg(in), node.CloseSend()); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	for {
		out := m.out.New().Interface()
		switch err := node.RecvMsg(out); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		if err := worker.SendMsg(out); err != nil {
			return err
		}
	}
}
