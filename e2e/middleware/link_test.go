package middleware

import (
	"io"
	"net"
	"sync"
	"testing"
)

// startLink relays connections to a node. Its responses wait while delayed is locked.
func startLink(t *testing.T, node string, delayed *sync.Mutex) (addr string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = l.Close() })
	pipe := func(to io.WriteCloser, from net.Conn) {
		defer to.Close()
		_, _ = io.Copy(to, from) // until either side closes
	}
	go func() {
		for app, err := l.Accept(); err == nil; app, err = l.Accept() {
			if up, err := net.Dial("tcp", node); err == nil {
				go pipe(up, app)
				go pipe(delayedConn{app, delayed}, up)
			}
		}
	}()
	return l.Addr().String()
}

type delayedConn struct {
	net.Conn
	delayed *sync.Mutex
}

func (c delayedConn) Write(b []byte) (int, error) {
	c.delayed.Lock()
	defer c.delayed.Unlock()
	return c.Conn.Write(b)
}
