package sidecar

import (
	"errors"
	"net"
	"syscall"
)

// peerListener adds the worker's process ID to the remote address of each connection,
// because gRPC shows a stats handler only a connection's addresses.
type peerListener struct{ net.Listener }

type peerConn struct {
	net.Conn
	addr peerAddr
}

type peerAddr struct {
	net.Addr
	pid int
}

func (l peerListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &peerConn{c, peerAddr{c.RemoteAddr(), peerPID(c.(*net.UnixConn))}}, nil
}

func (c *peerConn) RemoteAddr() net.Addr { return c.addr }

// exited reports whether a process is known to have ended. A pid of 0 is unknown.
func exited(pid int) bool {
	return pid > 0 && (errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) || zombie(pid))
}
