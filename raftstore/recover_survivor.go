package raftstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/raftstore/internal/disk"
	"github.com/admitd/admit/raftstore/internal/format"
)

// survivor rebuilds the state of a stopped node without Raft. It uses the node's own fsm,
// so the replay is checked against the recorded digest as it is on a restart.
type survivor struct {
	nodeID    string
	log       *disk.WALLog
	end       *disk.LogEnd
	snapshots *disk.Snapshots
	files     []io.Closer
	// first and last are the bounds of the log, or 0 if it is empty.
	first, last uint64

	fsm     *fsm
	members raft.Configuration
}

// openSurvivor opens a locked data directory.
func openSurvivor(dir string) (_ *survivor, err error) {
	id, err := disk.ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	if id.Standing != disk.Member {
		return nil, fmt.Errorf("node %s in %s never received any data; recover another node or restore a backup", id.NodeID, dir)
	}
	if err := disk.CheckWAL(filepath.Join(dir, disk.WALDir)); err != nil {
		return nil, err
	}
	s := &survivor{nodeID: id.NodeID}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close())
		}
	}()
	if s.end, err = disk.OpenLogEnd(dir); err != nil {
		return nil, err
	}
	s.files = append(s.files, s.end)
	if s.log, s.snapshots, err = disk.OpenLogAndSnapshots(dir, s.end, nil, hclog.NewNullLogger()); err != nil {
		return nil, err
	}
	s.files = append(s.files, s.log)
	if s.first, err = s.log.FirstIndex(); err != nil {
		return nil, err
	}
	if s.last, err = s.log.LastIndex(); err != nil {
		return nil, err
	}
	guard, err := openReplayGuard(dir, s.last)
	if err != nil {
		return nil, err
	}
	s.files = append(s.files, guard.file)
	s.fsm = &fsm{
		clk: clock.System(), st: admission.New(), replay: guard, opened: s.snapshots.LastOpened,
		fatal:    func(error) {},
		applied:  func(admission.Entry, uint64, []admission.Result) {},
		checked:  func(format.Check, uint64) {},
		upgraded: func(admission.FeatureLevel) error { return nil }, levelChanged: func() {},
	}
	s.fsm.metrics, err = newMetrics(prometheus.NewRegistry())
	return s, err
}

func (s *survivor) close() (err error) {
	for _, f := range s.files {
		err = errors.Join(err, f.Close())
	}
	return err
}

// replay applies the entries before an index, or all of them if it is 0.
func (s *survivor) replay(ctx context.Context, before uint64) (RecoverResult, error) {
	base, err := s.restore(before)
	if err != nil {
		return RecoverResult{}, err
	}
	res := RecoverResult{LastTerm: base.Term, LastIndex: max(base.Index, s.last, s.end.Index)}
	if res.LastIndex > base.Index {
		res.LastTerm = s.termAt(res.LastIndex)
	}
	switch {
	case before > res.LastIndex:
		return res, fmt.Errorf("--before-index is %d, but the log ends at entry %d; omit the flag to keep all entries", before, res.LastIndex)
	case before == 0:
		before = res.LastIndex + 1
	}
	for i := base.Index + 1; i < before; i++ {
		if err := errors.Join(context.Cause(ctx), s.apply(i)); err != nil {
			return res, err
		}
	}
	if s.fsm.index() == 0 {
		return res, fmt.Errorf("there is no data before log entry %d; recover another node or restore a backup", before)
	}
	for _, m := range s.members.Servers {
		if string(m.ID) != s.nodeID {
			res.Others = append(res.Others, string(m.ID))
		}
	}
	return res, nil
}

// termAt returns the term of a log entry, or 0 if it is unreadable. That is not an error
// here, because the recovery may discard the entry.
func (s *survivor) termAt(index uint64) uint64 {
	var l raft.Log
	if s.log.GetLog(index, &l) != nil {
		return 0
	}
	return l.Term
}

// restore loads the newest readable snapshot that replay can start from. It returns zero
// if there is none and the log is complete.
func (s *survivor) restore(before uint64) (raft.SnapshotMeta, error) {
	list, err := s.snapshots.List()
	if err != nil {
		return raft.SnapshotMeta{}, fmt.Errorf("list the snapshots: %w", err)
	}
	problem := fmt.Errorf("%w: no readable snapshot reaches the start of the log; recover another node or restore a backup", ErrCorrupt)
	for _, m := range list {
		if before > 0 && m.Index >= before {
			problem = fmt.Errorf("--before-index is %d, but entries up to %d exist only as a snapshot; use a higher index or restore a backup", before, m.Index)
			continue
		}
		if _, r, err := s.snapshots.Open(m.ID); err == nil {
			err = s.fsm.Restore(r)
			r.Close()
			if err == nil {
				s.members = m.Configuration
				return *m, nil
			}
		}
	}
	if s.first == 1 {
		return raft.SnapshotMeta{}, nil
	}
	return raft.SnapshotMeta{}, errors.Join(problem, s.snapshots.Refusals(), s.fsm.refused)
}

func (s *survivor) apply(index uint64) (err error) {
	defer func() {
		if p := recover(); p != nil { // safe, because the state is discarded
			err = fmt.Errorf("%v", p)
		}
	}()
	var l raft.Log
	if err := s.log.GetLog(index, &l); err != nil {
		return fmt.Errorf("%w: read log entry %d: %w; %s", ErrCorrupt, index, err, discardHint(index))
	}
	switch l.Type {
	case raft.LogConfiguration:
		s.members = raft.DecodeConfiguration(l.Data)
	case raft.LogCommand:
		return s.fsm.apply(&l)
	}
	return nil
}
