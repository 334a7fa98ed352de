package server

import (
	"context"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
)

func (s *policyService) RevokePermits(ctx context.Context, in *admitv1.RevokePermitsRequest) (*admitv1.RevokePermitsResponse, error) {
	op, err := convert.ReadRevoke(in)
	if err != nil {
		return nil, err
	}
	answer, res, err := do[*admission.RevokeResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, res.Err
	}
	s.log.InfoContext(ctx, "revoked permits", "pool", op.Pool, "revoked", res.Revoked)
	return &admitv1.RevokePermitsResponse{Revoked: int32(res.Revoked), More: res.More, Decided: convert.WritePlace(answer.Place)}, nil
}
