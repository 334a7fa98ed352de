package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// mixedCluster has members of several versions. Upgrade raises it to the leader's level.
type mixedCluster struct {
	admitv1.UnimplementedClusterServiceServer
	members       []uint32
	level, leader uint32
}

func (c *mixedCluster) ListMembers(context.Context, *admitv1.ListMembersRequest) (*admitv1.ListMembersResponse, error) {
	resp := &admitv1.ListMembersResponse{}
	for i, level := range c.members {
		resp.Members = append(resp.Members, &admitv1.Member{NodeId: fmt.Sprint("n", i), MaxFeatureLevel: level})
	}
	return resp, nil
}

func (c *mixedCluster) Upgrade(context.Context, *admitv1.UpgradeRequest) (*admitv1.UpgradeResponse, error) {
	return &admitv1.UpgradeResponse{PreviousFeatureLevel: c.level, FeatureLevel: c.leader}, nil
}

func TestUpgradeFailsIfAnOldLeaderCanRaiseNothing(t *testing.T) {
	own := uint32(admission.LatestLevel())
	for name, tc := range map[string]struct {
		members       []uint32
		level, leader uint32
		code          int
		output        string
	}{
		"an old leader":    {[]uint32{own, own - 1}, own - 1, own - 1, cli.ExitFailure, "admitd on n1 first"},
		"only old nodes":   {[]uint32{own - 1}, own - 1, own - 1, cli.ExitFailure, "admitd on n0 first"},
		"a newer follower": {[]uint32{own, own + 1}, own, own, cli.ExitFailure, "admitd on n0 first"},
		"only newer nodes": {[]uint32{own + 1}, own, own + 1, 0, "upgraded from"},
		// This is the step that lets a follower with old data serve.
		"an old leader below its own level": {[]uint32{own, own - 1}, own - 2, own - 1, 0, fmt.Sprintf("upgraded from feature level %d to %d", own-2, own-1)},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			server, cluster := grpc.NewServer(), &mixedCluster{members: tc.members, level: tc.level, leader: tc.leader}
			admitv1.RegisterClusterServiceServer(server, cluster)
			go func() { _ = server.Serve(l) }()
			defer server.Stop()

			var out bytes.Buffer
			code := run([]string{"--addr", l.Addr().String(), "cluster", "upgrade"}, strings.NewReader(""), &out, &out)
			if code != tc.code || !strings.Contains(out.String(), tc.output) {
				t.Errorf("exit code %d with %q, want %d with %q", code, &out, tc.code, tc.output)
			}
		})
	}
}
