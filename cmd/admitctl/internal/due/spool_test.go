package due

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/cmd/admitctl/internal/bulk"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// lowerLimits lets 2,500 entries stand for a file of the largest size.
func lowerLimits(t *testing.T) {
	limits := entrySchema.Limits
	t.Cleanup(func() { entrySchema.Limits = limits })
	entrySchema.Limits = bulk.Limits{JSONRows: 2500, JSONBytes: 200_000, CSVRows: 10, HeldBytes: 4000}
	useTempCache(t)
	t.Setenv("TMPDIR", t.TempDir())
}

// jsonLines is longer than what read looks ahead, and has an entry on every other line.
func jsonLines(n int) (text string, keys []string) {
	var b strings.Builder
	for i := range n {
		keys = append(keys, fmt.Sprintf("a-rather-long-key-%d", i))
		fmt.Fprintf(&b, "{\"key\": %q}\r\n\n", keys[i])
	}
	return "\ufeff" + b.String(), keys
}

// listingNode lists what it accepts, and refuses the call with the number failAt.
type listingNode struct {
	admitv1.UnimplementedDueWorkServiceServer
	failAt int

	mu        sync.Mutex
	ids, keys []string
}

func (n *listingNode) Schedule(_ context.Context, req *admitv1.ScheduleRequest) (*admitv1.ScheduleResponse, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ids = append(n.ids, req.GetRequestId()); len(n.ids) == n.failAt {
		return nil, status.Error(codes.DataLoss, "failed")
	}
	resp := &admitv1.ScheduleResponse{}
	for _, e := range req.GetEntries() {
		n.keys = append(n.keys, e.GetKey())
		resp.Results = append(resp.Results, &admitv1.ScheduleResult{Status: admitv1.ScheduleResult_STATUS_SCHEDULED})
	}
	return resp, nil
}

// serve returns a function that runs the command against the node.
func (n *listingNode) serve(t *testing.T) func(file, id string, stdin io.Reader) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	admitv1.RegisterDueWorkServiceServer(server, n)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return func(file, id string, stdin io.Reader) (string, error) {
		var out bytes.Buffer
		a := app{&cli.App{Stdin: stdin, Stdout: &out, Stderr: &out, Timeout: time.Minute, Output: cli.OutputText}}
		a.Addr = l.Addr().String()
		err := a.scheduleFile(t.Context(), "jobs", &scheduleFlags{file: file, requestID: id, spec: admitv1.EntrySpec{Tenant: "t"}})
		return out.String(), err
	}
}

func TestLargeFileIsSentAndResumed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "large.jsonl")
	lowerLimits(t)
	text, keys := jsonLines(2500)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{path, "-"} {
		node := &listingNode{}
		out, err := node.serve(t)(file, "id", strings.NewReader(text))
		if err != nil || !slices.Equal(node.keys, keys) || !slices.Equal(node.ids, []string{"id/0", "id/1000", "id/2000"}) {
			t.Errorf("%s: %d entries in %q: %v, %s", file, len(node.keys), node.ids, err, out)
		}

		node = &listingNode{failAt: 3}
		run := node.serve(t)
		if _, err := run(file, "", strings.NewReader(text)); err == nil {
			t.Errorf("%s: the first run did not fail", file)
		}
		out, err = run(file, "", strings.NewReader(text))
		if err != nil || !slices.Equal(node.keys, keys) || !strings.Contains(out, "2500 scheduled (2000 replayed)") {
			t.Errorf("%s: %d entries after resuming: %v, %s", file, len(node.keys), err, out)
		}
	}
	if left, err := os.ReadDir(os.TempDir()); err != nil || len(left) > 0 {
		t.Errorf("temporary files: %v, %v", left, err)
	}
}

// endless repeats a byte.
type endless byte

func (e endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(e)
	}
	return len(p), nil
}

func TestLargeFileIsCheckedWhole(t *testing.T) {
	lowerLimits(t)
	node := &listingNode{}
	run := node.serve(t)
	refused := func(want string, parts ...io.Reader) {
		t.Helper()
		out, err := run("-", "", io.MultiReader(parts...))
		if got := fmt.Sprint(out, err); err == nil || !strings.Contains(got, want) || len(node.ids) > 0 {
			t.Errorf("got %d calls and %q, want none and %q", len(node.ids), got, want)
		}
	}
	text, _ := jsonLines(2499)
	refused("stdin:4999: key: is required", strings.NewReader(text+"{}"))
	refused("stdin:5000: the file exceeds the limit of 2500 jobs", strings.NewReader(text+`{"key":"a"}`+"\n"+`{"key":"b"}`))
	refused("the file exceeds the limit of 200000 bytes", strings.NewReader(text), endless('\n'))
	refused("stdin:4999: the line exceeds the limit", strings.NewReader(text), endless(0))
	refused("stdin: expected at most 4000 bytes", endless('k'))
	refused("stdin:12: the file exceeds the limit of 10 jobs", strings.NewReader("key\n"+strings.Repeat("k\n", 11)))
	t.Setenv("TMPDIR", filepath.Join(os.TempDir(), "missing"))
	refused("set TMPDIR", strings.NewReader(text))
}
