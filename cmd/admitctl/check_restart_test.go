package main

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// balancedNodes is a load balancer that sends its first connections to a node that was just removed.
type balancedNodes struct {
	admitv1.UnimplementedClusterServiceServer
	toRemoved int

	mu          sync.Mutex
	connections map[string]bool
}

func (b *balancedNodes) ListMembers(ctx context.Context, _ *admitv1.ListMembersRequest) (*admitv1.ListMembersResponse, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	from, _ := peer.FromContext(ctx)
	if b.connections[from.Addr.String()] = true; len(b.connections) <= b.toRemoved {
		return &admitv1.ListMembersResponse{NodeId: "removed"}, nil
	}
	resp := &admitv1.ListMembersResponse{NodeId: "a", LeaderId: "a"}
	for _, id := range []string{"a", "b", "c"} {
		resp.Members = append(resp.Members, &admitv1.Member{NodeId: id, Voter: true, Reachable: true})
	}
	return resp, nil
}

func TestCheckRestartAsksAgainWithoutALeader(t *testing.T) {
	for _, c := range []struct {
		toRemoved int
		timeout   string
		code      int
		want      string
	}{
		{2, "1m", cli.ExitOK, "keeps its quorum"},
		{1000, "4s", cli.ExitUnreachable, "no leader, according to removed"},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := grpc.NewServer()
		admitv1.RegisterClusterServiceServer(server, &balancedNodes{toRemoved: c.toRemoved, connections: map[string]bool{}})
		go func() { _ = server.Serve(l) }()
		defer server.Stop()

		var out bytes.Buffer
		args := []string{"--addr", l.Addr().String(), "--timeout", c.timeout, "cluster", "check-restart", "a"}
		if code := run(args, strings.NewReader(""), &out, &out); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("exit code %d with %q, want %d with %q", code, &out, c.code, c.want)
		}
	}
}
