package raftstore

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/internal/dev/mark"
)

// The released binaries wrote the files that these tests open. Never regenerate them:
// see testdata/record/README.md.

// afterRecording is a fixed time after the last entry in every frozen file of levels 1 and 2.
var afterRecording = time.Date(2026, 12, 26, 9, 0, 0, 0, time.UTC)

// A level 2 directory has a digest file, so the node also refuses to start if its log
// replays to other results than the release acknowledged.
func TestFrozenDataDirectoriesOpen(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"level1-datadir", "level2-datadir", "level2-reader-datadir"} {
		t.Run(name, func(t *testing.T) {
			dir := unpack(t, filepath.Join("testdata", name+".tar.zst"))
			n := startNode(t, Config{Dir: dir}, clock.NewManual(afterRecording))
			wantFrozen(t, name, n.contents())
		})
	}
}

func TestFrozenBackupsRestore(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"level1-backup", "level2-backup"} {
		t.Run(name, func(t *testing.T) {
			cfg := SeedConfig{Dir: t.TempDir(), Now: afterRecording}
			res, err := Restore(t.Context(), cfg, filepath.Join("internal", "format", "testdata", "level2", name+".bin"))
			if err != nil {
				t.Fatal(err)
			}
			summary := fmt.Sprintf("restored index %d: %d entries, %d requeued, %d dead letters, %d permits dropped, first fence %d\n",
				res.Index, res.Jobs, res.Requeued, res.DeadLetters, res.Permits, res.FirstFence)
			n := startNode(t, Config{Dir: cfg.Dir}, clock.NewManual(afterRecording))
			wantFrozen(t, name, summary+n.contents())
		})
	}
}

// afterLevel3 is afterRecording for the files of level 3.
var afterLevel3 = time.Date(2026, 12, 29, 3, 0, 0, 0, time.UTC)

func TestFrozenLevel3DirectoriesOpen(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"level3-datadir", "level3-upgraded-datadir", "level3-proxy-datadir"} {
		t.Run(name, func(t *testing.T) {
			dir := unpack(t, filepath.Join("testdata", name+".tar.zst"))
			n := startNode(t, Config{Dir: dir}, clock.NewManual(afterLevel3))
			wantFrozen(t, name, n.contents()+n.budgets())
		})
	}
}

func TestFrozenLevel3BackupRestores(t *testing.T) {
	t.Parallel()
	cfg := SeedConfig{Dir: t.TempDir(), Now: afterLevel3}
	if _, err := Restore(t.Context(), cfg, filepath.Join("internal", "format", "testdata", "level3", "level3-backup.bin")); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, Config{Dir: cfg.Dir}, clock.NewManual(afterLevel3))
	wantFrozen(t, "level3-backup", n.contents()+n.budgets())
}

// afterLevel4 is afterRecording for the files of level 4.
var afterLevel4 = time.Date(2026, 12, 30, 12, 0, 0, 0, time.UTC)

func TestFrozenLevel4DirectoriesOpen(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"level4-datadir", "level4-upgraded-datadir", "level4-proxy-datadir", "level4-clock-datadir"} {
		t.Run(name, func(t *testing.T) {
			dir := unpack(t, filepath.Join("testdata", name+".tar.zst"))
			n := startNode(t, Config{Dir: dir}, clock.NewManual(afterLevel4))
			wantFrozen(t, name, n.contents()+n.budgets()+n.records())
		})
	}
}

func TestFrozenLevel4BackupRestores(t *testing.T) {
	t.Parallel()
	cfg := SeedConfig{Dir: t.TempDir(), Now: afterLevel4}
	if _, err := Restore(t.Context(), cfg, filepath.Join("internal", "format", "testdata", "level4", "level4-backup.bin")); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, Config{Dir: cfg.Dir}, clock.NewManual(afterLevel4))
	wantFrozen(t, "level4-backup", n.contents()+n.budgets()+n.records())
}

// records lists the ledger, the finished jobs, and the adaptive limits that apply to acme's endpoint.
func (n *node) records() string {
	n.t.Helper()
	var b strings.Builder
	image := n.Image()
	n.View(func(st *admission.State, at admission.Instant, wall admission.Wall) {
		for _, pool := range servedPools(st) {
			ledger, _ := image.Usage(pool.Name)
			for day := range ledger.Days() {
				for row := range day.Rows("") {
					fmt.Fprintf(&b, "usage of %s/%s %q until %d: %d grants, %d done, %d failed, %d throttled, %d µs, cost %d",
						pool.Name, row.Tenant, row.Keys, day.End, row.Grants, row.Done, row.Failed, row.Throttled, row.SlotMicros, row.Cost)
					for _, m := range row.Meters {
						fmt.Fprintf(&b, ", %s %d", m.Name, m.Amount)
					}
					b.WriteByte('\n')
				}
			}
			finished, _ := st.ListFinished(at, pool.Name, admission.FinishedFilter{}, 100)
			for _, job := range finished.Jobs {
				fmt.Fprintf(&b, "finished %s/%s/%s: outcome %d %q at %d\n", pool.Name, job.Tenant, job.Key, job.Outcome, job.FailureCode, job.FinishedAt)
			}
			keys := admission.NewKeys(map[string]string{"endpoint": "acme.example.com"})
			explained, _ := st.Explain(at, wall, &admission.ExplainQuery{Request: admission.Acquire{Pool: pool.Name, Tenant: "acme", Cost: 1, Keys: keys}})
			for _, l := range explained.Limits {
				if l.Adaptive.Limit > 0 {
					fmt.Fprintf(&b, "%s/%s has learned the limit %d\n", pool.Name, l.Name, l.Adaptive.Limit)
				}
			}
		}
	})
	return b.String()
}

// budgets lists what the tenant acme has left in its buckets.
func (n *node) budgets() string {
	var b strings.Builder
	n.View(func(st *admission.State, at admission.Instant, _ admission.Wall) {
		for _, pool := range servedPools(st) {
			for _, l := range st.Tenant(at, pool.Name, "acme").Levels {
				fmt.Fprintf(&b, "acme has %d in %s/%s\n", l.Level, pool.Name, l.Bucket)
			}
		}
	})
	return b.String()
}

// contents lists what an operator would look for after a restart or a restore.
func (n *node) contents() string {
	n.t.Helper()
	var b strings.Builder
	check := func(err *admission.Error) {
		if err != nil {
			n.t.Errorf("read the state: %v", err)
		}
	}
	image := n.Image()
	n.View(func(st *admission.State, at admission.Instant, _ admission.Wall) {
		_, revision, _ := st.Policy()
		fmt.Fprintf(&b, "feature level %d, policy revision %d, last fence %d\n", st.FeatureLevel(), revision, st.LastFence())
		for _, pool := range servedPools(st) {
			fmt.Fprintf(&b, "pool %s\n", pool.Name)
			entries, err := image.ListJobs(admission.ListFilter{Pool: pool.Name}, 0, 0, 100)
			check(err)
			dead, err := image.ListDead(pool.Name, admission.DeadFilter{}, admission.DeadPlace{}, 100)
			check(err)
			for _, e := range append(entries, dead...) {
				fmt.Fprintf(&b, "  entry %s/%s: due %d, attempts %d, claimed %t, dead %t, rerun %t, cost %d %q, deadline %d\n",
					e.Tenant, e.Key, e.DueAt, e.Attempts, e.Claimed, e.Dead, e.RerunPending, e.Cost, e.Costs, e.Deadline)
			}
			permits, err := image.ListPermits(at, admission.PermitFilter{Pool: pool.Name}, admission.PermitPlace{}, 100)
			check(err)
			for _, p := range permits {
				fmt.Fprintf(&b, "  permit of %s: fence %d\n", p.Tenant, p.Fence)
			}
			if !pool.Events.Enabled {
				continue
			}
			events, err := st.Events(pool.Name, 1, 100)
			check(err)
			for _, e := range events {
				fmt.Fprintf(&b, "  event %d: %s %q %q\n", e.Offset, e.Type, e.Tenant, e.Key)
			}
			consumers, err := st.Consumers(pool.Name, "")
			check(err)
			for _, c := range consumers {
				fmt.Fprintf(&b, "  consumer %s: offset %d\n", c.Name, c.Offset)
			}
		}
	})
	return b.String()
}

// servedPools returns the policy's pools, without those that have moved to another cluster.
func servedPools(st *admission.State) (pools []admission.PoolPolicy) {
	policy, _, _ := st.Policy()
	for _, pool := range policy.Pools {
		if st.Moved(pool.Name) == nil {
			pools = append(pools, pool)
		}
	}
	return pools
}

func wantFrozen(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name+".txt")
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	// The files list the level at which they were written, and a node raises it.
	want = regexp.MustCompile(`feature level \d+`).ReplaceAll(want, fmt.Appendf(nil, "feature level %d", admission.LatestLevel()))
	if got != string(want) {
		t.Errorf("the contents differ from %s\ngot:\n%s\nwant:\n%s", path, got, want)
	}
}

// unpack extracts the regular files of a .tar.zst archive into a temporary directory.
func unpack(t *testing.T, path string) string {
	t.Helper()
	mark.Slow(t, "replays a release's data directory")
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	decoder, err := zstd.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	dir, archive := t.TempDir(), tar.NewReader(decoder)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err == nil && header.Typeflag == tar.TypeReg {
			err = writeFile(filepath.Join(dir, header.Name), archive)
		}
		if err != nil {
			t.Fatalf("unpack %s: %v", path, err)
		}
	}
}

func writeFile(path string, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Close())
}
