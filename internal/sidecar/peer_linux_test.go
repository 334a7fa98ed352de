package sidecar

import (
	"os"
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
	j := testJournal(t, socket+".state")
	defer j.close()
	if got := j.live[resp.GetDecision().GetPermit().GetToken()].PID; got != os.Getpid() {
		t.Errorf("pid is %d, want %d", got, os.Getpid())
	}
}
