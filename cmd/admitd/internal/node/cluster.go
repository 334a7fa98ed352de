package node

import (
	"context"
	"fmt"
	"net"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/raftstore"
)

// cluster returns the store's configuration for talking to other members, or nil in single-node
// mode.
func (n *Node) cluster() *raftstore.Cluster {
	if !n.cfg.Clustered() {
		return nil
	}
	join := make([]string, len(n.cfg.Join))
	for i, addr := range n.cfg.Join {
		join[i] = config.WithPeerPort(addr)
	}
	return &raftstore.Cluster{
		Listener:        n.peerListener,
		Advertise:       advertised(config.WithPeerPort(n.cfg.PeerAdvertise), config.WithPeerPort(n.cfg.PeerAddr), n.peerListener),
		GRPCAddr:        advertised(n.cfg.GRPCAdvertise, n.cfg.GRPCAddr, n.grpcListener),
		TLS:             n.security.peerTLS,
		Join:            join,
		Expect:          n.cfg.BootstrapExpect,
		ElectionTimeout: n.cfg.ElectionTimeout,
		KeepSlowLeader:  n.cfg.KeepSlowLeader,
	}
}

// advertised returns the address to give other members: the configured address told, if it is set. Otherwise it
// returns the listen address bound, with port 0 replaced by the listener's port.
func advertised(told, bound string, l net.Listener) string {
	if told != "" {
		return told
	}
	host, port, err := net.SplitHostPort(bound)
	if _, taken, failed := net.SplitHostPort(l.Addr().String()); err == nil && failed == nil && port == "0" {
		return net.JoinHostPort(host, taken)
	}
	return bound
}

// NodeID returns the node's ID, which is stored with its data.
func (n *Node) NodeID() string { return n.store.NodeID() }

// leads reports whether this node is the leader.
func (n *Node) leads() bool { return n.store.Leader().NodeID == n.store.NodeID() }

// Members returns the members of the cluster, as far as this node knows.
func (n *Node) Members(ctx context.Context) ([]raftstore.Member, error) {
	members, err := n.store.Members(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the cluster members: %w", err)
	}
	return members, nil
}
