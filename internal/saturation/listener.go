package saturation

import (
	"container/list"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Listener wraps l to keep at most n connections open; further ones wait. Unlike
// netutil.LimitListener, it calls Reached when it is full, and again each second while
// it stays full. An HTTP server sets TrackIdle as its ConnState, and a gRPC server calls MarkIdle.
func (m *Monitor) Listener(l net.Listener, limit Limit, n int) net.Listener {
	return &listener{Listener: l, full: func() { m.Reached(limit) }, open: make(chan struct{}, n), closed: make(chan struct{})}
}

type listener struct {
	net.Listener
	full         func()
	open, closed chan struct{}
	closing      sync.Once

	mu sync.Mutex
	// idle has the connections that were last seen without a call, the longest idle first.
	idle list.List
}

func (l *listener) Accept() (net.Conn, error) {
	if !l.awaitRoom() {
		return nil, net.ErrClosed
	}
	c, err := l.Listener.Accept()
	if err != nil {
		<-l.open
		return nil, err
	}
	return &conn{Conn: c, listener: l}, nil
}

func (l *listener) awaitRoom() bool {
	for {
		if len(l.open) == cap(l.open) {
			l.full()
			l.closeIdle()
		}
		select {
		case l.open <- struct{}{}:
			return true
		case <-l.closed:
			return false
		case <-time.After(time.Second):
		}
	}
}

func (l *listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

type conn struct {
	net.Conn
	listener *listener
	closed   atomic.Bool
	// idle is its place in listener.idle, or nil. The listener's lock guards it and the fields below.
	idle      *list.Element
	idleSince time.Time
	user      User
}

func (c *conn) Close() error {
	err := c.Conn.Close()
	if !c.closed.Swap(true) {
		c.setIdle(false, nil)
		<-c.listener.open
	}
	return err
}
