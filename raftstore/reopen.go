package raftstore

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// openLogAndSnapshots opens or creates both in a data directory, and completes whatever
// a crash interrupted. All that they then hold is durable.
func openLogAndSnapshots(dir string, end *logEnd, closing <-chan struct{}, logger hclog.Logger) (*walLog, *snapshots, error) {
	path := filepath.Join(dir, walDir)
	if err := makeDir(path); err != nil {
		return nil, nil, fmt.Errorf("create the log's directory: %w", err)
	}
	if err := repairWAL(path, end.index); err != nil {
		return nil, nil, fmt.Errorf("open the log in %s: %w", path, err)
	}
	log, err := openWAL(path, logger)
	if err != nil {
		return nil, nil, err
	}
	snaps, err := openSnapshots(dir, log, closing, logger)
	if err != nil {
		return nil, nil, errors.Join(err, log.Close())
	}
	if err := finishInstall(log, end, snaps); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("reconcile the log with its snapshot: %w", err), log.Close())
	}
	return log, snaps, nil
}

// finishInstall discards a log that a leader's snapshot has replaced. Raft stores the
// snapshot first and deletes the log afterwards, and never repeats the second step.
func finishInstall(log raft.LogStore, end *logEnd, snaps *snapshots) error {
	first, errFirst := log.FirstIndex()
	last, errLast := log.LastIndex()
	list, errList := snaps.List()
	if err := errors.Join(errFirst, errLast, errList); err != nil || last == 0 && end.index == 0 {
		return err
	}
	for _, m := range list {
		// Earlier versions left log-end set after an install had emptied the log. In
		// any other case a short log has lost entries, which logEnd.check reports.
		if last < end.index && (last > 0 || m.Index < end.index) {
			return nil
		}
		if ok, err := continues(log, first, last, m); ok || err != nil {
			return err
		}
		if !snaps.readable(m.ID) {
			continue // an older one needs the log
		}
		if err := end.set(0); err != nil || last == 0 {
			return err
		}
		return log.DeleteRange(first, last)
	}
	return nil
}

// continues reports whether a log with the given bounds carries on a snapshot's history.
func continues(log raft.LogStore, first, last uint64, m *raft.SnapshotMeta) (bool, error) {
	if m.Index < first || m.Index > last {
		return m.Index+1 == first, nil
	}
	var l raft.Log
	if err := log.GetLog(m.Index, &l); err != nil {
		return false, fmt.Errorf("read log entry %d: %w", m.Index, err)
	}
	return l.Term == m.Term, nil
}
