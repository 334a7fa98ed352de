package raftstore

import (
	"slices"
	"testing"
	"time"
)

func TestRemovedLeaderStartsTheElection(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3, 3)
	for _, n := range c.nodes {
		n.cfg.Cluster.ElectionTimeout = 3 * time.Second
		n.begin()
	}
	leader := c.leader()
	leader.applyPolicy(testPolicy())
	c.agree()
	others := slices.DeleteFunc(c.running(), func(n *node) bool { return n == leader })
	for _, n := range others { // they never time out
		cfg := n.running().ReloadableConfig()
		cfg.HeartbeatTimeout, cfg.ElectionTimeout = time.Hour, time.Hour
		if err := n.running().ReloadConfig(cfg); err != nil {
			t.Fatal(err)
		}
	}
	if err := leader.Remove(t.Context(), leader.NodeID()); err != nil {
		t.Fatal(err)
	}
	c.eventually("another node leads", func() bool { return slices.ContainsFunc(others, (*node).leads) })
}
