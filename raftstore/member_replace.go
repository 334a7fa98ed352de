package raftstore

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/admitd/admit/raftstore/peer"
)

// removeReplaced removes the members that a caught-up learner replaces, and reports whether
// none is left. Promoting it next to them would enlarge the quorum and add no tolerance.
func (m *membership) removeReplaced(ctx context.Context, learner peer.Info, others []peer.Info) bool {
	for _, id := range replacedBy(learner, m.s.servers(), append([]peer.Info{m.info()}, others...)) {
		if _, ago, known := m.port.Book().Find(id); known && ago < healthyFor*m.cfg.ElectionTimeout {
			return false // it may be restarting
		}
		err := m.within(ctx, func(ctx context.Context) error { return m.s.Remove(ctx, id) })
		m.log("removing a replaced member", id, err)
		if err != nil {
			return false
		}
	}
	return true
}

// replacedBy returns the unreachable members with the learner's certificate name. Where
// running nodes share that name it identifies nobody, so the address must match too.
func replacedBy(learner peer.Info, members []raft.Server, reachable []peer.Info) (ids []string) {
	name := peer.NameOf(learner.NodeID)
	shared := slices.ContainsFunc(reachable, func(in peer.Info) bool {
		return in.NodeID != learner.NodeID && peer.Owns(name, in.NodeID)
	})
	for _, m := range members {
		id := string(m.ID)
		if peer.Owns(name, id) && !sees(reachable, id) && (!shared || peer.AddrOf(m.Address) == learner.PeerAddr) {
			ids = append(ids, id)
		}
	}
	return ids
}
