package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// BatchError is the error a BatchHandler returns to give claims different outcomes. It
// maps a claim's Key to its error. Claims without an error are DONE.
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

// handleBatch runs the BatchHandler. Unscheduling some entries must not fail the rest,
// so ErrCancelled ends its context only when no claim is left.
func (r *run) handleBatch(batch []*Claim, vacate func()) error {
	ctx, cancel := context.WithCancelCause(r.handlers)
	defer cancel(nil)
	var cancelled atomic.Int64
	for _, c := range batch {
		held, letGo := r.Client.keeper.hold(ctx, c.Permit)
		defer letGo()
		defer context.AfterFunc(held, func() {
			if cause := context.Cause(held); !errors.Is(cause, ErrCancelled) || cancelled.Add(1) == int64(len(batch)) {
				cancel(cause)
			}
		})()
	}
	defer r.watch(ctx, batch[0], vacate)()
	return r.BatchHandler(ctx, slices.Clone(batch))
}
