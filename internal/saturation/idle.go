package saturation

import (
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

// minIdle spares a connection that is in steady use, whose next request may be on its way.
const minIdle = time.Second

// TrackIdle is an http.Server's ConnState for a Monitor.Listener. A full listener then closes its longest idle
// connection, so that a client which leaks them locks nobody out.
func TrackIdle(c net.Conn, state http.ConnState) {
	if secured, ok := c.(*tls.Conn); ok {
		c = secured.NetConn()
	}
	own, ok := c.(*conn)
	if !ok {
		return
	}
	l := own.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	if own.idle != nil {
		l.idle.Remove(own.idle)
		own.idle = nil
	}
	if state == http.StateIdle {
		own.idle, own.idleSince = l.idle.PushBack(own), time.Now()
	}
}

func (l *listener) closeIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := l.idle.Front()
	if first == nil {
		return
	}
	if c := first.Value.(*conn); time.Since(c.idleSince) >= minIdle {
		l.idle.Remove(first)
		c.idle = nil
		_ = c.Close() // its server sees that, and reports no error
	}
}
