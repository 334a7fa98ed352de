package sidecar

import (
	"context"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/stats"

	"github.com/admitd/admit/internal/saturation"
)

// maxConnections limits the worker connections that are served at once. Further connections wait, or replace idle ones.
const maxConnections = 1024

// connections is a gRPC stats handler that creates a worker for each connection, and notifies the
// table when the connection closes.
type connections struct {
	table *table
	open  atomic.Int64
}

type workerKey struct{}

// workerOf returns the worker whose connection carries the call.
func workerOf(ctx context.Context) *worker {
	w, ok := ctx.Value(workerKey{}).(*worker)
	if !ok { // not expected, because TagConn sees every connection
		return &worker{holds: make(map[*hold]struct{}), gone: true}
	}
	return w
}

// TagConn implements stats.Handler.
func (c *connections) TagConn(ctx context.Context, info *stats.ConnTagInfo) context.Context {
	peer, _ := info.RemoteAddr.(peerAddr)
	w := &worker{holds: make(map[*hold]struct{}), pid: peer.pid}
	w.conn = &workerConn{worker: w, table: c.table, local: info.LocalAddr}
	w.conn.markIdle()
	return context.WithValue(ctx, workerKey{}, w)
}

// workerConn tells the listener whether it may close a worker's connection.
type workerConn struct {
	worker *worker
	table  *table
	local  net.Addr
}

func (c *workerConn) markIdle() { saturation.MarkIdle(c.local, c) }

// Busy implements saturation.User.
func (c *workerConn) Busy() bool {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	return c.worker.streams.Load() > 0 || len(c.worker.holds) > 0
}

// HandleConn implements stats.Handler.
func (c *connections) HandleConn(ctx context.Context, s stats.ConnStats) {
	switch s.(type) {
	case *stats.ConnBegin:
		c.open.Add(1)
	case *stats.ConnEnd:
		c.open.Add(-1)
		c.table.leave(workerOf(ctx))
	}
}

// TagRPC implements stats.Handler.
func (c *connections) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }

// HandleRPC implements stats.Handler.
func (c *connections) HandleRPC(ctx context.Context, s stats.RPCStats) {
	switch s.(type) {
	case *stats.Begin:
		if workerOf(ctx).streams.Add(1) >= maxStreams {
			c.table.metrics.limits.Reached(saturation.Streams)
		}
	case *stats.End:
		if w := workerOf(ctx); w.streams.Add(-1) == 0 && w.conn != nil {
			w.conn.markIdle()
		}
	}
}
