package node

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// A proxy that trusts the health checks must not reach a node that has no limits yet.
func TestNotReadyBeforeTheFirstPolicy(t *testing.T) {
	cfg, addrs := testConfig(t), freeAddrs(t, 2)
	cfg.GRPCAddr, cfg.HTTPAddr, cfg.PolicyFile = addrs[0], addrs[1], filepath.Join(t.TempDir(), "policy.yaml")
	if err := syscall.Mkfifo(cfg.PolicyFile, 0o600); err != nil {
		t.Fatal(err)
	}
	started := make(chan *Node)
	go func() {
		n, err := Start(t.Context(), cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Error(err)
		}
		started <- n
	}()
	conn, err := grpc.NewClient(cfg.GRPCAddr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	expect := func(ready bool) {
		t.Helper()
		for _, path := range []string{"/readyz", "/healthcheck"} {
			resp, err := http.Get("http://" + cfg.HTTPAddr + path)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if (resp.StatusCode == http.StatusOK) != ready {
				t.Errorf("%s: got %d, want ready: %t", path, resp.StatusCode, ready)
			}
		}
		got, err := grpc_health_v1.NewHealthClient(conn).Check(soon(t), &grpc_health_v1.HealthCheckRequest{})
		if err != nil || (got.GetStatus() == grpc_health_v1.HealthCheckResponse_SERVING) != ready {
			t.Errorf("gRPC health: got %v, %v, want ready: %t", got, err, ready)
		}
		admit := admitv1.NewAdmissionServiceClient(conn)
		_, acquire := admit.Acquire(soon(t), &admitv1.AcquireRequest{Pool: "site", Tenant: "acme"})
		_, poll := admit.NextDue(soon(t), &admitv1.NextDueRequest{Pool: "site"})
		_, read := admitv1.NewStatusServiceClient(conn).QueueHealth(soon(t), &admitv1.QueueHealthRequest{Pool: "site"})
		for call, err := range map[string]error{"Acquire": acquire, "NextDue": poll, "QueueHealth": read} {
			if ready && err != nil || !ready && status.Code(err) != codes.Unavailable {
				t.Errorf("%s: got %v, want ready: %t", call, err, ready)
			}
		}
	}

	// Opening the pipe returns once the node leads and reads its policy.
	pipe, err := os.OpenFile(cfg.PolicyFile, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	expect(false)
	if _, err := pipe.WriteString("pools: [{name: site}]"); err != nil {
		t.Error(err)
	}
	pipe.Close()
	if n := <-started; n != nil {
		defer n.Stop()
		expect(true)
	}
}
