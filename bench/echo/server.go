package echo

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime/debug"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/internal/rpc/codec"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Serve runs the echo: args are the address and the two answers.
func Serve(args []string) error {
	s := &server{acquire: &admitv1.AcquireResponse{}, release: &admitv1.ReleaseResponse{}}
	for i, m := range []proto.Message{s.acquire, s.release} {
		bytes, err := base64.StdEncoding.DecodeString(args[i+1])
		if err != nil {
			return fmt.Errorf("read an answer: %w", err)
		}
		if err := proto.Unmarshal(bytes, m); err != nil {
			return fmt.Errorf("read an answer: %w", err)
		}
	}
	l, err := net.Listen("tcp", args[0])
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	// An upper bound needs admitd's own tuning (server.transportLimits). The echo's heap is far
	// smaller than a node's, so it may grow further between collections.
	debug.SetGCPercent(800)
	g := grpc.NewServer(
		grpc.ForceServerCodecV2(codec.ForServer()),
		grpc.StaticStreamWindowSize(1<<20),
		grpc.StaticConnWindowSize(4<<20),
		grpc.NumStreamWorkers(256),
	)
	admitv1.RegisterAdmissionServiceServer(g, s)
	admitv1.RegisterSessionServiceServer(g, &sessions{server: s})
	return g.Serve(l)
}

type server struct {
	admitv1.UnimplementedAdmissionServiceServer
	acquire *admitv1.AcquireResponse
	release *admitv1.ReleaseResponse
}

func (s *server) Acquire(context.Context, *admitv1.AcquireRequest) (*admitv1.AcquireResponse, error) {
	return s.acquire, nil
}

func (s *server) Release(context.Context, *admitv1.ReleaseRequest) (*admitv1.ReleaseResponse, error) {
	return s.release, nil
}

func (s *server) BatchAcquire(_ context.Context, req *admitv1.BatchAcquireRequest) (*admitv1.BatchAcquireResponse, error) {
	resp := &admitv1.BatchAcquireResponse{}
	for range req.GetRequests() {
		resp.Results = append(resp.Results, &admitv1.BatchAcquireResult{
			Result: &admitv1.BatchAcquireResult_Response{Response: s.acquire},
		})
	}
	return resp, nil
}

func (s *server) BatchRelease(_ context.Context, req *admitv1.BatchReleaseRequest) (*admitv1.BatchReleaseResponse, error) {
	resp := &admitv1.BatchReleaseResponse{}
	for range req.GetRequests() {
		resp.Results = append(resp.Results, &admitv1.BatchReleaseResult{
			Result: &admitv1.BatchReleaseResult_Response{Response: s.release},
		})
	}
	return resp, nil
}

// sessions answers the calls of each message with one. A ping has no calls, and gets an empty response.
type sessions struct {
	admitv1.UnimplementedSessionServiceServer
	*server
}

func (s *sessions) Session(stream grpc.BidiStreamingServer[admitv1.SessionRequest, admitv1.SessionResponse]) error {
	for {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		resp := &admitv1.SessionResponse{}
		for _, c := range req.GetCalls() {
			resp.Answers = append(resp.Answers, s.answer(c))
		}
		if err := stream.Send(resp); err != nil {
			return err
		}
	}
}

func (s *sessions) answer(c *admitv1.SessionCall) *admitv1.SessionAnswer {
	a := &admitv1.SessionAnswer{Id: c.GetId()}
	if c.GetRelease() != nil {
		a.Outcome = &admitv1.SessionAnswer_Release{Release: s.release}
	} else {
		a.Outcome = &admitv1.SessionAnswer_Acquire{Acquire: s.acquire}
	}
	return a
}
