package raftstore

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Every failure that raft sees doubles its backoff.
func TestReplicationFailureIsHeldWhileFollowerIsDown(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader, follower := c.leader(), c.follower()
	member, err := leader.member(follower.NodeID())
	if err != nil {
		t.Fatal(err)
	}
	follower.kill()
	req := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.NodeID())},
		Term:      leader.raft.CurrentTerm(), PrevLogEntry: 1,
	}
	failed := make(chan error, 1)
	go func() {
		failed <- leader.cluster.transport.AppendEntries(member.ID, member.Address, req, &raft.AppendEntriesResponse{})
	}()
	time.Sleep(testElectionTimeout)
	if len(failed) > 0 && leader.raft.State() == raft.Leader && leader.raft.CurrentTerm() == req.Term {
		t.Error("raft saw a failure while the follower was down")
	}
	follower.comeBack()
	c.eventually("the request returns", func() bool { return len(failed) > 0 })
	c.agree()
}
