package saturation

import (
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

// A full Monitor.Listener closes its longest idle connection, so that a client which leaks them locks nobody out.

// minIdle spares a connection that is in steady use, whose next request may be on its way.
const minIdle = time.Second

// localAddr leads from a call back to its connection, of which gRPC reveals only the addresses.
type localAddr struct {
	net.Addr
	conn *conn
}

func (c *conn) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c} }

// User is the server's state of a connection.
type User interface {
	// Busy reports whether closing the connection would end a call or a permit.
	Busy() bool
}

// TrackIdle is an http.Server's ConnState for a Monitor.Listener.
func TrackIdle(c net.Conn, state http.ConnState) {
	if secured, ok := c.(*tls.Conn); ok {
		c = secured.NetConn()
	}
	if own, ok := c.(*conn); ok {
		own.setIdle(state == http.StateIdle, nil)
	}
}

// MarkIdle records that the gRPC connection with that local address has just opened, or ended its last call.
// A full listener asks user again before it closes the connection.
func MarkIdle(local net.Addr, user User) {
	if own, ok := local.(localAddr); ok {
		own.conn.setIdle(true, user)
	}
}

func (c *conn) setIdle(idle bool, user User) {
	l := c.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !idle || c.closed.Load():
		c.leaveIdle()
	case c.idle == nil:
		c.idle = l.idle.PushBack(c)
	default:
		l.idle.MoveToBack(c.idle)
	}
	c.idleSince, c.user = time.Now(), user
}

func (c *conn) leaveIdle() {
	if c.idle != nil {
		c.listener.idle.Remove(c.idle)
		c.idle = nil
	}
}

func (l *listener) closeIdle() {
	for {
		c, user := l.takeIdle()
		if c == nil {
			return
		}
		if user == nil || !user.Busy() {
			_ = c.Close() // its server sees that, and reports no error
			return
		}
	}
}

// takeIdle removes the longest idle connection from the list, unless it may still be in use.
func (l *listener) takeIdle() (*conn, User) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := l.idle.Front()
	if first == nil {
		return nil, nil
	}
	c := first.Value.(*conn)
	if time.Since(c.idleSince) < minIdle {
		return nil, nil
	}
	c.leaveIdle()
	return c, c.user
}
