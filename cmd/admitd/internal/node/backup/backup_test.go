package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/internal/dev/bubble"
)

type source struct {
	cluster  string
	isolated bool
	err      error
	// garbled makes it write a wrong checksum, and full makes it fail while a scheduler runs.
	garbled bool
	full    atomic.Bool
}

func (s *source) NodeID() string    { return "node" }
func (s *source) ClusterID() string { return s.cluster }
func (s *source) Ready() bool       { return !s.isolated }

func (s *source) WriteBackup(_ context.Context, w io.Writer) error {
	if s.full.Load() {
		return errors.New("disk full")
	}
	sum := sha256.Sum256([]byte("state"))
	if s.garbled {
		clear(sum[:])
	}
	_, err := w.Write(append([]byte("state"), sum[:]...))
	return errors.Join(err, s.err)
}

func TestABackupRemovesOnlyItsOwnNodesLeftovers(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{".node.partial", ".other.partial"} {
		err := errors.Join(os.Mkdir(filepath.Join(dir, name), 0o700), os.WriteFile(filepath.Join(dir, name, "half"), nil, 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := New(Config{dir, time.Hour, 2}, &source{cluster: "a"}, slog.New(slog.DiscardHandler)).step(t.Context(), time.Now())
	left, _ := filepath.Glob(filepath.Join(dir, ".*", "*"))
	if want := []string{filepath.Join(dir, ".other.partial", "half")}; err != nil || !slices.Equal(left, want) {
		t.Errorf("got %q, %v; want %q", left, err, want)
	}
}

func TestScheduleAndRetention(t *testing.T) {
	dir, node := t.TempDir(), &source{cluster: "a"}
	const day = "20300101T"
	// Each step is a new Scheduler, as after a restart.
	step := func(clock string, want ...string) {
		t.Helper()
		now, _ := time.Parse(timeLayout, day+clock+"00Z")
		_, err := New(Config{dir, time.Hour, 2}, node, slog.New(slog.DiscardHandler)).step(t.Context(), now)
		if !errors.Is(err, node.err) {
			t.Fatalf("at %s: got %v, want %v", clock, err, node.err)
		}
		var got []string
		files, _ := os.ReadDir(dir)
		for _, f := range files {
			got = append(got, f.Name())
		}
		for i, name := range want {
			want[i] = "admit-" + name[:1] + "-" + day + name[1:] + "00Z.backup"
		}
		if !slices.Equal(got, want) {
			t.Fatalf("at %s: got %q, want %q", clock, got, want)
		}
	}
	step("0100", "a0100")
	step("0159", "a0100")
	step("0200", "a0100", "a0200")
	step("0300", "a0200", "a0300")

	node.err = errors.New("disk full")
	step("0400", "a0200", "a0300")
	node.err, node.isolated = nil, true
	step("0400", "a0200", "a0300")

	// The node lost its data and founded another cluster.
	node.cluster, node.isolated = "b", false
	step("0500", "a0200", "a0300", "b0500")
	step("0600", "a0200", "a0300", "b0500", "b0600")
	step("2300", "a0200", "a0300", "b0600", "b2300")
	// Its clock was ahead, and has been corrected.
	step("0700", "a0200", "a0300", "b0600", "b0700", "b2300")
}

var damages = map[string]func(path string) error{
	"deleted":   os.Remove,
	"empty":     func(path string) error { return os.Truncate(path, 0) },
	"truncated": func(path string) error { return os.Truncate(path, 36) },
	"zeroed":    func(path string) error { return os.WriteFile(path, make([]byte, 37), 0o600) },
	"directory": func(path string) error { return errors.Join(os.Remove(path), os.Mkdir(path, 0o700)) },
}

const interval = 3 * time.Minute

// run starts a schedule that keeps three backups. It needs a synctest bubble.
func run(t *testing.T, node *source) *Scheduler {
	s := New(Config{t.TempDir(), interval, 3}, node, slog.New(slog.DiscardHandler))
	go s.Run(t.Context())
	return s
}

// pass lets time pass, and returns when the scheduler is idle.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func wantAge(t *testing.T, s *Scheduler, want float64) {
	t.Helper()
	reg := prometheus.NewRegistry()
	reg.MustRegister(s)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	if got := families[0].GetMetric()[0].GetGauge().GetValue(); got != want {
		t.Errorf("%s is %v, want %v", families[0].GetName(), got, want)
	}
}

func TestDamagedBackupsDoNotCount(t *testing.T) {
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				node, start := &source{cluster: "a"}, time.Now()
				s := run(t, node)
				pass(2 * interval)
				wantAge(t, s, 0)

				node.full.Store(true)
				for _, n := range []time.Duration{2, 1} {
					if err := damage(s.path(start.Add(n * interval))); err != nil {
						t.Fatal(err)
					}
					pass(5 * time.Second)
					wantAge(t, s, time.Since(start.Add((n-1)*interval)).Seconds())
				}

				node.full.Store(false)
				pass(interval + time.Minute)
				if _, err := os.Stat(s.path(start)); err != nil {
					t.Errorf("one of only three good backups was removed: %v", err)
				}
				pass(interval)
				if _, err := os.Stat(s.path(start)); err == nil {
					t.Error("a fourth good backup was kept")
				}
			})
		})
	}
}

func TestAgeWithoutADirectory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := run(t, &source{cluster: "a"})
		pass(0)
		if err := errors.Join(os.RemoveAll(s.cfg.Dir), os.WriteFile(s.cfg.Dir, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		pass(5 * time.Second)
		wantAge(t, s, math.Inf(1))
	})
}

func TestGarbledWritesDoNotPileUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := run(t, &source{cluster: "a", garbled: true})
		pass(3 * time.Minute)
		wantAge(t, s, math.Inf(1))
		if files, _ := os.ReadDir(s.cfg.Dir); len(files) > 0 {
			t.Errorf("got %v, want no files", files)
		}
	})
}
