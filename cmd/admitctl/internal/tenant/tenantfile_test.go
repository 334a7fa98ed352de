package tenant

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/cmd/admitctl/internal/bulk"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestRowSpellings(t *testing.T) {
	const buckets = "--bucket a:capacity=1000,period=1m --bucket b:blocked"
	for text, want := range map[string]string{
		"Plans\r\nTenant ID;Max active;Lane\r\nt;3;pro\r\n":                                                                   "--max-active 3 --lane pro",
		"id,preferred_active,lane_max_active\nt,0,\"x=1, y=2\"":                                                               "--preferred-active 0 --lane-max-active x=1 --lane-max-active y=2",
		"id,bucket\nt,\"a: capacity = 1e3, period=1m; b:blocked\"":                                                            buckets,
		`{"tenant":"t","buckets":"a:capacity=1000,period=1m b:blocked"}`:                                                      buckets,
		`{"id":"t","buckets":{"a":{"capacity":"1000","period":"60s"},"b":{"blocked":true}}}`:                                  buckets,
		`{"id":"t","buckets":{"a":{"capacity":1000,"period":"1m","blocked":false,"refill":null},` + `"b":{"blocked":"yes"}}}`: buckets,
		`{"tenant":"t","laneMaxActive":{"x":"1_000"}}`:                                                                        "--lane-max-active x=1000",
		"id,buckets\nt,a":                        "f:2: buckets: expected each bucket once",
		"id,buckets\nt,a:blocked a:refill=1":     "f:2: buckets: expected each bucket once",
		"id,buckets\nt,a:refill=x":               `f:2: buckets: a: expected a number as refill, got "x"`,
		`{"id":"t","buckets":{"a":{"size":1}}}`:  "f:1: buckets: a: size: expected capacity=N",
		`{"id":"t","buckets":{"a":{},"a":{}}}`:   "f:1: buckets: a: appears twice",
		`{"id":"t","buckets":[]}`:                "f:1: buckets: expected a JSON object, got []",
		`{"id":"t","lane_max_active":{"x":1.5}}`: `f:1: lane_max_active: x: expected a whole number, got "1.5"`,
		"id,weight\n,1":                          "f:2: id: is required",
		"id\nt\n\nt":                             `f:4: id: "t" is also on line 2`,
		"id\n" + strings.Repeat("t", 255):        "f:2: id: \"" + strings.Repeat("t", 64) + `" has 255 bytes`,
		"id,weight\nt,1\nTotal,1":                `f:3: id: "Total" looks like a row of totals`,
		`{"id":"Total","weight":2}`:              "--weight 2",
	} {
		f := newTenantFile("f", &admitv1.Tenant{}, bulk.Format{}, func() (map[string]bool, error) { return nil, nil })
		if err := f.Read(strings.NewReader(text)); err != nil {
			t.Fatal(err)
		}
		if len(f.Problems) > 0 {
			if len(f.Problems) > 1 || !strings.HasPrefix(f.Problems[0], want) {
				t.Errorf("%q: got %q, want %q", text, f.Problems, want)
			}
			continue
		}
		var got []string
		for batch := range f.Batches(1) {
			got = append(got, rowText(batch[0].Value))
		}
		if len(got) != 1 || got[0] != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// failingNode has no policy to check rows against, and fails the call with the number failAt.
type failingNode struct {
	admitv1.UnimplementedPolicyServiceServer
	admitv1.UnimplementedStatusServiceServer
	failAt int
	err    error

	mu    sync.Mutex
	calls []*admitv1.PutTenantsRequest
}

func (*failingNode) QueueHealth(context.Context, *admitv1.QueueHealthRequest) (*admitv1.QueueHealthResponse, error) {
	return &admitv1.QueueHealthResponse{}, nil
}

func (*failingNode) GetPolicy(context.Context, *admitv1.GetPolicyRequest) (*admitv1.GetPolicyResponse, error) {
	return &admitv1.GetPolicyResponse{}, nil
}

func (n *failingNode) PutTenants(_ context.Context, req *admitv1.PutTenantsRequest) (*admitv1.PutTenantsResponse, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.calls = append(n.calls, req); len(n.calls) == n.failAt {
		return nil, n.err
	}
	return &admitv1.PutTenantsResponse{Changed: int64(len(req.GetRows()))}, nil
}

// set sends 2,500 tenants, named by their lines, and returns the output and the error.
func (n *failingNode) set(t *testing.T, defaults *admitv1.Tenant) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	admitv1.RegisterPolicyServiceServer(server, n)
	admitv1.RegisterStatusServiceServer(server, n)
	go func() { _ = server.Serve(l) }()
	defer server.GracefulStop()
	in, out := bytes.NewBufferString("id\n"), new(bytes.Buffer)
	for i := range 2500 {
		fmt.Fprintln(in, i+2)
	}
	a := app{&cli.App{Stdin: in, Stdout: out, Stderr: out, Timeout: time.Minute, Output: cli.OutputText}}
	a.Addr = l.Addr().String()
	err = a.setFile(t.Context(), "p", "-", newTenantFile("f", defaults, bulk.Format{}, func() (map[string]bool, error) { return nil, nil }))
	return fmt.Sprint(out, err)
}

func TestBatchesFitTheSizeLimit(t *testing.T) {
	node := &failingNode{}
	if got := node.set(t, &admitv1.Tenant{Lane: strings.Repeat("l", 600)}); !strings.Contains(got, "2500 changed, 0 unchanged") {
		t.Fatal(got)
	}
	line := 2
	for _, call := range node.calls {
		if size := proto.Size(call); size > 256<<10 {
			t.Errorf("a call has %d bytes", size)
		}
		for _, row := range call.GetRows() {
			if id := row.GetTenant().GetId(); id != fmt.Sprint(line) {
				t.Fatalf("got tenant %s, want %d", id, line)
			}
			line++
		}
	}
}

func TestAStopSaysWhatWasApplied(t *testing.T) {
	refused, err := status.New(codes.InvalidArgument, "invalid").WithDetails(&errdetails.BadRequest{
		FieldViolations: []*errdetails.BadRequest_FieldViolation{{Field: "rows[3].tenant.id", Description: "expected another"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	const before = "1000 of 2500 tenants were set before the error, up to line 1001 of f\n"
	for _, tc := range []struct {
		failAt int
		err    error
		want   string
	}{
		{1, refused.Err(), "no tenant was set\n"},
		{2, refused.Err(), before + "fix the cause"},
		{2, refused.Err(), `f:1005: id: expected another, got "1005"`},
		{2, status.Error(codes.Internal, "lost"), before + "the tenants on lines 1002 to 2001 may have been set too\n"},
	} {
		if got := (&failingNode{failAt: tc.failAt, err: tc.err}).set(t, &admitv1.Tenant{}); !strings.Contains(got, tc.want) {
			t.Errorf("got %q, want %q", got, tc.want)
		}
	}
}
