package raftstore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore/peer"
)

// Cluster configures a store as a member of a cluster: where the other nodes are, and how to
// connect to them.
type Cluster struct {
	// Listener is the peer port, already bound. Store.Close closes it.
	Listener net.Listener
	// Advertise is the host:port at which other members dial the peer port.
	Advertise string
	// GRPCAddr is the host:port of this node's API, as advertised to other members.
	GRPCAddr string
	// TLS returns the configuration for the next connection, so that certificates can rotate. It has
	// the node's certificate and, in ClientCAs, the members' CAs, used in both directions. The
	// certificate names its node by the URI spiffe://DOMAIN/admit/node/NAME, which must not change;
	// host names are ignored. Required, and must be safe for concurrent use.
	TLS func() *tls.Config
	// Join are the peer addresses at which to look for a cluster. This node's own
	// may be among them. A DNS name stands for up to 32 of its addresses.
	Join []string
	// Expect is how many nodes without a cluster must see each other to bootstrap one. With 0 this
	// node only joins an existing cluster; with 1 it can bootstrap by itself. It is ignored if the node has
	// data or finds a cluster at Join.
	Expect int
	// ElectionTimeout is how long a leader may be silent before the others elect a new one. Most other
	// protocol timeouts are derived from it. The default is 1 s; raise it for slow machines.
	ElectionTimeout time.Duration
	// KeepSlowLeader stops this node from transferring leadership when its disk is much slower than the others'.
	KeepSlowLeader bool
}

// Leader identifies the cluster's leader. It is zero if no leader is known.
type Leader struct {
	NodeID string
	// GRPCAddr is the address of the leader's API, or "" if that is not known yet.
	GRPCAddr string
}

// Member is one node of the cluster.
type Member struct {
	NodeID string
	// PeerAddr and GRPCAddr are the addresses of the member's peer port and API. Both are empty in
	// single-node mode. GRPCAddr may be empty for a member that this node has had no contact with.
	PeerAddr, GRPCAddr string
	// Voter reports whether the member counts towards a quorum. A new member does not until it is promoted,
	// normally once it has caught up.
	Voter  bool
	Leader bool
	// Reachable reports whether the member responded to this query. LastContact is the time since this
	// node last heard from it, or -1 if it never has.
	Reachable   bool
	LastContact time.Duration
	// Applied is the index of the last log entry that the member had applied when it responded.
	Applied uint64
	// Digest is the hash of its results up to Applied, or nil if it reported none. Members with the
	// same Applied and different digests have diverged.
	Digest *uint64
	// MaxLevel is the highest feature level that its binary supports, or 0 if it is unreachable.
	MaxLevel admission.FeatureLevel
	// HoldsLevel is its Config.HoldLevel.
	HoldsLevel bool
	// NotReady is set if the member reported that it has no leader, has not caught up or cannot commit. The leader
	// also sets it for a reachable member that does not keep up with the log.
	NotReady bool
	// ClockSkew is how far the member reported its wall clock to be ahead of the cluster's, or 0 if that is
	// within 5 s.
	ClockSkew time.Duration
}

// validate checks the cluster settings. A nil Cluster is valid, and means single-node mode.
func (c *Cluster) validate() error {
	if c == nil {
		return nil
	}
	host, _, err := net.SplitHostPort(c.Advertise)
	switch ip := net.ParseIP(host); {
	case err != nil:
		return fmt.Errorf("invalid peer address: %w", err)
	case host == "", ip != nil && ip.IsUnspecified():
		return fmt.Errorf("peer address %s cannot be dialed by other nodes; advertise a specific host and port", c.Advertise)
	case c.Listener == nil:
		return errors.New("a cluster member requires a peer listener")
	case c.TLS == nil:
		return errors.New("a cluster member requires a peer TLS configuration")
	}
	_, err = c.name()
	return err
}

// name returns the node name in this node's peer certificate.
func (c *Cluster) name() (string, error) {
	name, err := peer.OwnName(c.TLS())
	if err != nil {
		return "", fmt.Errorf("open the peer port: %w", err)
	}
	return name, nil
}
