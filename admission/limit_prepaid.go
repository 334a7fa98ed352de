package admission

import "github.com/admitd/admit/admission/internal/limit"

// Prepay sets the Prepaid of an Acquire from earlier grants for the same work, so that a bucket which they share is charged
// once, with the largest of their costs. It reads only their category, costs, keys and RateOnly.
//
// The result depends on the policy, so call it before the Acquire is logged.
func (s *State) Prepay(op *Acquire, earlier []Acquire) {
	p := s.pools.byName(op.Pool)
	if p == nil || p.draining {
		return
	}
	paid, u := map[string]int64{}, op.usage()
	for b := range p.tenant(op.Tenant).buckets(s.t).Buckets(limit.AllScopes, &u) {
		value, _ := op.Keys.Get(b.Key())
		for _, grant := range earlier {
			itsValue, _ := grant.Keys.Get(b.Key())
			if n, applies := b.ChargeFor(new(grant.usage())); applies && itsValue == value && n > paid[b.Name()] {
				paid[b.Name()] = n
			}
		}
	}
	op.Prepaid = NewAmounts(paid)
}
