package client

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// resultOf returns the error that sets a claim's outcome: the one from Fail, or else the handler's.
//
// Inspecting an error calls its methods, which can panic, as those of a nil *url.Error do. So this is the first place
// that walks the error's tree, and such a panic counts as the handler's.
func (t *task) resultOf(c *Claim, handlerErr error) (result error) {
	defer func() {
		if value := recover(); value != nil {
			t.logPanic(c, value)
			result = errPanicked
		}
	}()
	result, shared := handlerErr, len(t.claims) > 1
	if own := c.failure.Load(); own != nil {
		result, shared = *own, false
	}
	switch outcome := releaseOf(result).Outcome; {
	case shared && outcome == admitv1.Outcome_OUTCOME_DEAD && groupsDead(result):
		return errors.New(result.Error()) // it does not say which job is dead, so all are retried
	case !shared && outcome == admitv1.Outcome_OUTCOME_FAILED && onlyPermanentRefusals(result):
		return Dead{Err: fmt.Errorf("a retry would repeat the accepted jobs; schedule them with Dedupe: %w", result)}
	case outcome == admitv1.Outcome_OUTCOME_DONE:
		_, invalid := c.namedNextRun()
		return cmp.Or(invalid, result) // DONE without its next run would end the job
	}
	return result
}

// logPanic must be called from a deferred function, while the stack still shows where the panic began.
func (r *run) logPanic(c *Claim, value any) {
	r.log.Error("the handler panicked", "pool", r.Pool, "tenant", c.Tenant, "attempt", c.Attempt, "panic", value, "stack", string(debug.Stack()))
}
