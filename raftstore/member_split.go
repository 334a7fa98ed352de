package raftstore

import (
	"time"

	"github.com/admitd/admit/raftstore/internal/disk"
	"github.com/admitd/admit/raftstore/peer"
)

const (
	joinCheckInterval = 30 * time.Second
	splitLogInterval  = time.Minute
)

// watchJoin contacts Cluster.Join until the store closes, so that the handshake finds other
// clusters. Nothing else dials those addresses while there is a leader.
func (m *membership) watchJoin() {
	ticker := time.NewTicker(joinCheckInterval)
	defer ticker.Stop()
	for {
		seeds, _ := m.seeds()
		m.ask(m.ctx, seeds)
		select {
		case <-m.s.closing:
			return
		case <-ticker.C:
		}
	}
}

// reportSplit logs a peer of another cluster. Only the operator knows which cluster is the
// right one, so the node keeps serving.
func (m *membership) reportSplit(other peer.Hello) {
	id := m.s.ident.Get()
	if id.Standing != disk.Member {
		return // no data yet
	}
	m.mu.Lock()
	due := time.Since(m.splitLogged) >= splitLogInterval
	if due {
		m.splitLogged = time.Now()
	}
	m.mu.Unlock()
	if due {
		m.s.log.Error("a peer belongs to another cluster, and both clusters may grant permits; keep one (after a restore or recovery, "+
			"one restored or recovered node) and restart the other nodes with empty data directories, or correct join if the "+
			"clusters are meant to be separate (see docs/operate/recovery.md)",
			"cluster_id", id.ClusterID, "peer_cluster_id", other.ClusterID, "peer", other.NodeID, "peer_addr", other.PeerAddr)
	}
}
