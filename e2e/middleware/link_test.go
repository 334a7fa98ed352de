package middleware

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// startLink relays connections to a node. Requests take the latency, and responses wait while delayed is locked.
func startLink(t *testing.T, node string, latency time.Duration, delayed *sync.Mutex) (addr string) {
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
				go pipe(slowConn{up, latency}, app)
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

type slowConn struct {
	net.Conn
	latency time.Duration
}

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(c.latency)
	return c.Conn.Write(b)
}
