package reference

import (
	"math/big"
	"time"

	"github.com/admitd/admit/admission"
)

// naiveCarried is the usage that smaller plans had no room for.
type naiveCarried struct {
	tokens, capacity int64
	until            admission.Instant
}

// changeCarrying is change, but remembers what a new plan cuts off, and charges that when the capacity grows in time.
func (b *naiveBucket) changeCarrying(old, now naiveTerms, at admission.Instant, newPlan bool) {
	if b.carried.until <= at || b.carried.tokens == 0 {
		b.carried = naiveCarried{}
	}
	c, before := &b.carried, b.used(old, at)
	b.change(old, now, at)
	used := b.used(now, at)
	if newPlan && old.refill > 0 && used < before {
		refilled := time.Duration(ceil(big.NewRat(before*int64(old.period), old.refill)))
		*c = naiveCarried{c.tokens + before - used, max(c.capacity, old.capacity), max(c.until, at.Add(refilled))}
	}
	if now.refill == 0 || now.capacity <= old.capacity {
		return
	}
	most := now.capacity
	if most >= c.capacity {
		most *= 2
	}
	if back := min(c.tokens, most-used); back > 0 {
		b.take(now, at, back)
		c.tokens -= back
	}
}

func (n *naive) removesUsedPlan(next admission.Policy) bool {
	for _, is := range next.Pools {
		p := n.pool(is.Name)
		if p == nil {
			continue
		}
		for _, row := range p.puts {
			_, had := p.policy.Plans[row.Plan]
			if _, has := is.Plans[row.Plan]; had && !has {
				return true
			}
		}
	}
	return false
}
