package raftstore

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// markLate has the leader record that a follower's last write was slow, long enough ago to be otherwise forgotten.
func markLate(leader, follower *node) {
	timeout := leader.cfg.Cluster.ElectionTimeout
	leader.cluster.progress.storedIn(raft.ServerID(follower.NodeID()), leader.running().CurrentTerm(), 2*timeout, timeout, time.Now().Add(-time.Hour))
}

// startQuietCluster returns three voters that agree. Their election timeout outlasts the pauses of a busy machine.
func startQuietCluster(t *testing.T) (c *testCluster, leader *node, followers []*node) {
	c = newTestCluster(t, 3, 3)
	for _, n := range c.nodes {
		n.cfg.Cluster.ElectionTimeout = 3 * time.Second
		n.begin()
	}
	leader = c.leader()
	leader.applyPolicy(testPolicy())
	c.agree()
	return c, leader, slices.DeleteFunc(c.running(), func(n *node) bool { return n == leader })
}

func TestALateVoterCountsAgainOnlyAfterAFasterWrite(t *testing.T) {
	t.Parallel()
	c, leader, followers := startQuietCluster(t)
	id := raft.ServerID(followers[0].NodeID())
	var before uint64
	c.eventually("it does not count", func() bool {
		before = leader.index()
		markLate(leader, followers[0])
		return !leader.keepsUp(id) && !leader.dependable(id)
	})
	c.eventually("it counts again", func() bool {
		counts := leader.keepsUp(id)
		if counts && leader.running().LastIndex() == before { // the response to an earlier write was still on its way
			markLate(leader, followers[0])
		}
		return counts && leader.index() > before
	})
}

func TestRemovalNeedsAVoterThatHasStoredThisTerm(t *testing.T) {
	t.Parallel()
	c, old, followers := startQuietCluster(t)
	followers[1].kill()
	if err := old.Transfer(t.Context(), followers[0].NodeID()); err != nil {
		t.Fatal(err)
	}
	c.eventually("the other voter leads", followers[0].leads)
	// The stopped voter was in contact a moment ago, and its lag starts anew with the term.
	if err := followers[0].Remove(t.Context(), old.NodeID()); !errors.Is(err, ErrMembership) {
		t.Errorf("got %v, want a refusal", err)
	}
}
