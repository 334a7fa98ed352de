package node

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestASingleNodeWithoutItsDataRefusesWritesAndCanBeBackedUp(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t)
	n := startNode(t, cfg)
	conn, away := dial(t, n), t.TempDir()+"/away"
	acquire := func() codes.Code {
		_, err := admitv1.NewAdmissionServiceClient(conn).Acquire(soon(t), &admitv1.AcquireRequest{Pool: "email", Tenant: "acme"})
		return status.Code(err)
	}
	if err := os.Rename(cfg.Data, away); err != nil {
		t.Fatal(err)
	}
	awaitMetric(t, n, "admit_raft_leader 0")
	if code, body := get(t, n, "/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(body, "cannot commit") {
		t.Errorf("/readyz: %d %s", code, body)
	}
	if code := acquire(); code != codes.Unavailable {
		t.Errorf("a write: %v", code)
	}
	backup, err := admitv1.NewClusterServiceClient(conn).Backup(soon(t), &admitv1.BackupRequest{Stale: true})
	for err == nil {
		_, err = backup.Recv()
	}
	if err != io.EOF {
		t.Errorf("a backup: %v", err)
	}
	if err := os.Rename(away, cfg.Data); err != nil {
		t.Fatal(err)
	}
	awaitMetric(t, n, "admit_raft_leader 1")
	if code := acquire(); code != codes.OK {
		t.Errorf("a write with the directory back: %v", code)
	}
}

func TestARestartedMemberKnowsItsLevelWithoutALeader(t *testing.T) {
	t.Parallel()
	c := newTrio(t)
	nodes := c.start(t)
	cfg := c.cfgs[leaderOf(nodes)]
	for _, n := range nodes {
		n.Stop()
	}
	cfg.GRPCAddr, cfg.TLSCert, cfg.TLSKey, cfg.TokensFile = freeAddrs(t, 1)[0], "", "", ""
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := Run(t.Context(), cfg, slog.New(c.log), func(*Node) {}); err != nil {
			t.Error(err)
		}
	})
	conn, err := grpc.NewClient(cfg.GRPCAddr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	got, err := admitv1.NewClusterServiceClient(conn).ListMembers(soon(t), &admitv1.ListMembersRequest{}, grpc.WaitForReady(true))
	if got.GetFeatureLevel() != uint32(admission.LatestLevel()) || got.GetUpgradePending() {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestAConnectionWithoutFreeStreamsIsCounted(t *testing.T) {
	t.Parallel()
	n := startNode(t, testConfig(t))
	api := admitv1.NewAdmissionServiceClient(dial(t, n))
	var polls sync.WaitGroup
	defer polls.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range 1024 {
		polls.Go(func() { api.NextDue(ctx, &admitv1.NextDueRequest{Pool: "email", MaxWait: durationpb.New(time.Minute)}) })
	}
	awaitMetric(t, n, `admit_process_limit_reached_total{limit="streams"} 1`)
}

func TestANodeLogsItsExpiredCertificates(t *testing.T) {
	t.Parallel()
	f := followMember(t)
	for years, want := range map[int]int{0: 0, 100: 2} {
		f.reportExpired(time.Now().AddDate(years, 0, 0))
		if got := f.told.take(); strings.Count(got, "has expired") != want {
			t.Errorf("in %d years: %q", years, got)
		}
	}
}
