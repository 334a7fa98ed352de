package harness

import "net"

// route is the member that dialed a connection and the one that accepted it.
type route struct{ from, to int }

// Reject refuses new connections from one member to another, until Heal.
func (n *Network) Reject(from, to int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rejected[route{from, to}] = true
}

// Disconnect closes the connections that one member has opened to another.
func (n *Network) Disconnect(from, to int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for conn, r := range n.conns {
		if r == (route{from, to}) {
			_ = conn.Close()
		}
	}
}

// keep tracks a connection, unless it is to be refused.
func (n *Network) keep(conn net.Conn, r route) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed || n.rejected[r] {
		return false
	}
	n.conns[conn] = r
	return true
}
