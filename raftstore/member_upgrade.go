package raftstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore/internal/disk"
	"github.com/admitd/admit/raftstore/internal/format"
)

// This file raises the feature level. That cannot be undone, so a backup is always saved first.
//
// A leader raises it in the first entry of its term if it need not ask the other members: to the floor, which every
// member that can connect supports, and further if it has no other member. Otherwise it waits until they all report the
// new level (raiseWhenSupported), or until an operator asks (upgrade).

// openingLevel returns the feature level that a term begins with.
func (s *Store) openingLevel() (admission.FeatureLevel, error) {
	if s.fsm.index() == 0 {
		return s.bootstrapLevel(), nil
	}
	level := max(s.featureLevel(), s.cfg.minLevel)
	if len(s.servers()) == 1 && !s.cfg.HoldLevel {
		level = s.cfg.maxLevel
	}
	err := s.saveRollbackBackup(context.Background(), level)
	if err == nil {
		return level, nil
	}
	if s.featureLevel() < s.cfg.minLevel {
		s.fail(err)
		return 0, err
	}
	return s.featureLevel(), nil // raiseWhenSupported tries once more, and reports the error
}

// bootstrapLevel returns the feature level for a new cluster: the highest that all responding members support.
func (s *Store) bootstrapLevel() admission.FeatureLevel {
	level := s.cfg.maxLevel
	if s.cluster != nil {
		for _, in := range s.cluster.ask(s.cluster.ctx, s.cluster.members()) {
			level = min(level, admission.FeatureLevel(in.MaxLevel))
		}
	}
	return level
}

// raiseWhenSupported runs on the leader until the feature level is the latest, or ctx ends. It waits until every member
// is ready, because a member that cannot start with the new version must still be able to go back.
func (t *term) raiseWhenSupported(ctx context.Context) {
	s, level := t.s, t.s.cfg.maxLevel
	tick := time.NewTicker(s.cfg.electionTimeout())
	defer tick.Stop()
	for logged := ""; s.featureLevel() < level; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		members, _ := s.Members(ctx)
		if waiting := blockers(members, level, true); waiting != "" {
			if waiting != logged && ctx.Err() == nil {
				s.log.Info("upgrade pending", "feature_level", s.featureLevel(), "max_feature_level", level, "reason", waiting)
			}
			logged = waiting
			continue
		}
		_, err := t.upgrade(ctx, []Request{{Op: admission.Upgrade{Level: level}}})
		if errors.Is(err, errNoBackup) && ctx.Err() == nil {
			// Trying again could fill the disk that the log needs.
			s.log.Error("the feature level stays as it is; fix the cause, then run `admitctl cluster upgrade`", "error", err)
			return
		}
	}
}

// upgradeTo returns the operation to log for a level. Every cluster reaches its level through one, so it carries a
// secret for a cluster that has none yet.
func upgradeTo(level admission.FeatureLevel) admission.Upgrade {
	return admission.Upgrade{Level: level, Secret: rand.Text()}
}

func isUpgrade(r Request) bool {
	_, ok := r.Op.(admission.Upgrade)
	return ok
}

// upgrade decides requests that raise the feature level. The log entry is written as a membership change, so that
// no member joins after the last check.
func (t *term) upgrade(ctx context.Context, reqs []Request) (answers []Answer, err error) {
	reqs = slices.Clone(reqs)
	i := slices.IndexFunc(reqs, isUpgrade)
	level := reqs[i].Op.(admission.Upgrade).Level
	reqs[i].Op = upgradeTo(level)
	if err := t.s.checkSupport(ctx, level); err != nil {
		return nil, err
	}
	if err := t.s.saveRollbackBackup(ctx, level); err != nil {
		return nil, err
	}
	err = t.s.change(ctx, func(time.Duration) (raft.Future, error) {
		if err := t.s.checkSupport(ctx, level); err != nil {
			return nil, err
		}
		answers, err = t.decide(ctx, reqs, make([]Answer, len(reqs)))
		return nil, err
	})
	return answers, err
}

// checkSupport returns an error that names every member, voter or not, that blocks an upgrade to level.
func (s *Store) checkSupport(ctx context.Context, level admission.FeatureLevel) error {
	if err := format.CheckLevel(uint32(level)); err != nil {
		return fmt.Errorf("%w: there is no feature level %d", ErrMembership, level)
	}
	if level <= s.featureLevel() {
		return nil
	}
	members, err := s.Members(ctx)
	if err != nil {
		return err
	}
	if blocked := blockers(members, level, false); blocked != "" {
		return fmt.Errorf("%w: cannot upgrade to feature level %d: %s", ErrMembership, level, blocked)
	}
	return nil
}

// blockers describes the members that keep the cluster from a level, or returns "". An operator's request overrides a
// hold and does not wait for readiness; an automatic upgrade respects both.
func blockers(members []Member, level admission.FeatureLevel, automatic bool) string {
	var all []string
	for _, m := range members {
		switch {
		case !m.Reachable:
			all = append(all, m.NodeID+" is unreachable (start or remove it)")
		case m.MaxLevel < level:
			all = append(all, fmt.Sprintf("%s supports only level %d (restart it with the new admitd)", m.NodeID, m.MaxLevel))
		case automatic && m.HoldsLevel:
			all = append(all, m.NodeID+" has hold_feature_level (run `admitctl cluster upgrade`)")
		case automatic && m.NotReady:
			all = append(all, m.NodeID+" is not ready")
		}
	}
	return strings.Join(all, "; ")
}

var errNoBackup error = noBackupError{}

// noBackupError is an ErrMembership, so that the operator who asked for the upgrade sees the cause.
type noBackupError struct{}

func (noBackupError) Error() string { return "cannot save the backup that precedes an upgrade" }
func (noBackupError) Unwrap() error { return ErrMembership }

// saveRollbackBackup saves the state in the data directory, if it is below level. The release that it came from can
// restore the file.
func (s *Store) saveRollbackBackup(ctx context.Context, level admission.FeatureLevel) error {
	s.savingBackup.Lock()
	defer s.savingBackup.Unlock()
	current := s.featureLevel()
	if current >= level {
		return nil
	}
	image := s.fsm.image()
	if image.Header().FeatureLevel > current { // a concurrent upgrade has just saved the backup, and finished
		return nil
	}
	path, err := disk.SaveRollbackBackup(s.cfg.Dir, int(current), func(w io.Writer) error {
		return WriteBackup(ctx, w, image, func() {})
	})
	if err != nil {
		return fmt.Errorf("%w: %w", errNoBackup, err)
	}
	s.log.Info("saved a backup for a rollback", "path", path, "feature_level", current)
	return nil
}
