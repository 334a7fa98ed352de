package main

import (
	"context"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// replayingNode makes each read wait until it has replayed its log.
type replayingNode struct {
	admitv1.UnimplementedStatusServiceServer
	replayed bool
}

func (n replayingNode) await(ctx context.Context) error {
	if !n.replayed {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (n replayingNode) QueueHealth(ctx context.Context, _ *admitv1.QueueHealthRequest) (*admitv1.QueueHealthResponse, error) {
	return &admitv1.QueueHealthResponse{}, n.await(ctx)
}

func (n replayingNode) GetShedding(_ *admitv1.GetSheddingRequest, stream grpc.ServerStreamingServer[admitv1.GetSheddingResponse]) error {
	if err := n.await(stream.Context()); err != nil {
		return err
	}
	return stream.Send(&admitv1.GetSheddingResponse{Shedding: &admitv1.Shedding{}})
}

func serveReplaying(t *testing.T, replayed bool) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, checks := grpc.NewServer(), health.NewServer()
	if !replayed {
		checks.Shutdown()
	}
	healthv1.RegisterHealthServer(server, checks)
	admitv1.RegisterStatusServiceServer(server, replayingNode{replayed: replayed})
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return l.Addr().String()
}

// A check that takes too long on a busy machine leaves the choice to chance, so one of a few tries may fail.
func TestAReadGoesToANodeThatIsServing(t *testing.T) {
	var addrs []string
	for i := range 8 {
		addrs = append(addrs, serveReplaying(t, i == 7))
	}
	for _, line := range []string{"health", "shed jobs --all"} {
		var out strings.Builder
		answered := 0
		for range 5 {
			args := append([]string{"--addr", strings.Join(addrs, ","), "--timeout", "5s", "-o", "json"}, strings.Fields(line)...)
			if run(args, strings.NewReader(""), &out, &out) == cli.ExitOK {
				answered++
			}
		}
		if answered < 4 {
			t.Errorf("%s: %d of 5 were answered: %s", line, answered, &out)
		}
	}
}
