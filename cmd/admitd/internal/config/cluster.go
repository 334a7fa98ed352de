package config

import (
	"slices"
	"time"
)

const (
	// maxBootstrapExpect is the maximum bootstrap_expect. A larger cluster commits more slowly.
	maxBootstrapExpect = 9
	// maxJoinAddrs limits the addresses in join. A few members are enough to find the rest.
	maxJoinAddrs = 32

	minElectionTimeout = 100 * time.Millisecond
	maxElectionTimeout = time.Minute
)

// checkCluster validates the cluster settings. In single-node mode, it rejects those that need peer_addr.
func (c Config) checkCluster(wrong *problems) {
	if !c.Clustered() {
		c.checkSingleNode(wrong)
		return
	}
	for _, f := range []struct{ key, file string }{{"peer_ca", c.PeerCA}, {"peer_cert", c.PeerCert}, {"peer_key", c.PeerKey}} {
		if f.file == "" {
			wrong.add(f.key, "is required with peer_addr: nodes always use mutual TLS; create the files with admitctl certs init")
		}
	}
	c.checkAdvertised(wrong)
	c.checkJoin(wrong)
	if c.ElectionTimeout < minElectionTimeout || c.ElectionTimeout > maxElectionTimeout {
		wrong.add("election_timeout", "is %s, must be from %s to %s", c.ElectionTimeout, minElectionTimeout, maxElectionTimeout)
	}
}

func (c Config) checkSingleNode(wrong *problems) {
	for _, s := range []struct {
		key string
		set bool
	}{
		{"peer_advertise", c.PeerAdvertise != ""},
		{"grpc_advertise", c.GRPCAdvertise != ""},
		{"join", len(c.Join) > 0},
		{"bootstrap_expect", c.BootstrapExpect != 0},
		{"peer_ca", c.PeerCA != ""},
		{"peer_cert", c.PeerCert != ""},
		{"peer_key", c.PeerKey != ""},
	} {
		if s.set {
			wrong.add(s.key, "needs peer_addr")
		}
	}
}

// checkAdvertised requires peer and gRPC addresses that the other members can dial.
func (c Config) checkAdvertised(wrong *problems) {
	peer := c.checkDialable(wrong, "peer_addr", WithPeerPort(c.PeerAddr), "peer_advertise", WithPeerPort(c.PeerAdvertise))
	grpc := c.checkDialable(wrong, "grpc_addr", c.GRPCAddr, "grpc_advertise", c.GRPCAdvertise)
	if peer != "" && grpc != "" && !isLoopback(peer) && isLoopback(grpc) {
		wrong.add("grpc_addr", "%s is unreachable for nodes that connect to %s and forward calls here; set grpc_addr or grpc_advertise", grpc, peer)
	}
}

// checkDialable validates a listen address, bound, and its optional advertised address, told. It
// returns the host that other nodes will dial, or "" if they cannot.
func (c Config) checkDialable(wrong *problems, boundKey, bound, toldKey, told string) (host string) {
	host, _, err := splitAddr(bound)
	if err != nil {
		if boundKey != "grpc_addr" { // checkPorts reports an invalid grpc_addr
			wrong.add(boundKey, "%w", err)
		}
		return ""
	}
	if told != "" {
		var port string
		if host, port, err = splitAddr(told); err != nil {
			wrong.add(toldKey, "%w", err)
			return ""
		}
		if port == "0" || isWildcardHost(host) {
			wrong.add(toldKey, "%q is not dialable by other nodes; use a specific host and port", told)
			return ""
		}
		return host
	}
	if isWildcardHost(host) {
		wrong.add(toldKey, "is required, because %s is %q, which other nodes cannot dial", boundKey, bound)
		return ""
	}
	return host
}

func (c Config) checkJoin(wrong *problems) {
	if len(c.Join) > maxJoinAddrs {
		wrong.add("join", "has %d addresses, the limit is %d", len(c.Join), maxJoinAddrs)
	}
	for _, addr := range c.Join {
		host, port, err := splitAddr(WithPeerPort(addr))
		switch {
		case err != nil:
			wrong.add("join", "%w", err)
		case port == "0" || isWildcardHost(host):
			wrong.add("join", "%q is not dialable; use a specific host and port", addr)
		}
	}
	if len(slices.Compact(slices.Sorted(slices.Values(c.Join)))) != len(c.Join) {
		wrong.add("join", "contains a duplicate address")
	}
	switch {
	case c.BootstrapExpect < 0 || c.BootstrapExpect > maxBootstrapExpect:
		wrong.add("bootstrap_expect", "is %d, must be from 0 to %d", c.BootstrapExpect, maxBootstrapExpect)
	case c.BootstrapExpect > 1 && len(c.Join) == 0:
		wrong.add("bootstrap_expect", "is %d, but join is empty; list the other nodes in join", c.BootstrapExpect)
	case c.BootstrapExpect > 1 && len(c.Join) >= 2*c.BootstrapExpect:
		wrong.add("bootstrap_expect", "is %d, must be a majority of the %d nodes in join, or they could bootstrap separate clusters",
			c.BootstrapExpect, len(c.Join))
	}
}
