//go:build !race

// The race detector reports hashicorp/raft#681 when a member's address changes.

package raftstore

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/net/dns/dnsmessage"

	"github.com/admitd/admit/raftstore/peer"
)

// startDNS returns a resolver whose server, on loopback, resolves every name to ips.
func startDNS(t *testing.T, ips []string) *net.Resolver {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() { conn.Close(); serving.Wait() })
	serving.Go(func() {
		for buf := make([]byte, 1500); ; {
			n, from, err := conn.ReadFrom(buf)
			var m dnsmessage.Message
			if err != nil || m.Unpack(buf[:n]) != nil {
				return
			}
			m.Response, m.Authoritative = true, true
			for _, ip := range ips {
				if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
					m.Answers = append(m.Answers, dnsmessage.Resource{
						Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
						Body:   &dnsmessage.AResource{A: netip.MustParseAddr(ip).As4()},
					})
				}
			}
			response, _ := m.Pack()
			conn.WriteTo(response, from)
		}
	})
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", conn.LocalAddr().String())
	}}
}

// startBehindName starts the nodes on one port of ips, with a single name in Join.
func (c *testCluster) startBehindName(ips ...string) {
	resolver, port := startDNS(c.t, ips), "0"
	for i, n := range c.nodes {
		cfg := n.cfg.Cluster
		cfg.Listener.Close()
		cfg.Listener = listen(c.t, net.JoinHostPort(ips[i], port))
		cfg.Advertise = cfg.Listener.Addr().String()
		_, port, _ = net.SplitHostPort(cfg.Advertise)
		cfg.Join, n.cfg.resolver = []string{"admit.test.:" + port}, resolver
	}
	for _, n := range c.nodes {
		n.begin()
	}
}

func TestNodesBootstrapAndMoveBehindOneNameWithoutRaceDetector(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3, 3)
	c.startBehindName("127.0.7.1", "127.0.7.2", "127.0.7.3")
	c.leader()
	c.agree()
	for _, n := range c.nodes {
		n.kill()
	}
	c.startBehindName("127.0.8.1", "127.0.8.2", "127.0.8.3")
	for _, n := range c.nodes {
		c.eventually("the new address is stored", func() bool {
			return n.Ready() && slices.ContainsFunc(n.servers(), func(s raft.Server) bool {
				return s.Address == peer.Target(n.NodeID(), n.cfg.Cluster.Advertise)
			})
		})
	}
	c.agree()
}

func TestNameWithHostsForTwoClustersBootstrapsNoneWithoutRaceDetector(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 4, 2)
	c.startBehindName("127.0.9.1", "127.0.9.2", "127.0.9.3", "127.0.9.4")
	time.Sleep(2 * testElectionTimeout)
	for _, n := range c.nodes {
		if id := n.ident.Get().ClusterID; id != "" {
			t.Errorf("%s is in cluster %s", n.NodeID(), id)
		}
	}
}
