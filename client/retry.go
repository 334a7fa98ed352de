package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/failover"
)

const (
	firstBackoff = 50 * time.Millisecond
	maxBackoff   = time.Second
	tryFor       = failover.AttemptTimeout
	// shortestTry is the least time in which a node on a busy machine can be expected to respond.
	shortestTry = 50 * time.Millisecond
)

// retry repeats a call until it succeeds, fails permanently, ctx ends or the retry period is over.
// The call must be idempotent. See [Client.Retry] for which error it returns.
func (c *Client) retry(ctx context.Context, call func(ctx context.Context) error) error {
	return c.retryFrom(ctx, time.Now(), call)
}

// retryFrom is retry for a call that may legitimately wait until the given time.
func (c *Client) retryFrom(ctx context.Context, then time.Time, call func(ctx context.Context) error) error {
	return c.retryAs(ctx, retryPlan{waitsUntil: then}, call)
}

// retryPlan is how long a call and its retries may take.
type retryPlan struct {
	// waitsUntil is when the call's wait in the queue ends.
	waitsUntil time.Time
	// longestAttempt, if set, limits the wait of each attempt.
	longestAttempt time.Duration
	// untimed means that an attempt has no timeout of its own.
	untimed bool
	// unrepeatable means that an attempt is retried only if it is known to have had no effect.
	unrepeatable bool
	// afterFailure, if set, ends the retries this long after the first failure.
	afterFailure time.Duration
	// spent is the part of the retry period that was used up before this call. See waitLimits.outageSince.
	spent time.Duration
}

// attemptWait returns how long an attempt that is sent now may be queued.
func (p retryPlan) attemptWait() time.Duration {
	left := max(time.Until(p.waitsUntil), 0)
	return min(left, cmp.Or(p.longestAttempt, left))
}

// attemptTimeout returns how long an attempt that is sent now may take, or 0.
func (p retryPlan) attemptTimeout() time.Duration {
	if p.untimed {
		return 0
	}
	return p.attemptWait() + tryFor
}

func (c *Client) retryAs(ctx context.Context, plan retryPlan, send func(ctx context.Context) error) error {
	rpc := call{caller: ctx}
	defer rpc.end()
	return c.attempts(&rpc, plan, func() error { return send(rpc.attemptContext()) })
}

// attempts is the retry loop. It calls send until that succeeds, fails permanently or runs out of
// time under plan.
func (c *Client) attempts(rpc *call, plan retryPlan, send func() error) error {
	giveUp, reloaded := plan.waitsUntil.Add(c.retryFor-plan.spent), false
	// cause is the error that led to a retry just before the deadline. It is returned if that retry
	// times out, since such a timeout says nothing about the node.
	var cause error
	for try := 0; ; try++ {
		rpc.beginAttempt(c.health, plan.attemptTimeout())
		silent, err := rpc.endAttempt(send())
		if err == nil {
			return nil
		}
		if cause != nil && (status.Code(err) == codes.DeadlineExceeded || errors.Is(err, context.DeadlineExceeded)) {
			return cause
		}
		if !reloaded && c.files.mayFix(err) {
			reloaded = true
			continue
		}
		atLeast, again := retriable(err)
		if (!again && !silent) || (plan.unrepeatable && !hadNoEffect(err)) {
			return err
		}
		if limit := time.Now().Add(plan.afterFailure - plan.spent); plan.afterFailure > 0 && limit.Before(giveUp) {
			giveUp = limit
		}
		wait := atLeast + backoffAfter(try)
		if time.Now().Add(wait).After(giveUp) || sleep(rpc.context(), wait) != nil {
			return err
		}
		if deadline, ok := rpc.context().Deadline(); ok && time.Until(deadline) < shortestTry {
			cause = err
		}
	}
}

// try makes a single attempt. silent reports that the node did not respond in time.
func (c *Client) try(ctx context.Context, send func(ctx context.Context) error) (silent bool, err error) {
	rpc := call{caller: ctx}
	rpc.beginAttempt(c.health, tryFor)
	return rpc.endAttempt(send(rpc.attemptContext()))
}

// retriable reports whether a call that failed with err may succeed if it is sent again unchanged,
// and how long the server asks to wait first.
//
// UNAVAILABLE is always retried: either nothing was decided, or the outcome is unknown and the
// retry finds it out. RESOURCE_EXHAUSTED is retried only with the reason OVERLOADED, because an
// oversized message has the same code.
func retriable(err error) (atLeast time.Duration, again bool) {
	st, isStatus := status.FromError(err)
	if err == nil || !isStatus {
		return 0, false
	}
	var reason string
	for _, d := range st.Details() {
		switch d := d.(type) {
		case *errdetails.ErrorInfo:
			reason = d.GetReason()
		case *errdetails.RetryInfo:
			atLeast = d.GetRetryDelay().AsDuration()
		}
	}
	again = st.Code() == codes.Unavailable ||
		(st.Code() == codes.ResourceExhausted && reason == "OVERLOADED")
	return atLeast, again
}

// hadNoEffect reports whether a call that failed with a retriable error is known to have changed nothing.
func hadNoEffect(err error) bool {
	st := status.Convert(err)
	for _, d := range st.Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok {
			return slices.Contains([]string{"NOT_LEADER", "NO_QUORUM", "SHUTTING_DOWN", "OVERLOADED"}, info.GetReason())
		}
	}
	// gRPC shows only in its message that a call was never sent.
	return st.Code() == codes.Unavailable && strings.Contains(st.Message(), "Error while dialing")
}

// makeAbortedRetryable makes an unknown outcome retryable, by turning ABORTED into UNAVAILABLE. It is for
// calls whose repeat does no harm: work that only takes bucket tokens, and cancelling jobs by filter.
func makeAbortedRetryable(err error) error {
	if status.Code(err) != codes.Aborted {
		return err
	}
	st := status.Convert(err).Proto()
	st.Code = int32(codes.Unavailable)
	return status.ErrorProto(st)
}

// backoffAfter returns the backoff after the given attempt: a random time up to a limit that doubles, so
// that callers who failed together do not retry together.
func backoffAfter(try int) time.Duration {
	limit := min(firstBackoff<<min(try, 16), maxBackoff)
	return rand.N(limit) + 1
}

// withJitter adds up to a tenth, plus 1 ms, to a wait. It never shortens the wait, because an earlier
// retry cannot succeed.
func withJitter(d time.Duration) time.Duration { return d + rand.N(d/10+time.Millisecond) }

// sleep waits for d. If ctx ends first, it returns the context's cause.
func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
