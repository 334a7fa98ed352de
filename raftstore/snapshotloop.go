package raftstore

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// snapshotShare bounds the time spent on snapshots to one part in so many.
const snapshotShare = 10

// snapshotLoop takes a snapshot when the log has grown by enough since the
// last, until the store closes. Large states take long to write, so it leaves
// time between two.
func (s *Store) snapshotLoop() {
	var last, took time.Duration
	timer := s.clk.NewTimer(never)
	defer timer.Stop()
	for {
		select {
		case <-s.closing:
			return
		case <-s.grown:
		case <-timer.C():
		}
		start := s.clk.Now()
		if wait := last + (snapshotShare-1)*took - start.Mono; wait > 0 {
			timer.Reset(wait)
			continue
		}
		s.takeSnapshot()
		last = s.clk.Now().Mono
		took = s.clk.Now().Since(start)
	}
}

func (s *Store) takeSnapshot() {
	start := s.clk.Now()
	err := s.raft.Snapshot().Error()
	switch {
	case err == nil:
		s.log.Info("took a snapshot", "took", s.clk.Now().Since(start))
	case errors.Is(err, raft.ErrRaftShutdown), s.isClosing():
	default:
		s.log.Error("failed to take a snapshot", "error", err)
	}
}

// noteGrowth asks for a snapshot if the log has grown enough. While a start still applies
// what the log held it does not: the next start would have to apply the rest again.
func (s *Store) noteGrowth(entries uint64, bytes int64) {
	if s.fsm.seen.Load() >= s.held && (entries >= s.cfg.SnapshotEntries || bytes >= s.cfg.SnapshotBytes) {
		notify(s.grown)
	}
}
