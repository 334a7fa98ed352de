package raftstore

import (
	"fmt"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore/peer"
)

// featureLevel returns the level of the applied state.
func (s *Store) featureLevel() (level admission.FeatureLevel) {
	s.fsm.read(func(st *admission.State) { level = st.FeatureLevel() })
	return level
}

// supportedLevel returns the highest level that a member's binary supports.
func supportedLevel(in peer.Info) admission.FeatureLevel {
	return max(admission.FeatureLevel(in.MaxLevel), admission.Level1)
}

// bootstrapLevel returns the level that a new cluster starts at, or 0 if it has data.
func (s *Store) bootstrapLevel() admission.FeatureLevel {
	if s.fsm.index() > 0 {
		return 0
	}
	level := s.cfg.maxLevel
	if s.cluster != nil {
		for _, in := range s.cluster.ask(s.cluster.ctx, s.cluster.members()) {
			level = min(level, supportedLevel(in))
		}
	}
	return level
}

// requireLevel keeps operations out of the log that an older binary could not replay.
// The level never falls, so the check still holds when they are applied.
func (s *Store) requireLevel(reqs ...Request) error {
	for _, r := range reqs {
		required, feature := admission.RequiredLevel(r.Op)
		if required == admission.Level1 {
			continue
		}
		if level := s.featureLevel(); level < required {
			return &admission.Error{
				Reason: admission.UpgradeRequired,
				Message: fmt.Sprintf("%s needs feature level %d, but the cluster is at level %d; run `admitctl cluster upgrade`",
					feature, required, level),
				Meta: []string{"feature", feature, "required_level", fmt.Sprint(required), "feature_level", fmt.Sprint(level)},
			}
		}
	}
	return nil
}
