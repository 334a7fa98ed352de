package raftstore

import (
	"errors"
	"fmt"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore/internal/disk"
)

// This file keeps a node within the feature levels that it serves: no read below the floor, and no operation above the
// cluster's level.

// OldDataError reports that this node's data is below the lowest feature level that it serves. Nothing was done.
type OldDataError struct{ Level admission.FeatureLevel }

// Error names the level and the fix.
func (e *OldDataError) Error() string {
	return fmt.Sprintf("this node's data is at feature level %d, and this version serves from level %d; take a backup, then restart every "+
		"member with this version, or run `admitctl cluster upgrade` if the others' version supports level %[2]d", e.Level, admission.FloorLevel())
}

// featureLevel returns the feature level of the applied state.
func (s *Store) featureLevel() admission.FeatureLevel {
	return admission.FeatureLevel(s.fsm.level.Load())
}

// FeatureLevel returns the highest feature level that this node has seen its cluster at. After a restart the
// applied state can be at a lower level, until a leader commits the log again.
func (s *Store) FeatureLevel() admission.FeatureLevel {
	return max(s.featureLevel(), admission.FeatureLevel(s.ident.Get().Version))
}

// Readable returns nil once the applied state may be read. Until then it returns an *OldDataError if the data has yet to
// be raised to the floor, and ErrNoQuorum if the node only lacks a leader to replay or send its log.
func (s *Store) Readable() error {
	if s.featureLevel() >= s.cfg.minLevel {
		return nil
	}
	// A log's first entry is its configuration, which has no level.
	if level := s.FeatureLevel(); level < s.cfg.minLevel && (s.held > 1 || s.fsm.index() > 0) {
		return &OldDataError{level}
	}
	return ErrNoQuorum
}

// served returns st, or an empty state if st is below the floor, where the engine's reads do not work. So metrics and
// other background readers see what they see before a node has loaded its data. Requests must check Readable.
func (s *Store) served(st *admission.State) *admission.State {
	if st.FeatureLevel() < s.cfg.minLevel {
		return admission.NewAt(s.cfg.minLevel)
	}
	return st
}

// requireLevel keeps operations out of the log that the previous release could not apply.
// The feature level never falls, so the check still holds when they are applied.
//
// notLeading is the error of Store.leading, and is returned if no request is rejected.
func (s *Store) requireLevel(notLeading error, reqs ...Request) error {
	for _, r := range reqs {
		if err := s.featureLevel().Check(r.Op); err != nil && (notLeading == nil || s.leaderIsOlder(notLeading)) {
			return err
		}
	}
	return notLeading
}

// leaderIsOlder reports whether err names a leader that may run the previous release. A gated request must not be
// forwarded to it: it would ignore the fields that it does not know.
func (s *Store) leaderIsOlder(err error) bool {
	other, ok := errors.AsType[*NotLeaderError](err)
	return ok && s.cluster != nil && s.cluster.port.Book().MaxLevel(other.LeaderID) < int(admission.LatestLevel())
}

// noteLevel marks the data directory with the feature level, so that binaries that do not support it refuse to
// open the directory.
func (s *Store) noteLevel(level admission.FeatureLevel) error {
	if int(level) <= s.ident.Get().Version {
		return nil
	}
	if err := s.ident.Change(func(id *disk.Identity) { id.Version = int(level) }); err != nil {
		return err
	}
	s.log.Info("feature level raised", "feature_level", level)
	s.reportLevel()
	return nil
}

func (s *Store) reportLevel() {
	level := max(s.ident.Get().Version, disk.DataVersion)
	s.metrics.featureLevel.Set(float64(level))
	s.metrics.upgradePending.Set(float64(min(int(s.cfg.maxLevel)-level, 1)))
}
