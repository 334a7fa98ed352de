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

func TestAnOlderFollowersListIsReplacedOrMarked(t *testing.T) {
	list := func(self, leaderAddr string, ids ...string) *admitv1.ListMembersResponse {
		resp := &admitv1.ListMembersResponse{NodeId: self, LeaderId: "a"}
		for _, id := range ids {
			resp.Members = append(resp.Members, &admitv1.Member{NodeId: id, Voter: true, Reachable: true})
		}
		resp.Members[0].Leader, resp.Members[0].GrpcAddr = true, leaderAddr
		return resp
	}
	leader := serveMembers(t, list("a", "", "a", "b", "c"))
	removed := serveMembers(t, list("d", leader, "a", "b", "c", "d"))
	expectCommand(t, removed, "cluster check-restart --complete a b c", cli.ExitOK, "keeps its quorum")
	expectCommand(t, removed, "cluster status", cli.ExitOK, "may be stale: it comes from d")
	withoutLeader := serveMembers(t, list("b", serveMembers(t, nil), "a", "b", "c"))
	expectCommand(t, withoutLeader, "cluster check-restart a", cli.ExitOK, "may be stale: it comes from b")
}
