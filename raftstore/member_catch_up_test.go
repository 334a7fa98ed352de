package raftstore

import (
	"sync"
	"testing"
)

func TestAFollowerThatFallsBehindIsNotReady(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader, follower := c.leader(), c.follower()
	follower.waitReady()

	follower.fsm.mu.Lock() // it still hears the leader and stores entries, but applies none
	resume := sync.OnceFunc(follower.fsm.mu.Unlock)
	defer resume()
	leader.applyPolicy(testPolicy())
	written := leader.index()
	c.eventually("the follower is not ready", func() bool { return !follower.Ready() && follower.Leader().NodeID != "" })

	resume()
	follower.waitReady()
	if got := follower.index(); got < written {
		t.Errorf("ready at entry %d of %d", got, written)
	}
}

func TestAMemberWithoutALeaderReportsThatItIsNotReady(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 5)
	notReady := func(n *node) (count int) {
		members, err := n.Members(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range members {
			if m.NotReady {
				count++
			}
		}
		return count
	}
	for _, n := range c.nodes {
		n.waitReady()
	}
	c.eventually("all are ready", func() bool { return notReady(c.nodes[0]) == 0 })
	for _, n := range c.nodes[2:] {
		n.kill()
	}
	c.eventually("the two that are left are not ready", func() bool { return notReady(c.nodes[0]) == 2 })
}
