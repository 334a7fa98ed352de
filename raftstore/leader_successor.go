package raftstore

import (
	"cmp"
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/admitd/admit/raftstore/peer"
)

// electSuccessor has the voter with the longest log start an election. A leader that
// removes itself only steps down, and writes would stall until the others time out.
// That remains the fallback if this fails.
func (m *membership) electSuccessor() {
	var voters []place
	for _, v := range m.s.voters() {
		voters = append(voters, place{string(v.ID), peer.AddrOf(v.Address)})
	}
	ctx, cancel := context.WithTimeout(m.ctx, m.cfg.ElectionTimeout/2)
	defer cancel()
	up := m.ask(ctx, voters)
	if len(up) == 0 {
		return
	}
	next := slices.MaxFunc(up, func(a, b peer.Info) int { return cmp.Compare(a.Last, b.Last) })
	req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	err := m.transport.TimeoutNow(raft.ServerID(next.NodeID), peer.Target(next.NodeID, next.PeerAddr), req, &raft.TimeoutNowResponse{})
	if err != nil {
		m.s.log.Warn("failed to transfer leadership", "member", next.NodeID, "error", err)
	}
}
