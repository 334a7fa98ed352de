package raftstore

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/admitd/admit/raftstore/peer"
)

func TestReplacedDiskRestoresFaultTolerance(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.leader().applyPolicy(testPolicy())
	replaced := c.follower()
	replaced.kill()
	replaced.wipe()
	replaced.comeBack()
	// A member that has not heard of the promotion refuses the new disk its vote.
	for _, n := range c.nodes {
		c.eventually("every member knows that the new disk votes", func() bool {
			m, err := n.member(replaced.NodeID())
			return err == nil && m.Suffrage == raft.Voter
		})
	}
	if members := replaced.servers(); len(members) != 3 {
		t.Fatalf("members: %v, want three", members)
	}
	c.leader().kill()
	c.leader().mustAcquire("acme")
}

func TestReplacedBy(t *testing.T) {
	t.Parallel()
	learner := peer.Info{NodeID: "n-new", PeerAddr: "here"}
	for _, c := range []struct{ name, members, up, want string }{
		{"new address", "n-a@there m-a@there", "m-a", "n-a"},
		{"replaced twice", "n-a@here n-b@here", "", "n-a n-b"},
		{"other names", "m-a@here n-1-a@here", "", ""},
		{"still running", "n-a@here", "n-a", ""},
		{"shared certificate", "n-a@there n-b@elsewhere n-c@here", "n-a", "n-c"},
	} {
		var members []raft.Server
		for _, target := range strings.Fields(c.members + " n-new@here") {
			id, _, _ := strings.Cut(target, "@")
			members = append(members, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(target)})
		}
		if got := strings.Join(replacedBy(learner, members, []peer.Info{learner, {NodeID: c.up}}), " "); got != c.want {
			t.Errorf("%s: replaces %q, want %q", c.name, got, c.want)
		}
	}
}
