package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/usage"
)

// billedCost names, in Prepaid, the cost that the usage ledger has from the earlier grants. With a meter's name after it,
// it names their amount of that meter. No bucket can have such a name.
const billedCost = ":"

// Prepay sets the Prepaid of an Acquire from earlier grants for the same work, so that a bucket which they share is charged
// once, with the largest of their costs. So is the usage ledger, for the grants that share a bucket with the Acquire. It reads
// only their category, costs, keys and RateOnly.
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
			n, applies := b.ChargeFor(new(grant.usage()))
			if !applies || itsValue != value || n == 0 {
				continue
			}
			paid[b.Name()] = max(paid[b.Name()], n)
			if p.usage.Enabled() && s.featureLevel.has(billOnce) {
				paid[billedCost] = max(paid[billedCost], grant.Cost)
				for meter, amount := range grant.Costs.All() {
					paid[billedCost+meter] = max(paid[billedCost+meter], amount)
				}
			}
		}
	}
	op.Prepaid = NewAmounts(paid)
}

// billedEarlier reports whether the usage ledger has counted the work already, with an earlier grant and its outcome.
func billedEarlier(u *limit.Usage) bool {
	_, billed := u.Prepaid.Get(billedCost)
	return billed
}

// deductBilled removes from the costs to record what the work's earlier grants have recorded.
func deductBilled(u *limit.Usage, used *usage.Totals) {
	if u.Prepaid == "" {
		return
	}
	billed, _ := u.Prepaid.Get(billedCost)
	used.Cost = max(used.Cost-billed, 0)
	for i, m := range used.Meters {
		billed, _ = u.Prepaid.Get(billedCost + m.Name)
		used.Meters[i].Amount = max(m.Amount-billed, 0)
	}
}
