package raftstore

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/admitd/admit/internal/clock"
)

// eachMode calls fn for dir and everything in it.
func eachMode(t *testing.T, dir string, fn func(path string, mode fs.FileMode) error) {
	t.Helper()
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		return fn(path, info.Mode())
	})
	if err != nil {
		t.Fatal(err)
	}
}

func wantPrivate(t *testing.T, what, dir string) {
	t.Helper()
	seen := 0
	eachMode(t, dir, func(path string, mode fs.FileMode) error {
		if seen++; mode&0o077 != 0 {
			t.Errorf("%s: %s has mode %v", what, path, mode)
		}
		return nil
	})
	if seen < 10 {
		t.Errorf("%s: only %d files and directories; want a log and a snapshot", what, seen)
	}
}

func TestDataIsPrivateToItsOwner(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Dir: filepath.Join(t.TempDir(), "data")}, clock.System())
	n.applyPolicy(testPolicy())
	n.snapshot()
	wantPrivate(t, "new", n.cfg.Dir)

	eachMode(t, n.cfg.Dir, func(path string, mode fs.FileMode) error { return os.Chmod(path, mode|0o044) })
	n.restart()
	wantPrivate(t, "written by an older version", n.cfg.Dir)

	restored := SeedConfig{Dir: t.TempDir(), Now: time.Now()}
	if _, err := Restore(t.Context(), restored, tempFile(t, n.backup())); err != nil {
		t.Fatal(err)
	}
	wantPrivate(t, "restored", restored.Dir)
}
