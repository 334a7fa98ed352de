package due

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// lossyNode applies every call, and loses the response to the second.
type lossyNode struct {
	admitv1.UnimplementedDueWorkServiceServer

	mu             sync.Mutex
	ids            map[string]bool
	calls, applied int
}

func (n *lossyNode) Schedule(_ context.Context, req *admitv1.ScheduleRequest) (*admitv1.ScheduleResponse, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	id := req.GetRequestId()
	if id == "" || !n.ids[id] {
		n.applied += len(req.GetEntries())
	}
	n.ids[id] = true
	if n.calls++; n.calls == 2 {
		return nil, status.Error(codes.DataLoss, "response lost")
	}
	resp := &admitv1.ScheduleResponse{}
	for range req.GetEntries() {
		resp.Results = append(resp.Results, &admitv1.ScheduleResult{Status: admitv1.ScheduleResult_STATUS_SCHEDULED})
	}
	return resp, nil
}

func useTempCache(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
}

func TestResendAfterALostResponse(t *testing.T) {
	useTempCache(t)
	file := "key\n"
	for i := range 2500 {
		file += fmt.Sprintln(i)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	node, server := &lossyNode{ids: map[string]bool{}}, grpc.NewServer()
	admitv1.RegisterDueWorkServiceServer(server, node)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)

	for _, fails := range []bool{true, false} {
		var out bytes.Buffer
		a := app{&cli.App{Stdin: strings.NewReader(file), Stdout: &out, Stderr: &out, Timeout: time.Minute, Output: cli.OutputText}}
		a.Addr = l.Addr().String()
		err := a.scheduleFile(t.Context(), "jobs", &scheduleFlags{file: "-", spec: admitv1.EntrySpec{Tenant: "t"}})
		if (err != nil) != fails {
			t.Fatalf("error %v, output %s", err, &out)
		}
	}
	server.GracefulStop()
	if node.applied != 2500 {
		t.Errorf("%d entries applied, want 2500", node.applied)
	}
}

// The digests are those that released versions write to their journals.
func TestDigestsOfRerun(t *testing.T) {
	for text, encoded := range map[string]string{
		`{"key":"k"}`:               "\x0a\x01t\x12\x01k",
		`{"key":"k","rerun":false}`: "\x0a\x01t\x12\x01k",
		`{"key":"k","rerun":true}`:  "\x0a\x01t\x12\x01k\x60\x01",
	} {
		want := sha256.Sum256([]byte(encoded))
		for batch := range parseFile(text).batches(1) {
			if got, err := digestOf(batch[0].spec); err != nil || got != digest(want[:]) {
				t.Errorf("%s: got %x, %v; want %x", text, got, err, want[:len(got)])
			}
		}
	}
}

func TestAJournalBelongsToOneCluster(t *testing.T) {
	useTempCache(t)
	for i, run := range []struct {
		cluster, flag string
		want          bool
	}{
		{"", "", true}, {"a", "", true}, {"a", "", true}, {"restored", "", false}, {"restored", "", false},
		{"restored", "resume", true}, {"restored", "", true}, {"new", "restart", true},
	} {
		j := openJournal(run.flag == "restart", "name")
		if got, err := j.bind(run.cluster, run.flag == "resume"), j.close(false); got != run.want || err != nil {
			t.Errorf("run %d: continued %t, %v", i, got, err)
		}
	}
}

func TestJournalExpiresAndSurvivesATornRecord(t *testing.T) {
	useTempCache(t)
	for age, want := range map[time.Duration]bool{journalLife - time.Hour: true, journalLife + time.Hour: false} {
		j := openJournal(true, "name")
		if err := j.close(false); err != nil {
			t.Fatal(err)
		}
		data := binary.BigEndian.AppendUint64(nil, uint64(time.Now().Add(-age).UnixNano()))
		if err := os.WriteFile(j.file.Name(), append(data, "torn"...), 0o600); err != nil {
			t.Fatal(err)
		}
		for run := range 2 {
			j = openJournal(false, "name")
			if run == 0 {
				j.record([]digest{{1}}, []*admitv1.ScheduleResult{{Status: admitv1.ScheduleResult_STATUS_SCHEDULED}})
			} else if _, ok := j.take(digest{1}); !ok {
				t.Errorf("age %s: the record is lost", age)
			}
			if resumed := time.Since(j.started) > time.Hour; resumed != want {
				t.Errorf("age %s: resumed = %t", age, resumed)
			}
			if err := j.close(false); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// refusingNode refuses the entries of its first call, and accepts all others.
type refusingNode struct {
	admitv1.UnimplementedDueWorkServiceServer
	refusal         *admitv1.ScheduleResult
	calls, accepted atomic.Int64
}

func (n *refusingNode) Schedule(_ context.Context, req *admitv1.ScheduleRequest) (*admitv1.ScheduleResponse, error) {
	r := n.refusal
	if n.calls.Add(1) > 1 {
		r = &admitv1.ScheduleResult{Status: admitv1.ScheduleResult_STATUS_SCHEDULED}
		n.accepted.Add(int64(len(req.GetEntries())))
	}
	return &admitv1.ScheduleResponse{Results: slices.Repeat([]*admitv1.ScheduleResult{r}, len(req.GetEntries()))}, nil
}

func TestNoOrderedLineIsSentAfterAShedOne(t *testing.T) {
	checkNoOrderedLineFollows(t, &admitv1.ScheduleResult{Status: admitv1.ScheduleResult_STATUS_SHED, Reason: admitv1.Reason_REASON_QUEUE_FULL})
}

func TestNoOrderedLineIsSentAfterARejectedOne(t *testing.T) {
	checkNoOrderedLineFollows(t, &admitv1.ScheduleResult{Status: admitv1.ScheduleResult_STATUS_ERROR, Error: &admitv1.ItemError{}, StopsOrder: true})
}

func checkNoOrderedLineFollows(t *testing.T, refusal *admitv1.ScheduleResult) {
	useTempCache(t)
	file := "key,lock_key\n"
	for i := range 1500 {
		file += fmt.Sprintf("%d,l\n", i)
	}
	file += "last,other\n"
	for requestID, accepted := range map[string][]int64{"": {1, 1501}, "given": {0, 1501}} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		node, server := &refusingNode{refusal: refusal}, grpc.NewServer()
		admitv1.RegisterDueWorkServiceServer(server, node)
		go func() { _ = server.Serve(l) }()
		t.Cleanup(server.Stop)
		for run, want := range accepted {
			a := app{&cli.App{Stdin: strings.NewReader(file), Stdout: io.Discard, Stderr: io.Discard, Timeout: time.Minute, Output: cli.OutputText}}
			a.Addr = l.Addr().String()
			err := a.scheduleFile(t.Context(), "jobs", &scheduleFlags{file: "-", requestID: requestID, spec: admitv1.EntrySpec{Tenant: "t", Ordered: true}})
			if got := node.accepted.Load(); got != want || (err != nil) != (run == 0) {
				t.Errorf("request ID %q, run %d: %d entries accepted, want %d; error %v", requestID, run, got, want, err)
			}
		}
	}
}
