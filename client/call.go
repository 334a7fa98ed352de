package client

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/failover"
)

// call is the state of one RPC across all its attempts. A call on a shared stream (see sessions) usually gets its
// response within milliseconds, so the contexts, with their timers and the health check, are created only on demand. A
// call is used by one goroutine.
type call struct {
	caller context.Context
	// The call also ends at deadline, and when the client closes. Both fields are optional.
	deadline time.Time
	client   *lifetime
	// health ends an attempt whose node has failed. It is nil if calls cannot move to another node.
	health *failover.HealthChecker
	whole  lazyContext

	// sentAt is when the current attempt began, and timeout is its limit, or 0 for none. connections ends
	// when the health checker replaces the connections that the attempt uses.
	sentAt      time.Time
	timeout     time.Duration
	connections context.Context
	attempt     lazyContext
}

// lazyContext is a context that is created on first use, with the functions that free it. Context is nil
// until then.
type lazyContext struct {
	context.Context
	cleanups []func()
}

func (l *lazyContext) wrap(ctx context.Context, cleanup func()) {
	l.Context, l.cleanups = ctx, append(l.cleanups, cleanup)
}

func (l *lazyContext) end() {
	for _, cleanup := range slices.Backward(l.cleanups) {
		cleanup()
	}
	*l = lazyContext{}
}

// context returns the context of the whole call.
func (c *call) context() context.Context {
	if c.whole.Context != nil {
		return c.whole.Context
	}
	c.whole.Context = c.caller
	if !c.deadline.IsZero() {
		c.whole.wrap(context.WithDeadline(c.caller, c.deadline))
	}
	if c.client != nil {
		c.whole.wrap(c.client.bind(c.whole.Context))
	}
	return c.whole.Context
}

// end frees the call's context, if one was created.
func (c *call) end() { c.whole.end() }

// cancelled returns an error if the caller or the client has ended the call.
func (c *call) cancelled() error {
	if err := c.caller.Err(); err != nil || c.client == nil {
		return err
	}
	return c.client.Err()
}

func (c *call) beginAttempt(health *failover.HealthChecker, timeout time.Duration) {
	c.health, c.sentAt, c.timeout = health, time.Now(), timeout
	if health != nil {
		c.connections = health.Connections()
	}
}

// attemptContext returns the context of the current attempt.
func (c *call) attemptContext() context.Context {
	if c.attempt.Context != nil {
		return c.attempt.Context
	}
	c.attempt.Context = c.context()
	if c.timeout > 0 {
		c.attempt.wrap(context.WithDeadline(c.attempt.Context, c.sentAt.Add(c.timeout)))
	}
	if c.health != nil {
		c.attempt.wrap(c.health.Watch(c.attempt.Context, c.sentAt, c.connections))
	}
	return c.attempt.Context
}

// mayWaitUntimed reports whether the attempt can put off creating its context and timers: it has a
// timeout, and neither that nor the call's deadline falls within quickCall.
func (c *call) mayWaitUntimed() bool {
	return c.timeout > quickCall && (c.deadline.IsZero() || c.deadline.Sub(c.sentAt) > quickCall)
}

// attemptDeadline returns the deadline that attemptContext would have, or the zero time.
func (c *call) attemptDeadline() time.Time {
	first, _ := c.caller.Deadline()
	if c.timeout > 0 {
		first = earlier(first, c.sentAt.Add(c.timeout))
	}
	return earlier(first, c.deadline)
}

func earlier(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// endAttempt frees the attempt's context and returns its error. silent reports that the node did not
// respond although the call has time left, so another attempt may succeed.
func (c *call) endAttempt(err error) (silent bool, _ error) {
	defer c.attempt.end()
	switch {
	case err == nil:
		return false, nil
	case status.Code(err) == codes.Canceled && failover.Abandoned(c.attemptContext()):
		return true, failover.ErrNodeDown
	}
	return failover.Expired(c.attemptContext()) && c.context().Err() == nil, err
}
