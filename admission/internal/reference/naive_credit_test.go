package reference

import (
	"fmt"

	"github.com/admitd/admit/admission"
)

// credit returns tokens to a bucket for an operator.
func (n *naive) credit(op *admission.CreditBucket, got *admission.CreditResult) *admission.CreditResult {
	p := n.pool(op.Pool)
	if p == nil {
		return &admission.CreditResult{Err: noPool(op.Pool)}
	}
	i := p.bucketNamed(op.Bucket)
	if i < 0 {
		return &admission.CreditResult{Err: &admission.Error{Reason: admission.TargetNotFound, Meta: []string{"pool", op.Pool, "target", op.Bucket}}}
	}
	policy := p.policy.Buckets[i]
	switch {
	case policy.AllTenants:
		return &admission.CreditResult{Err: &admission.Error{Reason: admission.InvalidField, Field: "bucket"}}
	case (op.Tenant == "") != (policy.Scope == admission.ScopePool):
		return &admission.CreditResult{Err: &admission.Error{Reason: admission.InvalidField, Field: "tenant"}}
	case (op.Key != "") != (policy.Scope == admission.ScopeKey):
		return &admission.CreditResult{Err: &admission.Error{Reason: admission.InvalidField, Field: "key"}}
	}
	keys := admission.Keys(fmt.Sprintf("%s=%d:%s,", policy.Key, len(op.Key), op.Key))
	b, terms := p.bucketFor(i, op.Tenant, keys), p.termsFor(i, op.Tenant, keys)
	terms = b.limited(terms, 0, n.t)
	returned := b.allUsed(terms, n.t) - b.lent
	if !op.Fill {
		returned = min(returned, op.Tokens)
	}
	if terms.concurrent {
		returned = 0
	}
	if returned > 0 {
		b.take(terms, n.t, -returned)
	}
	if op.Tenant != "" {
		switch t := p.tenant(op.Tenant); {
		case !t.known && returned == 0 && p.refused(t.id) != nil:
			return &admission.CreditResult{Err: p.refused(t.id)}
		case !t.known || returned == 0:
		case op.Key != "":
		default:
			n.touch(p, t)
		}
	}
	n.countKeys(p)
	res := &admission.CreditResult{Returned: returned, Available: terms.capacity - b.used(terms, n.t), Capacity: terms.capacity}
	if n.paced(p, op.Bucket) { // it gives out withheld tokens too
		res.Returned, res.Available = max(res.Returned, got.Returned), min(res.Available, got.Available)
	}
	return res
}
