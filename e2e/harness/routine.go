package harness

import (
	"slices"
	"strings"
	"syscall"
)

// Reload sends SIGHUP to the node.
func (n *Node) Reload() { n.process.signal(syscall.SIGHUP) }

// Reload sends SIGHUP to the sidecar.
func (s *Sidecar) Reload() { s.process.signal(syscall.SIGHUP) }

// ChangePeerAddrs gives every member a new peer address for its next start, and lists
// only those in join.
func (c *Cluster) ChangePeerAddrs() {
	c.t.Helper()
	set := func(n *Node, flag, value string) { n.settings[slices.Index(n.settings, flag)+1] = value }
	for i, n := range c.Nodes {
		addr := freeAddr(c.t, memberIP(i))
		c.peers[i] = c.Net.proxy(i, addr)
		set(n, "--peer-addr", addr)
		set(n, "--peer-advertise", c.peers[i])
	}
	for _, n := range c.Nodes {
		set(n, "--join", strings.Join(c.peers, ","))
	}
}
