package raftstore

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/raftstore/internal/disk"
)

func (n *node) backup() []byte {
	n.t.Helper()
	var b bytes.Buffer
	if err := WriteBackup(n.t.Context(), &b, n.Image(), func() {}); err != nil {
		n.t.Fatal(err)
	}
	return b.Bytes()
}

func tempFile(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// fileContents maps each path under dir to its contents.
func fileContents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !d.IsDir() {
			data, err = os.ReadFile(path)
		}
		files[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestRestoreRaisesTheLevelAndNeverRepeatsAFence(t *testing.T) {
	t.Parallel()
	for _, level := range []admission.FeatureLevel{admission.FloorLevel(), admission.LatestLevel()} {
		n := startNode(t, Config{Dir: t.TempDir(), maxLevel: level}, clock.System())
		n.applyPolicy(testPolicy())
		file := tempFile(t, n.backup())
		last := n.acquire("acme").Decision.Permit.Fence
		for range 2 {
			cfg := SeedConfig{Dir: filepath.Join(t.TempDir(), "missing"), Now: time.Now()}
			if _, err := Restore(t.Context(), cfg, file); err != nil {
				t.Fatal(err)
			}
			restored := startNode(t, Config{Dir: cfg.Dir}, clock.System())
			fence := restored.acquire("acme").Decision.Permit.Fence
			restored.restart()
			next := restored.acquire("acme").Decision.Permit.Fence
			if fence <= last || next <= fence || restored.featureLevel() != admission.LatestLevel() {
				t.Errorf("fences %d, %d, %d at level %d; want them to grow at the latest level", last, fence, next, restored.featureLevel())
			}
			last = next
		}
	}
}

func TestRefusedRestoreChangesNothing(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Dir: t.TempDir()}, clock.System())
	n.applyPolicy(testPolicy())
	good, now := n.backup(), time.Now()
	flipped := bytes.Clone(good)
	flipped[len(good)/2] ^= 1
	stopped, _ := closedNode(t)
	locked := t.TempDir()
	lock, err := disk.LockDir(locked)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()

	for _, c := range []struct {
		name, file string
		cfg        SeedConfig
		want       string
	}{
		{"empty file", tempFile(t, nil), SeedConfig{Now: now}, "truncated"},
		{"truncated", tempFile(t, good[:len(good)-1]), SeedConfig{Now: now}, "truncated or damaged"},
		{"flipped bit", tempFile(t, flipped), SeedConfig{Now: now}, "truncated or damaged"},
		{"trailing bytes", tempFile(t, slices.Concat(good, good)), SeedConfig{Now: now}, "truncated or damaged"},
		{"other file", tempFile(t, []byte("pools: []")), SeedConfig{Now: now}, "not an admit backup"},
		{"directory as file", t.TempDir(), SeedConfig{Now: now}, "not a regular file"},
		{"clock behind", tempFile(t, good), SeedConfig{Now: now.Add(-time.Hour)}, "fences could repeat"},
		{"directory in use", tempFile(t, good), SeedConfig{Dir: locked, Now: now}, ErrInUse.Error()},
		{"directory with data", tempFile(t, good), SeedConfig{Dir: stopped.Dir, Now: now}, "is not empty"},
	} {
		watched := c.cfg.Dir
		if watched == "" {
			watched = t.TempDir()
			c.cfg.Dir = filepath.Join(watched, "missing")
		}
		before := fileContents(t, watched)
		if _, err := Restore(t.Context(), c.cfg, c.file); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
		if !maps.Equal(before, fileContents(t, watched)) {
			t.Errorf("%s: the directory changed", c.name)
		}
	}
}

func TestCancelledRestoreCanBeRepeated(t *testing.T) {
	t.Parallel()
	file := tempFile(t, startNode(t, Config{Dir: t.TempDir()}, clock.System()).backup())
	cfg := SeedConfig{Dir: t.TempDir(), Now: time.Now()}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Restore(ctx, cfg, file); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want a cancellation", err)
	}
	if _, err := Restore(t.Context(), cfg, file); err != nil {
		t.Fatal(err)
	}
}
