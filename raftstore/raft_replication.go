package raftstore

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/admitd/admit/raftstore/peer"
)

// replicationTransport changes when a leader sends to its followers.
//
// While the leader is stalled it sends nothing, so that they elect another.
// Raft's heartbeats need no commit and would keep it in office.
//
// It reports a failed request only when the follower responds again. Raft sleeps for up
// to 10 s after repeated failures and cannot be woken, so a follower that had just
// returned would not count towards a quorum for that long.
type replicationTransport struct {
	*peer.Transport
	s *Store
}

func (t replicationTransport) AppendEntries(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	err := t.send(id, addr, req, resp)
	// Heartbeats have their own, short backoff.
	if heartbeat := req.PrevLogEntry == 0 && len(req.Entries) == 0; err != nil && !heartbeat {
		t.awaitFollower(id, req.RPCHeader, req.Term)
	}
	return err
}

func (t replicationTransport) InstallSnapshot(
	id raft.ServerID, addr raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	err := t.Transport.InstallSnapshot(id, addr, req, resp, data)
	if err != nil {
		t.awaitFollower(id, req.RPCHeader, req.Term)
	}
	return err
}

func (t replicationTransport) send(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if t.s.stall.active() {
		return errStalled
	}
	return t.Transport.AppendEntries(id, addr, req, resp)
}

// awaitFollower sends heartbeats until the follower responds or raft needs the calling
// goroutine back. A leadership transfer does: it would hang on a blocked one.
func (t replicationTransport) awaitFollower(id raft.ServerID, header raft.RPCHeader, term uint64) {
	r := t.s.running()
	tick := time.NewTicker(t.s.cfg.electionTimeout() / 10)
	defer tick.Stop()
	for r != nil && r.State() == raft.Leader && r.CurrentTerm() == term && len(t.s.changing) == 0 {
		member, err := t.s.member(string(id))
		if err != nil {
			return
		}
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: header, Term: term}
		if t.send(id, member.Address, heartbeat, &raft.AppendEntriesResponse{}) == nil {
			return
		}
		select {
		case <-tick.C:
		case <-t.s.closing:
			return
		}
	}
}
