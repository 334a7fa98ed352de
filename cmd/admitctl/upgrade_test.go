package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/scenario"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// mixedCluster has members of several versions. Upgrade raises it to the leader's level.
type mixedCluster struct {
	admitv1.UnimplementedClusterServiceServer
	members  []uint32
	leader   uint32
	upgrades atomic.Int32
}

func (c *mixedCluster) ListMembers(context.Context, *admitv1.ListMembersRequest) (*admitv1.ListMembersResponse, error) {
	resp := &admitv1.ListMembersResponse{}
	for i, level := range c.members {
		resp.Members = append(resp.Members, &admitv1.Member{NodeId: fmt.Sprint("n", i), MaxFeatureLevel: level})
	}
	return resp, nil
}

func (c *mixedCluster) Upgrade(context.Context, *admitv1.UpgradeRequest) (*admitv1.UpgradeResponse, error) {
	c.upgrades.Add(1)
	return &admitv1.UpgradeResponse{PreviousFeatureLevel: 1, FeatureLevel: c.leader}, nil
}

func TestUpgradeFailsBelowTheLatestLevel(t *testing.T) {
	own := uint32(scenario.FeatureLevel())
	for name, tc := range map[string]struct {
		members  []uint32
		leader   uint32
		code     int
		output   string
		upgrades int32
	}{
		"an old leader":             {[]uint32{own, own - 1}, own - 1, cli.ExitFailure, ": n1 supports only", 0},
		"only old nodes":            {[]uint32{own - 1}, own - 1, cli.ExitFailure, "n0 supports only", 0},
		"a newer follower":          {[]uint32{own, own + 1}, own, cli.ExitFailure, "n0 supports only", 0},
		"a leader of unknown level": {[]uint32{own, 0}, own - 1, cli.ExitFailure, "the leader runs an older version", 1},
		"only newer nodes":          {[]uint32{own + 1}, own + 1, 0, "upgraded from", 1},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			server, cluster := grpc.NewServer(), &mixedCluster{members: tc.members, leader: tc.leader}
			admitv1.RegisterClusterServiceServer(server, cluster)
			go func() { _ = server.Serve(l) }()
			defer server.Stop()

			var out bytes.Buffer
			code := run([]string{"--addr", l.Addr().String(), "cluster", "upgrade"}, strings.NewReader(""), &out, &out)
			if code != tc.code || !strings.Contains(out.String(), tc.output) {
				t.Errorf("exit code %d with %q, want %d with %q", code, &out, tc.code, tc.output)
			}
			if got := cluster.upgrades.Load(); got != tc.upgrades {
				t.Errorf("%d Upgrade calls, want %d", got, tc.upgrades)
			}
		})
	}
}
