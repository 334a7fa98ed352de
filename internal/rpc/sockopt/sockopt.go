// Package sockopt sets the TCP options that detect a dead remote end. Without them the
// kernel retransmits for about 15 minutes, while the connection counts against its limit.
package sockopt

import (
	"net"
	"syscall"
	"time"
)

// Options are the settings of one kind of connection.
type Options struct {
	// KeepAlive probes an idle connection.
	KeepAlive net.KeepAliveConfig
	// UserTimeout is how long sent data or probes may go unacknowledged (Linux only).
	UserTimeout time.Duration
}

// Peer returns the options for connections between cluster members.
func Peer() Options {
	return Options{net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3}, 10 * time.Second}
}

// API returns the options for connections from clients. Several probes fit into the
// timeout, so that one lost packet does not close an idle connection.
func API() Options {
	return Options{net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 2 * time.Second, Count: 5}, 20 * time.Second}
}

// Listener applies the options to each connection that l accepts. It must be the innermost
// wrapper: others, such as one that limits connections, hide the socket from it and from gRPC.
func (o Options) Listener(l net.Listener) net.Listener { return listener{l, o} }

type listener struct {
	net.Listener
	options Options
}

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.options.Apply(conn)
	}
	return conn, err
}

// Apply sets the options if conn is a *net.TCPConn. It ignores errors: the connection
// works without them.
func (o Options) Apply(conn net.Conn) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	_ = tcp.SetKeepAliveConfig(o.KeepAlive)
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = setUserTimeout(raw, o.UserTimeout)
	}
}

// Dialer returns a dialer with the options. from may be nil.
func (o Options) Dialer(from net.Addr) *net.Dialer {
	return &net.Dialer{LocalAddr: from, KeepAliveConfig: o.KeepAlive, Control: func(_, _ string, c syscall.RawConn) error {
		return setUserTimeout(c, o.UserTimeout)
	}}
}
