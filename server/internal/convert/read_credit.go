package convert

import (
	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// bucketTarget is what ResetBucket and CreditBucket have in common.
type bucketTarget interface {
	GetPool() string
	GetBucket() string
	GetTenant() string
	GetKey() string
}

// ReadResetBucket validates the request. The engine checks the bucket's scope, which
// depends on the policy.
func ReadResetBucket(in *admitv1.ResetBucketRequest) (*admission.CreditBucket, error) {
	c := NewChecker()
	op := c.bucketTarget(in)
	op.Fill = true
	return op, c.Err()
}

// ReadCreditBucket is like ReadResetBucket, but returns up to a given number of tokens to the bucket instead of
// filling it.
func ReadCreditBucket(in *admitv1.CreditBucketRequest) (*admission.CreditBucket, error) {
	c := NewChecker()
	op := c.bucketTarget(in)
	op.Tokens = in.GetTokens()
	c.Between("tokens", op.Tokens, 1, MaxCost)
	return op, c.Err()
}

// ReadBillingPeriod validates the request. The engine checks the bucket's kind, which
// depends on the policy.
func ReadBillingPeriod(in *admitv1.SetBillingPeriodRequest) (*admission.SetBillingPeriod, error) {
	c := NewChecker()
	op := &admission.SetBillingPeriod{Pool: c.name("pool", in.GetPool()), Tenant: c.tenant("tenant", in.GetTenant())}
	op.Period = admission.BillingPeriod{Bucket: c.name("bucket", in.GetBucket()), TopUp: c.Between("top_up", in.GetTopUp(), 0, MaxCost)}
	op.Period.Refunded = c.Between("refunded", in.GetRefunded(), 0, MaxCost)
	if in.GetStart() == nil {
		c.Fail("start", "is required; pass the time at which the billing period began")
	} else {
		op.Period.Start = c.wall("start", in.GetStart())
	}
	return op, c.Err()
}

func (c Checker) bucketTarget(in bucketTarget) *admission.CreditBucket {
	if n := len(in.GetKey()); n > maxKeyValue {
		c.Fail("key", "has %d bytes, at most %d are allowed", n, maxKeyValue)
	}
	return &admission.CreditBucket{
		Pool: c.name("pool", in.GetPool()), Bucket: c.name("bucket", in.GetBucket()),
		Tenant: c.optional(c.tenant, "tenant", in.GetTenant()), Key: in.GetKey(),
	}
}
