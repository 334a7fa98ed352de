package server

import (
	"context"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
)

func (s *policyService) ResetBucket(ctx context.Context, in *admitv1.ResetBucketRequest) (*admitv1.ResetBucketResponse, error) {
	op, err := convert.ReadResetBucket(in)
	if err != nil {
		return nil, err
	}
	res, at, err := s.credit(ctx, op)
	if err != nil {
		return nil, err
	}
	return &admitv1.ResetBucketResponse{Returned: res.Returned, Available: res.Available, Capacity: res.Capacity, Decided: at, Money: res.Money}, nil
}

func (s *policyService) CreditBucket(ctx context.Context, in *admitv1.CreditBucketRequest) (*admitv1.CreditBucketResponse, error) {
	op, err := convert.ReadCreditBucket(in)
	if err != nil {
		return nil, err
	}
	res, at, err := s.credit(ctx, op)
	if err != nil {
		return nil, err
	}
	return &admitv1.CreditBucketResponse{Returned: res.Returned, Available: res.Available, Capacity: res.Capacity, Decided: at, Money: res.Money}, nil
}

func (s *policyService) credit(ctx context.Context, op *admission.CreditBucket) (*admission.CreditResult, *admitv1.LogPosition, error) {
	answer, res, err := do[*admission.CreditResult](ctx, s.store, op)
	if err != nil {
		return nil, nil, err
	}
	if res.Err != nil {
		return nil, nil, res.Err
	}
	s.log.InfoContext(ctx, "returned tokens to a bucket", "pool", op.Pool, "bucket", op.Bucket, "returned", res.Returned)
	return res, convert.WritePlace(answer.Place), nil
}
