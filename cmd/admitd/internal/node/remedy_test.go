package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestDamagedDataNamesItsRemedy(t *testing.T) {
	t.Parallel()
	source := testConfig(t)
	source.BackupDir = t.TempDir()
	startNode(t, source)
	var backups []string
	for ctx := soon(t); backups == nil; time.Sleep(10 * time.Millisecond) {
		if backups, _ = filepath.Glob(filepath.Join(source.BackupDir, "*.backup")); ctx.Err() != nil {
			t.Fatal("no backup was taken")
		}
	}
	for pattern, want := range map[string]string{
		"snapshots/*/state.bin": "#damaged-data", "snapshots/*/meta.json": "#damaged-data", "node.json": "#damaged-data", "wal/*.db": "restore a backup",
	} {
		for name, damage := range map[string]func(string) error{
			"removed":     os.Remove,
			"overwritten": func(file string) error { return os.WriteFile(file, []byte("damaged"), 0o600) },
		} {
			cfg := testConfig(t)
			if err := Restore(t.Context(), new(strings.Builder), cfg.Data, backups[0], 0); err != nil {
				t.Fatal(err)
			}
			files, _ := filepath.Glob(filepath.Join(cfg.Data, pattern))
			if len(files) != 1 || damage(files[0]) != nil {
				t.Fatalf("could not damage %s: found %q", pattern, files)
			}
			err := Run(soon(t), cfg, slog.New(slog.DiscardHandler), func(*Node) {})
			if !strings.Contains(Remedy(err), want) {
				t.Errorf("%s %s: got %v, with the remedy %q", pattern, name, err, Remedy(err))
			}
		}
	}
}
