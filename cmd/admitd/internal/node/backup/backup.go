// Package backup writes a node's backups to a directory on a schedule, and keeps the newest.
package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/internal/atomicfile"
)

// A file is named admit-CLUSTER-TIME.backup, so that a cluster's files sort by time.
const (
	timeLayout = "20060102T150405Z"
	suffix     = ".backup"
	// retryDelay is the wait after a backup that failed, unless the backup interval is shorter.
	retryDelay = time.Minute
	// scanInterval is how often the directory is scanned, and so how soon a deleted backup is noticed. A
	// metrics scrape does not scan it, because a hung mount would then block all metrics.
	scanInterval = 5 * time.Second
)

// Config holds the backup directory, the time between backups, and the number of backups to keep.
type Config struct {
	Dir      string
	Interval time.Duration
	Keep     int
}

// Source is the node that is backed up.
type Source interface {
	NodeID() string
	ClusterID() string
	// Ready reports whether the node leads or has caught up with the leader, so that its state is current.
	Ready() bool
	WriteBackup(context.Context, io.Writer) error
}

// Scheduler takes one node's backups. Nodes can share a directory: each counts the backups of its cluster's other
// nodes as its own.
type Scheduler struct {
	cfg    Config
	source Source
	log    *slog.Logger
	// newest is the time of the newest intact backup in Unix seconds, or 0.
	newest atomic.Int64
	// verified caches the result of verifying each backup, keyed by the time in its name.
	verified map[time.Time]verdict
}

// New returns a Scheduler, which does nothing if cfg has no directory.
func New(cfg Config, source Source, log *slog.Logger) *Scheduler {
	return &Scheduler{cfg: cfg, source: source, log: log, verified: map[time.Time]verdict{}}
}

var (
	ageDesc = prometheus.NewDesc("admit_backup_age_seconds",
		"Age of the cluster's newest intact backup in backup_dir; +Inf if there is none.", nil, nil)
	intervalDesc = prometheus.NewDesc("admit_backup_interval_seconds", "The backup_interval setting.", nil, nil)
)

// Describe implements prometheus.Collector.
func (s *Scheduler) Describe(ch chan<- *prometheus.Desc) {
	ch <- ageDesc
	ch <- intervalDesc
}

// Collect implements prometheus.Collector. It exports nothing without a directory.
func (s *Scheduler) Collect(ch chan<- prometheus.Metric) {
	if s.cfg.Dir == "" {
		return
	}
	age := math.Inf(1)
	if newest := s.newest.Load(); newest != 0 {
		age = time.Since(time.Unix(newest, 0)).Seconds()
	}
	ch <- prometheus.MustNewConstMetric(ageDesc, prometheus.GaugeValue, age)
	ch <- prometheus.MustNewConstMetric(intervalDesc, prometheus.GaugeValue, s.cfg.Interval.Seconds())
}

// Run takes backups until ctx ends. A failure is logged and retried, and never stops the node.
func (s *Scheduler) Run(ctx context.Context) {
	var retry time.Time
	for s.cfg.Dir != "" {
		wait := min(s.cfg.Interval, scanInterval)
		if now := time.Now(); now.Before(retry) {
			_, _ = s.scan(ctx, now) // only updates the age metric; the next attempt reports any error
		} else {
			switch due, err := s.step(ctx, now); {
			case ctx.Err() != nil:
				return
			case err != nil:
				s.log.Error("the scheduled backup failed; check backup_dir", "dir", s.cfg.Dir, "error", err)
				retry = time.Now().Add(min(s.cfg.Interval, retryDelay))
			case !due.IsZero():
				wait = min(wait, time.Until(due))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// step takes a backup if one is due, and then deletes old ones. It returns when the next backup is due, or
// zero if one is due now but the node is not ready.
func (s *Scheduler) step(ctx context.Context, now time.Time) (due time.Time, err error) {
	mkdirErr := os.MkdirAll(s.cfg.Dir, 0o700)
	taken, err := s.scan(ctx, now)
	if err := cmp.Or(mkdirErr, err); err != nil {
		return due, err
	}
	if len(taken) > 0 {
		if due := taken[0].Add(s.cfg.Interval); now.Before(due) {
			return due, nil
		}
	}
	if !s.source.Ready() {
		return due, nil
	}
	if err := s.write(ctx, s.path(now)); err != nil {
		return due, err
	}
	s.newest.Store(now.Unix())
	s.log.Info("saved a backup", "file", s.path(now))
	taken = slices.DeleteFunc(taken, func(at time.Time) bool { return !s.intact(ctx, at) })
	for _, old := range taken[min(s.cfg.Keep-1, len(taken)):] {
		if err := os.Remove(s.path(old)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return due, fmt.Errorf("remove an old backup: %w", err)
		}
	}
	return now.Add(s.cfg.Interval), nil
}

// scan updates s.newest. It returns the times of the newest intact backup and of all older ones, newest
// first.
func (s *Scheduler) scan(ctx context.Context, now time.Time) ([]time.Time, error) {
	taken, err := s.list(now)
	maps.DeleteFunc(s.verified, func(at time.Time, _ verdict) bool { return !slices.Contains(taken, at) })
	for i, at := range taken {
		if s.intact(ctx, at) {
			s.newest.Store(at.Unix())
			return taken[i:], err
		}
	}
	s.newest.Store(0)
	return nil, err
}

func (s *Scheduler) prefix() string { return "admit-" + s.source.ClusterID() + "-" }

func (s *Scheduler) path(at time.Time) string {
	return filepath.Join(s.cfg.Dir, s.prefix()+at.UTC().Format(timeLayout)+suffix)
}

// list returns the times of this cluster's backups, newest first. It skips other clusters' files, so that a
// cluster bootstrapped by accident cannot rotate away the backups of the real one. It also skips future
// times, so that a clock that was once ahead does not stop the schedule.
func (s *Scheduler) list(now time.Time) (taken []time.Time, err error) {
	files, err := os.ReadDir(s.cfg.Dir)
	for _, f := range files {
		name, ours := strings.CutPrefix(f.Name(), s.prefix())
		if at, err := time.Parse(timeLayout+suffix, name); ours && err == nil && !at.After(now) {
			taken = append(taken, at)
		}
	}
	slices.SortFunc(taken, func(a, b time.Time) int { return b.Compare(a) })
	return taken, err
}

// write atomically and durably writes a backup to path.
func (s *Scheduler) write(ctx context.Context, path string) error {
	// Nodes can share the backup directory. Each has its own temporary directory, so that it can remove what a crash
	// left without disturbing another node's backup.
	tempDir := filepath.Join(s.cfg.Dir, "."+s.source.NodeID()+".partial")
	_ = os.RemoveAll(tempDir) // Mkdir reports a failure
	if err := os.Mkdir(tempDir, 0o700); err != nil {
		return err
	}
	defer os.RemoveAll(tempDir)
	return atomicfile.WriteVia(tempDir, path, func(f *os.File) error {
		if err := errors.Join(s.source.WriteBackup(ctx, f), f.Sync()); err != nil {
			return err
		}
		// Verify before the rename. Damaged backups are never deleted, so storage that corrupts every file would
		// otherwise fill up.
		if err := verify(ctx, f.Name()); err != nil {
			return fmt.Errorf("read the backup back: %w", err)
		}
		return nil
	})
}
