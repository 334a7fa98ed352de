package server

import (
	"context"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
)

func (s *policyService) MovePool(ctx context.Context, in *admitv1.MovePoolRequest) (*admitv1.MovePoolResponse, error) {
	op, err := convert.ReadMovePool(in)
	if err != nil {
		return nil, err
	}
	_, res, err := do[*admission.MoveResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, res.Err
	}
	return &admitv1.MovePoolResponse{Move: convert.WriteMove(res.Move), Permits: res.Permits}, nil
}

// unknownPool returns the error for a pool that a read did not find, with its destination if it has moved.
func unknownPool(r Replica, pool string) error {
	var moved *admission.Error
	r.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) { moved = st.Moved(pool) })
	if moved != nil {
		return moved
	}
	return &admission.Error{Reason: admission.PoolNotFound, Field: "pool", Message: "pool " + pool + " not found", Meta: []string{"pool", pool}}
}

// domainMovedTo returns where the pool that enforced an Envoy domain has moved, or "".
func domainMovedTo(r Replica, domain string) (to string) {
	r.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		for _, m := range st.Moves() {
			if m.EnvoyDomain == domain {
				to = m.To
			}
		}
	})
	return to
}

// shadowPoolMoved reports whether a pool with that name has moved while it was in shadow mode.
func shadowPoolMoved(r Replica, pool string) (moved bool) {
	r.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		for _, m := range st.Moves() {
			moved = moved || (m.Pool == pool && m.EnvoyDomain == "")
		}
	})
	return moved
}
