package sidecar

import (
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func testJournal(t *testing.T, dir string) *journal {
	t.Helper()
	j, err := openJournal(dir, 0, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return j
}

func TestJournalCompactsAndSkipsTornRecord(t *testing.T) {
	dir := t.TempDir()
	j := testJournal(t, dir)
	j.put(record{Token: "kept", TTL: time.Second})
	for i := range journalSlack {
		j.put(record{Token: strconv.Itoa(i), TTL: time.Second})
		j.delete(strconv.Itoa(i))
	}
	if _, err := openJournal(dir, 0, j.log); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("second open: %v", err)
	}
	_, _ = j.buf.WriteString(`{"token":"to`)
	if err := j.close(); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(j.path())
	if n := strings.Count(string(data), "\n"); err != nil || n > journalSlack+5 {
		t.Errorf("the file has %d records, error %v", n, err)
	}
	j = testJournal(t, dir)
	defer j.close()
	if len(j.live) != 1 || j.live["kept"].TTL != time.Second {
		t.Errorf("loaded %v", j.live)
	}
}

func TestAbandonedRecoveredPermitsExpire(t *testing.T) {
	dead := exec.Command("true")
	if err := dead.Run(); err != nil {
		t.Fatal(err)
	}
	n, dir := realNode(t), t.TempDir()
	direct, j := calls(t, n.GRPCAddr()), testJournal(t, dir)
	for _, r := range []record{{PID: dead.Process.Pid}, {Recovered: time.Now().Add(-time.Hour)}} {
		r.TTL = 2 * time.Second
		resp, err := admitv1.NewAdmissionServiceClient(direct).Acquire(soon(t), &admitv1.AcquireRequest{Pool: "mail", Tenant: "acme", Ttl: durationpb.New(r.TTL)})
		if err != nil {
			t.Fatal(err)
		}
		r.Token = resp.GetDecision().GetPermit().GetToken()
		j.put(r)
	}
	if err := j.close(); err != nil {
		t.Fatal(err)
	}
	runs(t, n, Config{Listen: "unix:" + filepath.Join(dir, "sock"), StateDir: dir, Options: Options{RecoveryTimeout: time.Hour}})
	eventually(t, "both permits to expire", func() bool { return active(t, admitv1.NewStatusServiceClient(direct), "mail") == 0 })
}
