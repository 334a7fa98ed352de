package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/admitd/admit/client/internal/stopctx"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// BatchError is the error a BatchHandler returns to give claims different outcomes. It
// maps a claim's Key to its error. Claims without an error are DONE, unless the handler has seen a
// request to stop: then only those marked with [Permit.SetDone] are.
type BatchError map[string]error

// Error implements the error interface.
func (e BatchError) Error() string { return fmt.Sprintf("batch errors: %v", map[string]error(e)) }

// outcomeFor returns the part of a handler's error that applies to one claim.
func outcomeFor(c *Claim, err error) error {
	if byKey, ok := errors.AsType[BatchError](err); ok {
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
	leases := make([]*lease, len(batch))
	for i, c := range batch {
		leases[i] = r.Client.keeper.hold(c.Permit, func(cause error) {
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
	}
	defer func() { r.letGo(batch, leases, ctx.Seen(), context.Cause(signal)) }()
	if r.BatchHandler != nil {
		return r.BatchHandler(ctx, slices.Clone(batch))
	}
	return r.Handler(ctx, batch[0])
}

// letGo ends a batch's renewals. A request to stop that the handler has seen, in its context or on one claim, applies to all.
func (r *run) letGo(batch []*Claim, leases []*lease, seen bool, cause error) {
	for i, c := range batch {
		c.ending = r.Client.keeper.letGo(leases[i], seen)
		if c.ending.seen {
			seen, cause = true, cmp.Or(cause, c.ending.cause)
		}
	}
	for _, c := range batch {
		c.ending.seen, c.ending.cause = seen, cause
	}
}
