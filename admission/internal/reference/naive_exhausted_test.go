package reference

// endExhausted ends the waits for more than a one_shot bucket has left, and returns
// their tenants.
func (n *naive) endExhausted(p *naivePool) (tenants []*naiveTenant) {
	lost := n.waitersOf(p, func(w *naiveWaiter) bool {
		for i, b := range p.policy.Buckets {
			terms := p.bucketTerms(i, w.op.Tenant)
			if b.OneShot && p.bucketOf(i, w.op.Tenant).used(terms, n.t)+costIn(b, w.op.Cost)+p.leave(w.d.lane, b.Name) > terms.capacity {
				return true
			}
		}
		return false
	})
	n.endTogether(lost)
	for _, w := range lost {
		tenants = append(tenants, w.d.tenant)
	}
	return tenants
}
