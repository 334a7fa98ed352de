package sidecar

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// fakeEvents is a node whose watches expire after one response.
type fakeEvents struct {
	admitv1.UnimplementedEventServiceServer
}

func (fakeEvents) CommitOffset(_ context.Context, in *admitv1.CommitOffsetRequest) (*admitv1.CommitOffsetResponse, error) {
	return &admitv1.CommitOffsetResponse{Offset: in.GetOffset()}, nil
}

func (fakeEvents) WatchEvents(in *admitv1.WatchEventsRequest, stream grpc.ServerStreamingServer[admitv1.WatchEventsResponse]) error {
	if err := stream.Send(&admitv1.WatchEventsResponse{NextOffset: in.GetFromOffset()}); err != nil {
		return err
	}
	return refusal(codes.OutOfRange, "EVENTS_EXPIRED", nil)
}

func TestEventCallsPassThrough(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		events := admitv1.NewEventServiceClient(m.worker())
		if resp, err := events.CommitOffset(t.Context(), &admitv1.CommitOffsetRequest{Offset: 6}); resp.GetOffset() != 6 {
			t.Errorf("commit: got %v, %v", resp, err)
		}
		stream, err := events.WatchEvents(t.Context(), &admitv1.WatchEventsRequest{Start: &admitv1.WatchEventsRequest_FromOffset{FromOffset: 7}})
		if err != nil {
			t.Fatal(err)
		}
		if resp, err := stream.Recv(); resp.GetNextOffset() != 7 {
			t.Errorf("watch: got %v, %v", resp, err)
		}
		if _, err := stream.Recv(); status.Code(err) != codes.OutOfRange || errinfo.Reason(err) != "EVENTS_EXPIRED" {
			t.Errorf("the watch ended with %v", err)
		}
	})
}
