package reference

import "math/big"

// recount makes the use of each concurrent bucket the sum of what the present policy charges the permits with a slot.
func (n *naive) recount(p *naivePool) {
	n.followRiders()
	for i, policy := range p.policy.Buckets {
		if !policy.Concurrent {
			continue
		}
		for _, b := range p.allOf(i) {
			b.missing, b.holders = new(big.Rat), nil
		}
		for _, permit := range n.holders() {
			if want := n.unsettled(permit); permit.pool == p && !permit.uncounted && want.takes(policy) {
				b := permit.bucket(i)
				b.missing, b.holders = rat(ceil(b.missing)+want.tokens(policy)), append(b.holders, permit)
			}
		}
		for _, k := range p.keysOf(policy) {
			if k.checkAt == 0 && len(k.holders) > 0 {
				k.payer = k.holders[0].tenant
			}
		}
	}
	n.countKeys(p)
}

// allOf are the i-th buckets of the pool, of each tenant and of each key.
func (p *naivePool) allOf(i int) []*naiveBucket {
	all := []*naiveBucket{p.buckets[i]}
	for _, t := range p.tenants {
		all = append(all, t.buckets[i])
	}
	for _, k := range p.keysOf(p.policy.Buckets[i]) {
		all = append(all, k.naiveBucket)
	}
	return all
}

// unsettled is what a permit was granted, less the parts that have ended.
func (n *naive) unsettled(p *naivePermit) naiveWant {
	want := p.want
	if p.batch {
		want.cost = int64(len(deleteIf(n.permits, func(part *naivePermit) bool { return part.whole != p })))
	}
	return want
}

func (n *naive) dropPermits(permits ...*naivePermit) {
	for _, p := range permits {
		n.permits = deleteIf(n.permits, func(other *naivePermit) bool { return other == p })
		n.recount(p.pool)
	}
}

// refundable is the most that the live permits can bring back to a window or one_shot bucket.
func (n *naive) refundable(b naiveDraw) int64 {
	if !b.terms.fixed() || b.terms.blocked {
		return 0
	}
	var charged, low int64
	for _, p := range n.holders() {
		for _, c := range p.charged {
			if c.bucket != b.naiveBucket || p.whole != nil || p.payer(c) != p || p.asked > 0 || p.over(c) {
				continue
			}
			if p.batch && c.estimated {
				c.amount = n.unsettled(p).cost
			}
			if charged += c.amount; b.lows[p.fence] != nil {
				low = max(low, ceil(b.lows[p.fence]))
			}
		}
	}
	return min(charged, low, b.used(b.terms, b.now)-b.lent)
}
