package admission

import (
	"fmt"

	"github.com/admitd/admit/admission/internal/limit"
)

// CreditBucket is an operator's return of tokens to one bucket. It acts like a refill: it ends no pause, does
// not take back leased tokens, and reduces what live permits can be refunded. It does not change a concurrent
// bucket. Its result is a *CreditResult.
type CreditBucket struct {
	Pool, Bucket string
	// Tenant is set for a TENANT or KEY bucket, and Key is the value for a KEY bucket.
	Tenant, Key string
	// Tokens is the maximum number of tokens to return. With Fill, the bucket is filled instead.
	Tokens int64
	Fill   bool
}

func (*CreditBucket) isOp() {}

// CreditResult is the result of CreditBucket.
type CreditResult struct {
	// Returned is how many tokens were returned. Available is the bucket's level afterwards, which is
	// negative in debt.
	Returned, Available, Capacity int64
	Err                           *Error
	// Money means that the amounts are millionths of a currency unit.
	Money bool
}

// creditBucket applies a CreditBucket. The later stages of the log entry wake and serve the work that then fits.
func (s *State) creditBucket(op *CreditBucket) *CreditResult {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return &CreditResult{Err: s.moves.notServed(op.Pool)}
	}
	t := p.tenant(op.Tenant)
	s.catchUp(t)
	b, found := s.writeBuckets(t).Lookup(op.Bucket, op.Key)
	if !found {
		return &CreditResult{Err: &Error{
			Reason: TargetNotFound, Message: "the pool has no such target", Meta: []string{"pool", op.Pool, "target", op.Bucket},
		}}
	}
	if err := op.checkScope(&b); err != nil {
		return &CreditResult{Err: err}
	}
	before := b.Available() - b.Excess()
	n := b.Capacity() - before - b.Lent()
	if !op.Fill {
		n = min(n, op.Tokens)
	}
	if n > 0 {
		b.Credit(n)
		s.noteCredited(t, &b, op.Key)
	} else if op.Tenant != "" && !t.registered() && t.refused() != nil {
		return &CreditResult{Err: t.refused()}
	}
	if op.Fill {
		p.noteReset(op.Tenant, &b)
	}
	return &CreditResult{Returned: b.Available() - b.Excess() - before, Available: b.Available(), Capacity: b.Capacity(), Money: b.Money()}
}

// checkScope requires exactly the fields that select one bucket, so that a mistake cannot credit a wider one.
func (op *CreditBucket) checkScope(b *limit.Bucket) *Error {
	if b.AllTenants() {
		return &Error{Reason: InvalidField, Field: "bucket", Message: fmt.Sprintf(
			"%q has all_tenants, so it cannot be credited or reset; raise its capacity in the policy instead", op.Bucket)}
	}
	check := func(field, value string, needed bool, kinds string) *Error {
		switch {
		case needed && value == "":
			return &Error{Reason: InvalidField, Field: field, Message: fmt.Sprintf("is required, since %q is a %s bucket", op.Bucket, kinds)}
		case !needed && value != "":
			return &Error{Reason: InvalidField, Field: field, Message: fmt.Sprintf("must be omitted, since %q is not a %s bucket", op.Bucket, kinds)}
		}
		return nil
	}
	if err := check("tenant", op.Tenant, b.Scope() != ScopePool, "TENANT or KEY"); err != nil {
		return err
	}
	return check("key", op.Key, b.Scope() == ScopeKey, "KEY")
}

// noteCredited schedules a recheck of the tenant's work after one of its TENANT or KEY buckets has gained tokens.
func (s *State) noteCredited(t *tenant, b *limit.Bucket, key string) {
	t.pool.values.markChanged(t.pool.values.lineOf(b))
	if b.Scope() == ScopePool || !t.registered() {
		return
	}
	s.fair.markTenantDirty(t)
	if b.Scope() == ScopeKey {
		s.waiters.unparkRefunded(t, NewKeys(map[string]string{b.Key(): key}))
	} else {
		s.noteIdle(t)
	}
}
