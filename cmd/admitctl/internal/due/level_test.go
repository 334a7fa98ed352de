package due

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// lenientNode accepts every Schedule, as a node that ignores unknown fields does.
type lenientNode struct {
	admitv1.UnimplementedClusterServiceServer
	admitv1.UnimplementedDueWorkServiceServer
	level     uint32
	members   codes.Code
	schedules atomic.Int32
}

func (n *lenientNode) ListMembers(context.Context, *admitv1.ListMembersRequest) (*admitv1.ListMembersResponse, error) {
	return &admitv1.ListMembersResponse{FeatureLevel: n.level}, status.Error(n.members, "refused")
}

func (n *lenientNode) Schedule(context.Context, *admitv1.ScheduleRequest) (*admitv1.ScheduleResponse, error) {
	n.schedules.Add(1)
	return &admitv1.ScheduleResponse{Results: []*admitv1.ScheduleResult{{}}}, nil
}

func TestScheduleChecksTheFeatureLevel(t *testing.T) {
	for name, tc := range map[string]struct {
		node *lenientNode
		spec *admitv1.EntrySpec
		id   string
		sent bool
	}{
		"dedupe, old node":     {&lenientNode{}, &admitv1.EntrySpec{Dedupe: true}, "", false},
		"rerun, level 1":       {&lenientNode{level: 1}, &admitv1.EntrySpec{Rerun: true}, "", false},
		"cost, old node":       {&lenientNode{}, &admitv1.EntrySpec{Cost: new(int64(2))}, "", false},
		"costs, old node":      {&lenientNode{}, &admitv1.EntrySpec{Costs: map[string]int64{"input": 1}}, "", false},
		"deadline, old node":   {&lenientNode{}, &admitv1.EntrySpec{Deadline: &admitv1.EntrySpec_DeadlineIn{}}, "", false},
		"request ID, old node": {&lenientNode{}, &admitv1.EntrySpec{}, "id", false},
		"lock, level 2":        {&lenientNode{level: 2}, &admitv1.EntrySpec{Dedupe: true, LockKey: "l"}, "", false},
		"keys, level 2":        {&lenientNode{level: 2}, &admitv1.EntrySpec{Keys: map[string]string{"user": "u"}}, "", false},
		"max_hold, level 2":    {&lenientNode{level: 2}, &admitv1.EntrySpec{MaxHold: durationpb.New(time.Second)}, "", false},
		"catch_up, level 2":    {&lenientNode{level: 2}, &admitv1.EntrySpec{CatchUp: admitv1.CatchUp_CATCH_UP_LATEST}, "", false},
		"no option, old node":  {&lenientNode{}, &admitv1.EntrySpec{}, "", true},
		"level 2":              {&lenientNode{level: 2}, &admitv1.EntrySpec{Dedupe: true}, "", true},
		"sidecar":              {&lenientNode{members: codes.Unimplemented}, &admitv1.EntrySpec{Dedupe: true}, "", true},
		"no permission":        {&lenientNode{members: codes.PermissionDenied}, &admitv1.EntrySpec{Dedupe: true}, "", true},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			server := grpc.NewServer()
			admitv1.RegisterClusterServiceServer(server, tc.node)
			admitv1.RegisterDueWorkServiceServer(server, tc.node)
			go func() { _ = server.Serve(l) }()
			defer server.Stop()
			c, err := client.Dial(l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()

			a := app{&cli.App{}}
			a.Timeout = time.Minute
			_, _, err = a.sendBatch(t.Context(), c, "jobs", requestID{given: tc.id}, []namedEntry{{spec: tc.spec}})
			if sent := tc.node.schedules.Load() > 0; sent != tc.sent || sent != (err == nil) {
				t.Fatalf("sent = %t, want %t; error: %v", sent, tc.sent, err)
			}
			if err != nil && !strings.Contains(err.Error(), "admitctl cluster upgrade") {
				t.Errorf("the error names no fix: %v", err)
			}
		})
	}
}
