// Package stopctx provides a context that knows whether its user has seen it end.
//
// A handler that returns nil after a request to stop may have finished, or may have returned early. It cannot have
// returned early if it never saw the request. Err is a call, which is easy to notice. To notice a receive from Done,
// the channel gets one element before it is closed: if that element is gone, someone has received.
//
// A derived context asks for Err when it ends with this one, so it counts as seeing.
package stopctx

import (
	"context"
	"sync"
)

// Context ends with its parent. Watching the parent does not count as seeing.
type Context struct {
	context.Context

	mu sync.Mutex
	// done and detach are nil until Done is called, which short work often never does.
	done         chan struct{}
	detach       func() bool
	closed, read bool
}

// New returns a context for a handler.
func New(parent context.Context) *Context { return &Context{Context: parent} }

// Done implements context.Context.
func (c *Context) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done == nil {
		c.done = make(chan struct{}, 1)
		c.detach = context.AfterFunc(c.Context, c.close)
	}
	if c.Context.Err() != nil {
		c.closeLocked()
	}
	return c.done
}

// Err implements context.Context.
func (c *Context) Err() error {
	err := c.Context.Err()
	if err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.read = true
		c.closeLocked()
	}
	return err
}

// AfterFunc lets package context derive from c without a goroutine.
func (c *Context) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(c.Context, f) }

// Seen reports whether the context's end has been seen.
func (c *Context) Seen() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.read || c.closed && len(c.done) == 0
}

// End calls cancel, which must end the parent. It saves the goroutine that would close Done.
func (c *Context) End(cancel context.CancelCauseFunc) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detach != nil {
		c.detach()
	}
	cancel(nil)
	c.closeLocked()
}

func (c *Context) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeLocked()
}

func (c *Context) closeLocked() {
	if c.done != nil && !c.closed {
		c.closed = true
		c.done <- struct{}{}
		close(c.done)
	}
}
