package sidecar

import "context"

// maxIdleGoroutines is the maximum number of idle goroutines in a pool.
const maxIdleGoroutines = 256

// goroutinePool reuses goroutines, because a new one would have to grow its stack for each call. That
// saves about 20% of the sidecar's CPU time per permit on a session.
type goroutinePool struct {
	next chan func()
	idle chan struct{} // has one element for each idle goroutine
	over context.Context
}

// newGoroutinePool returns a goroutine pool whose idle goroutines exit when the context ends.
func newGoroutinePool(over context.Context) *goroutinePool {
	return &goroutinePool{next: make(chan func()), idle: make(chan struct{}, maxIdleGoroutines), over: over}
}

func (c *goroutinePool) do(f func()) {
	select {
	case c.next <- f:
	default:
		go c.work(f)
	}
}

func (c *goroutinePool) work(f func()) {
	for f != nil {
		f()
		f = c.await()
	}
}

// await returns the next task, or nil if the pool has stopped or enough goroutines are idle.
func (c *goroutinePool) await() func() {
	select {
	case c.idle <- struct{}{}:
	default:
		return nil
	}
	defer func() { <-c.idle }()
	select {
	case f := <-c.next:
		return f
	case <-c.over.Done():
		return nil
	}
}
