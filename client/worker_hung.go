package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// grace is how long a handler has to return. admit gives its slot to another job as long after max_hold.
	grace = 5 * time.Second
	// hungDrain is how long the other jobs may delay the restart of a worker with too many hung handlers.
	hungDrain = 10 * time.Second
	// hungPerSlot times the concurrency is the number of abandoned handlers that stops a worker.
	hungPerSlot = 10
)

// errHung ends a run, because only a new process gets rid of hung goroutines.
var errHung = errors.New("too many handlers are hung")

// pollAndDrain claims until ctx ends or too many handlers are hung, and then waits for the others.
func (r *run) pollAndDrain(ctx context.Context, interrupt context.CancelCauseFunc) error {
	ctx, r.halt = context.WithCancelCause(ctx)
	defer r.halt(nil)
	defer r.awaitReleases()
	err := r.poll(ctx)
	if cause := context.Cause(ctx); errors.Is(cause, errHung) {
		r.drainBriefly(interrupt)
		return cause
	}
	r.working.Wait()
	return err
}

// drainBriefly interrupts the handlers after hungDrain, and leaves behind those that ignore it.
func (r *run) drainBriefly(interrupt context.CancelCauseFunc) {
	defer time.AfterFunc(hungDrain, func() { interrupt(ErrDrained) }).Stop()
	busy, idle := context.WithTimeout(context.Background(), hungDrain+grace)
	go func() {
		defer idle()
		r.working.Wait()
	}()
	<-busy.Done()
}

// start works on a batch, which keeps its slots until it is released or abandoned.
func (r *run) start(ctx context.Context, batch []*Claim) {
	r.working.Add(1)
	vacate := sync.OnceFunc(func() {
		r.free(len(batch))
		r.working.Done()
	})
	go func() {
		defer func() {
			if p := recover(); p != nil { // as in WaitGroup.Go: Run must not return and hide the panic
				panic(p)
			}
			vacate()
		}()
		r.work(ctx, batch, vacate)
	}()
}

// watch abandons a handler that outlasts its grace period, by calling vacate. The caller must call
// returned when the handler returns.
func (r *run) watch(c *Claim, vacate func()) (startGrace context.CancelCauseFunc, returned func()) {
	done := make(chan struct{})
	inGrace, startGrace := context.WithCancelCause(context.Background())
	stop := context.AfterFunc(inGrace, func() {
		select {
		case <-done:
			return
		case <-time.After(grace):
		}
		hung, limit := r.hung.Add(1), int64(hungPerSlot*cap(r.slots))
		r.log.Error("abandoned a handler that still runs after it was asked to stop",
			"pool", r.Pool, "tenant", c.Tenant, "cause", context.Cause(inGrace), "hung", hung, "limit", limit)
		if hung >= limit {
			r.halt(fmt.Errorf("the worker of pool %q stopped: %w (%d); restart the process, and make handlers return when their context ends", r.Pool, errHung, hung))
		}
		vacate()
		<-done
		r.hung.Add(-1)
	})
	return startGrace, func() {
		stop()
		close(done)
	}
}
