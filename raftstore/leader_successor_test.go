package raftstore

import (
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore/peer"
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

func TestTransferSkipsAStoppedVoter(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3, 3)
	for _, n := range c.nodes {
		n.cfg.Cluster.ElectionTimeout = 3 * time.Second
		n.begin()
	}
	leader := c.leader()
	leader.applyPolicy(testPolicy())
	c.agree()
	first := leader.cluster.members()[0].nodeID // raft's choice among equal logs
	c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.NodeID() == first })].kill()
	next := c.follower()
	if err := leader.Transfer(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	c.eventually("the voter that is up leads", next.leads)
}

// A successor may have granted a request before its predecessor, whose disk is slow, has noticed the election.
func TestDuringATransferARetryIsDecidedByTheLog(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3, 3)
	for _, n := range c.nodes {
		n.cfg.Cluster.ElectionTimeout = 3 * time.Second
		n.begin()
	}
	leader := c.leader()
	leader.applyPolicy(testPolicy())
	c.agree()
	target := c.follower()
	id := target.NodeID()
	target.kill()
	if err := leader.Transfer(t.Context(), id); err == nil {
		t.Fatal("a stopped node took over")
	}
	if leader.term.Load().transferBegan.Swap(new(time.Now().Add(time.Hour))) == nil { // however slow this test is
		t.Error("the transfer was not recorded")
	}
	// Raft reports a failed transfer just before it accepts entries again.
	c.eventually("the leader accepts writes", func() bool {
		_, err := leader.Do(t.Context(), Request{Op: &admission.Acquire{Pool: "unknown", Tenant: "acme", RequestID: "probe"}})
		return err == nil
	})
	for name, send := range map[string]func(){
		"an idle poll": func() { receive(t, leader.poll(t.Context(), 1, 0)) },
		"a refusal":    func() { leader.do(&admission.Acquire{Pool: "unknown", Tenant: "acme", RequestID: "r"}) },
	} {
		before := leader.index()
		send()
		if leader.index() == before {
			t.Errorf("%s did not go through the log", name)
		}
	}
}

func TestTransferPrefersAHealthyVoter(t *testing.T) {
	up := []peer.Info{{NodeID: "skewed", Last: 8, ClockSkew: 1}, {NodeID: "unready", Last: 9, NotReady: true}, {NodeID: "behind", Last: 6}, {NodeID: "best", Last: 7}}
	for n, want := range map[int]string{2: "unready", 3: "behind", 4: "best"} {
		if got := transferTarget(up[:n]).NodeID; got != want {
			t.Errorf("of the first %d: got %s, want %s", n, got, want)
		}
	}
}
