package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestScheduledBackupRestores(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t)
	cfg.BackupDir, cfg.BackupInterval, cfg.BackupKeep = filepath.Join(t.TempDir(), "backups"), time.Second, 1
	n := startNode(t, cfg)
	entries := []*admitv1.EntrySpec{{Tenant: "acme", Key: "invoice"}}
	if _, err := admitv1.NewDueWorkServiceClient(dial(t, n)).Schedule(soon(t), &admitv1.ScheduleRequest{Pool: "email", Entries: entries}); err != nil {
		t.Fatal(err)
	}
	for scheduled, ctx := time.Now(), soon(t); ; time.Sleep(20 * time.Millisecond) {
		since := time.Since(scheduled).Seconds()
		if age, ok := gauges(t, n.reg)["admit_backup_age_seconds"]; ok && age < since {
			break
		}
		if ctx.Err() != nil {
			t.Fatal("no backup followed the entry")
		}
	}
	n.Stop()
	files, _ := os.ReadDir(cfg.BackupDir)
	if len(files) != 1 {
		t.Fatalf("got %v, want one file", files)
	}
	cfg = testConfig(t)
	var report strings.Builder
	if err := Restore(t.Context(), &report, cfg.Data, filepath.Join(n.cfg.BackupDir, files[0].Name()), 0); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(report.String(), "time of the last change") {
		t.Errorf("the report does not explain its time:\n%s", &report)
	}
	restored := admitv1.NewDueWorkServiceClient(dial(t, startNode(t, cfg)))
	if _, err := restored.GetEntry(soon(t), &admitv1.GetEntryRequest{Pool: "email", Tenant: "acme", Key: "invoice"}); err != nil {
		t.Error(err)
	}
}
