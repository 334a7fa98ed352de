package sidecar

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestJournalRecordsWorkerPID(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "sock")
	p, stop := runs(t, realNode(t), Config{Listen: "unix:" + socket, Options: Options{RecoveryTimeout: time.Hour}})
	resp, err := admitv1.NewAdmissionServiceClient(calls(t, p.Addr())).Acquire(soon(t), &admitv1.AcquireRequest{Pool: "mail", Tenant: "acme"})
	if err != nil {
		t.Fatal(err)
	}
	stop()
	if _, err := os.Lstat(socket); !os.IsNotExist(err) {
		t.Errorf("the socket is still there: %v", err)
	}
	j := testJournal(t, socket+".state")
	defer j.close()
	if got := j.live[resp.GetDecision().GetPermit().GetToken()].PID; got != os.Getpid() {
		t.Errorf("pid is %d, want %d", got, os.Getpid())
	}
}

func TestAPermitLastsAsLongAsItsWorkersProcess(t *testing.T) {
	process := exec.Command("sleep", "600")
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	defer process.Wait() // until then it is a zombie
	defer process.Process.Kill()
	p, _ := runs(t, realNode(t), Config{Listen: "unix:" + filepath.Join(t.TempDir(), "sock"), Options: Options{Grace: time.Millisecond}})
	conn, status := calls(t, p.Addr()), admitv1.NewStatusServiceClient(calls(t, p.Addr()))
	resp, err := admitv1.NewAdmissionServiceClient(conn).Acquire(soon(t), &admitv1.AcquireRequest{Pool: "mail", Tenant: "acme"})
	if err != nil {
		t.Fatal(err)
	}
	table := p.server.table
	table.mu.Lock()
	table.holds[resp.GetDecision().GetPermit().GetToken()].worker.pid = process.Process.Pid // as if that process had connected
	table.mu.Unlock()
	conn.Close()
	time.Sleep(500 * time.Millisecond)
	if n := active(t, status, "mail"); n != 1 {
		t.Fatalf("%d permits are live after the connection closed", n)
	}
	process.Process.Kill()
	eventually(t, "the permit to be released", func() bool { return active(t, status, "mail") == 0 })
}
