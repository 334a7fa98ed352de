package main

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// listingNode implements only ListMembers.
type listingNode struct {
	admitv1.UnimplementedClusterServiceServer
	list *admitv1.ListMembersResponse
}

func (n listingNode) ListMembers(context.Context, *admitv1.ListMembersRequest) (*admitv1.ListMembersResponse, error) {
	return n.list, nil
}

// serveMembers returns the address of a node, or with nil of a server that lists no members, like a sidecar.
func serveMembers(t *testing.T, list *admitv1.ListMembersResponse) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	if list != nil {
		admitv1.RegisterClusterServiceServer(server, listingNode{list: list})
	}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return l.Addr().String()
}

func expectCommand(t *testing.T, addr, line string, wantCode int, want string) {
	t.Helper()
	var out bytes.Buffer
	code := run(append([]string{"--addr", addr, "--timeout", "1m"}, strings.Fields(line)...), strings.NewReader(""), &out, &out)
	if code != wantCode || !strings.Contains(out.String(), want) {
		t.Errorf("%s: exit code %d with %q, want %d with %q", line, code, &out, wantCode, want)
	}
}

func TestAListThatNoLeaderConfirmedIsMarked(t *testing.T) {
	follower := serveMembers(t, &admitv1.ListMembersResponse{NodeId: "b", LeaderId: "a", Members: []*admitv1.Member{
		{NodeId: "a", Voter: true, Reachable: true, Leader: true},
		{NodeId: "b", Voter: true, Reachable: true},
		{NodeId: "c", Voter: true, Reachable: true},
	}})
	expectCommand(t, follower, "cluster status", cli.ExitOK, "may be stale: it comes from b")
	expectCommand(t, follower, "cluster check-restart a", cli.ExitOK, "may be stale: it comes from b")
}

func TestOnlyASidecarGetsTheHintAboutAddr(t *testing.T) {
	sidecar, node := serveMembers(t, nil), serveMembers(t, &admitv1.ListMembersResponse{})
	for _, line := range []string{"health", "tenant update llm acme --weight 2", "cluster backup " + t.TempDir() + "/backup"} {
		expectCommand(t, sidecar, line, cli.ExitFailure, "set --addr to a node, not a sidecar")
	}
	expectCommand(t, node, "health", cli.ExitFailure, "unknown service admit.v1.StatusService")
}
