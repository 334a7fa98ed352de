package cli

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// staleReads are the commands to which AddStaleFlag adds --stale, because a node can serve them from its local
// state. "cluster backup" defines its own --stale.
var staleReads = []string{
	"budgets", "dead list", "explain", "health", "jobs finished", "jobs get", "jobs list", "permit list",
	"policy get", "policy history", "shed", "tenant get", "tenant list", "top", "usage",
}

// AddStaleFlag adds --stale to the read commands under cmd.
func (a *App) AddStaleFlag(cmd *cobra.Command) {
	if _, path, _ := strings.Cut(cmd.CommandPath(), " "); slices.Contains(staleReads, path) {
		cmd.Flags().BoolVar(&a.stale, "stale", false, "read the contacted node's state, which may be out of date; works without a leader")
	}
	for _, sub := range cmd.Commands() {
		a.AddStaleFlag(sub)
	}
}

// Dial connects to the nodes in --addr. With --stale, it adds interceptors that set `stale` in every
// request that has the field, because one command may call several RPCs.
func (a *App) Dial(opts ...client.Option) (*client.Client, error) {
	if a.stale {
		r := &staleReader{app: a}
		opts = append(opts, client.WithDialOptions(grpc.WithChainUnaryInterceptor(r.unary), grpc.WithChainStreamInterceptor(r.stream)))
	}
	return a.connection.Dial(opts...)
}

// staleReader sets `stale` in requests and reports the age of the first response.
type staleReader struct {
	app  *App
	once sync.Once
}

func (r *staleReader) unary(ctx context.Context, method string, req, resp any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := invoke(ctx, method, markStale(req), resp, cc, opts...)
	r.report(resp, err)
	return err
}

func (r *staleReader) stream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, cc, method, opts...)
	if err != nil {
		return nil, err
	}
	return staleStream{s, r}, nil
}

func (r *staleReader) report(resp any, err error) {
	switch status.Code(err) {
	case codes.OK:
		if aged, ok := resp.(interface{ GetAge() *durationpb.Duration }); ok {
			r.once.Do(func() { r.app.SayAge(aged.GetAge()) })
		}
	case codes.NotFound, codes.FailedPrecondition: // these errors depend on the node's state, but do not carry its age
		r.once.Do(func() {
			r.app.Say("stale read: the node's state may be out of date; after a restart without a quorum it shows only its last snapshot, and later changes are still on its disk")
		})
	case codes.Unavailable:
		if IsNoQuorum(err) {
			r.once.Do(func() {
				r.app.Say("stale read: the node has no snapshot, and cannot apply its log without a quorum; its data is still on its disk")
			})
		}
	}
}

// SayAge prints the age of a stale read.
func (a *App) SayAge(age *durationpb.Duration) {
	if age == nil {
		a.Say("stale read: the node has not heard from a leader since it started, and shows only its last snapshot")
		return
	}
	a.Say("stale read: last contact with a leader %s ago", Rough(age))
}

func markStale(req any) any {
	if m, ok := req.(proto.Message); ok {
		if field := m.ProtoReflect().Descriptor().Fields().ByName("stale"); field != nil {
			m.ProtoReflect().Set(field, protoreflect.ValueOfBool(true))
		}
	}
	return req
}

type staleStream struct {
	grpc.ClientStream
	reader *staleReader
}

func (s staleStream) SendMsg(req any) error { return s.ClientStream.SendMsg(markStale(req)) }

func (s staleStream) RecvMsg(resp any) error {
	err := s.ClientStream.RecvMsg(resp)
	s.reader.report(resp, err)
	return err
}

// StaleMembers reports whether a member list is a node's own copy, and not the leader's.
func StaleMembers(resp *admitv1.ListMembersResponse) bool {
	return len(resp.GetMembers()) > 0 && !resp.GetFromLeader() && resp.GetLeaderId() != resp.GetNodeId()
}
