package raftstore

import (
	"errors"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/raftstore/internal/disk"
	"github.com/admitd/admit/raftstore/peer"
)

func TestNewClusterStartsAtTheLatestLevel(t *testing.T) {
	t.Parallel()
	if got := startCluster(t, 3).leader().featureLevel(); got != admission.LatestLevel() {
		t.Errorf("level %d", got)
	}
}

func TestExistingDataKeepsItsLevelUntilUpgraded(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Dir: t.TempDir(), maxLevel: admission.Level1}, clock.System())
	wantLevel := func(want admission.FeatureLevel) {
		t.Helper()
		n.restart()
		id, err := disk.ReadIdentity(n.cfg.Dir)
		if got := n.featureLevel(); got != want || id.Version != int(want) {
			t.Fatalf("level %d, directory version %d (%v), want %d", got, id.Version, err, want)
		}
	}
	n.cfg.maxLevel = admission.Level2
	wantLevel(admission.Level1)
	for _, level := range []admission.FeatureLevel{0, admission.LatestLevel() + 1} {
		if _, err := n.Do(t.Context(), Request{Op: admission.Upgrade{Level: level}}); !errors.Is(err, ErrMembership) {
			t.Fatalf("upgrade to level %d: %v", level, err)
		}
	}
	n.do(admission.Upgrade{Level: admission.Level2})
	n.do(admission.Upgrade{Level: admission.Level1})
	wantLevel(admission.Level2)
	if err := n.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	wantLevel(admission.Level2)
}

func TestEveryMemberTakesASnapshotAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3, 3)
	for _, n := range c.nodes {
		n.cfg.maxLevel = admission.Level2
		n.begin()
	}
	c.leader().applyPolicy(testPolicy())
	c.agree()
	for _, n := range c.nodes {
		if taken, err := n.snapshots.Whole(); len(taken) > 0 || err != nil {
			t.Fatalf("a new cluster has the snapshots %v (%v)", taken, err)
		}
	}
	for _, n := range c.nodes {
		n.kill()
		n.cfg.maxLevel = admission.Level3
		n.comeBack()
	}
	var before uint64
	c.eventually("upgraded", func() bool {
		leader := c.leader()
		if leader.featureLevel() == admission.Level2 {
			before = leader.fsm.index()
		}
		_, err := leader.Do(t.Context(), Request{Op: admission.Upgrade{Level: admission.Level3}})
		return err == nil
	})
	for _, n := range c.nodes {
		c.eventually("a snapshot covers the upgrade", func() bool {
			taken, _ := n.snapshots.Whole()
			return len(taken) > 0 && taken[0].Index > before
		})
	}
}

func TestUpgradeNeedsEveryMember(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 4, 3)
	old, outsider := c.nodes[0], c.nodes[3]
	old.cfg.maxLevel, outsider.cfg.maxLevel, outsider.cfg.Cluster.Expect = admission.Level1, admission.Level1, 0
	for _, n := range c.nodes[:3] {
		n.begin()
	}
	upgrade := func() error {
		_, err := c.leader().Do(t.Context(), Request{Op: admission.Upgrade{Level: admission.Level2}})
		return err
	}
	wantRefusal := func(why string) {
		t.Helper()
		c.eventually("refused: "+why, func() bool {
			err := upgrade()
			if err == nil {
				t.Fatalf("upgraded although a member %s", why)
			}
			return errors.Is(err, ErrMembership) && strings.Contains(err.Error(), old.NodeID()+" "+why)
		})
	}
	wantRefusal("supports only level 1")
	c.eventually("the old binary leads", func() bool {
		return c.leader().Transfer(t.Context(), old.NodeID()) == nil && old.leads()
	})
	// A follower must not forward to a leader that would ignore the new field.
	for _, n := range c.running() {
		c.eventually("a level 2 request is rejected", func() bool {
			_, err := n.Do(t.Context(), Request{Op: &admission.Schedule{Pool: "mail", Entries: []admission.EntrySpec{{Rerun: true}}}})
			rejected, ok := errors.AsType[*admission.Error](err)
			return ok && rejected.Reason == admission.UpgradeRequired
		})
	}
	c.agree()
	old.kill()
	wantRefusal("is unreachable")
	old.cfg.maxLevel = admission.Level2
	old.comeBack()
	c.eventually("upgraded", func() bool { return upgrade() == nil })
	c.agree()
	if got := old.featureLevel(); got != admission.Level2 {
		t.Errorf("a member is at level %d", got)
	}

	outsider.begin()
	var refused *peer.RefusedError
	if err := c.leader().Join(t.Context(), outsider.cfg.Cluster.Advertise); !errors.As(err, &refused) {
		t.Errorf("join of a level 1 binary: %v", err)
	}
}
