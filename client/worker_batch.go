package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/admitd/admit/client/internal/stopctx"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// BatchError is the error a BatchHandler returns to give claims different outcomes. It
// maps a claim's Key to its error. Claims without an error are DONE, so a handler that stops early
// must list those that it has not finished.
type BatchError map[string]error

// Error implements the error interface.
func (e BatchError) Error() string { return fmt.Sprintf("batch errors: %v", map[string]error(e)) }

// outcomeFor returns the part of a handler's error that applies to one claim. A BatchError that
// lists only other claims reports this one as finished.
func outcomeFor(c *Claim, err error) error {
	if byKey, ok := errors.AsType[BatchError](err); ok {
		if len(byKey) > 0 {
			c.SetDone()
		}
		return byKey[c.Key]
	}
	return err
}

// groupByPermit groups the claims that were read from resp.
func groupByPermit(resp *admitv1.NextDueResponse, claims []*Claim) (batches [][]*Claim) {
	index := map[int32]int{}
	for i, c := range claims {
		number := resp.GetClaims()[i].GetBatch()
		if _, seen := index[number]; !seen || number == 0 {
			index[number] = len(batches)
			batches = append(batches, nil)
		}
		batches[index[number]] = append(batches[index[number]], c)
	}
	return batches
}

// handle runs the handler of the claims of one permit. Unscheduling some entries must not fail the rest,
// so ErrCancelled ends its context only when no claim is left.
func (r *run) handle(batch []*Claim, vacate func()) error {
	signal, cancel := context.WithCancelCause(r.handlers)
	ctx := stopctx.New(signal)
	defer ctx.End(cancel)
	startGrace, returned := r.watch(batch[0], vacate)
	defer returned()
	cancelled := map[*Claim]bool{} // the keeper's lock guards it
	for _, c := range batch {
		l := r.Client.keeper.hold(c.Permit, func(cause error) {
			if errors.Is(cause, ErrMaxHold) || errors.Is(cause, ErrRevoked) { // after any other cause it is probably healthy
				startGrace(cause)
			}
			if errors.Is(cause, ErrCancelled) {
				cancelled[c] = true
			}
			if !errors.Is(cause, ErrCancelled) || len(cancelled) == len(batch) {
				cancel(cause)
			}
		})
		defer func() {
			c.ending = r.Client.keeper.letGo(l, ctx.Seen())
			c.ending.cause = context.Cause(signal) // also the drain, or another claim's
		}()
	}
	if r.BatchHandler != nil {
		return r.BatchHandler(ctx, slices.Clone(batch))
	}
	return r.Handler(ctx, batch[0])
}
