package reference

import (
	"maps"
	"math/big"
	"slices"

	"github.com/admitd/admit/admission"
)

// A whole bucket, in the units in which use is marked.
const naiveWhole = 1 << 40

// naiveFront is how far the heaviest tenant has used a bucket, and its weight.
type naiveFront struct{ mark, weight int64 }

func (p *naivePool) protects(b admission.BucketPolicy) bool {
	return p.policy.Fairness.Protect && b.Scope == admission.ScopePool && b.Refill > 0
}

// scale is a·b/c, rounded towards zero.
func scale(a, b, c int64) int64 {
	product := new(big.Int).Mul(big.NewInt(a), big.NewInt(b))
	return product.Quo(product, big.NewInt(c)).Int64()
}

// lag is how far a tenant is behind the front of the i-th bucket in a lane, out of how much
// counts: half a bucket at the lower of the two weights. Without a mark it lags fully.
func (p *naivePool) lag(i int, tenant, lane string) (lag, full int64) {
	front, weight := p.buckets[i].front, p.terms(tenant).Weight
	full = naiveWhole / 2 / min(weight, orElse(front.weight, weight))
	mark, ok := p.tenant(tenant).demand(lane).marks[p.policy.Buckets[i].Name]
	if !ok {
		return full, full
	}
	return min(front.mark-mark, full), full
}

// dip is how much of the lower half of the i-th bucket a tenant may take.
func (p *naivePool) dip(i int, tenant, lane string) int64 {
	b := p.policy.Buckets[i]
	lag, full := p.lag(i, tenant, lane)
	return scale((b.Capacity-p.leave(lane, b.Name))/2, max(lag, -full), full)
}

// fairReserve is what a tenant leaves to others in the i-th bucket when it asks for some
// tokens. A full bucket does not refuse it.
func (p *naivePool) fairReserve(i int, tenant, lane string, asked int64) int64 {
	b := p.policy.Buckets[i]
	if !p.protects(b) {
		return 0
	}
	room := b.Capacity - p.leave(lane, b.Name)
	return max(0, min(room/2-p.dip(i, tenant, lane), room-asked))
}

// markUse moves a tenant's mark in the i-th bucket by what it took or got back.
func (n *naive) markUse(p *naivePool, i int, d *naiveDemand, tokens int64, granted bool) {
	b := p.policy.Buckets[i]
	if !p.protects(b) || tokens == 0 {
		return
	}
	weight, front := p.terms(d.tenant.id).Weight, &p.buckets[i].front
	step := ceil(big.NewRat(min(scale(max(tokens, -tokens), naiveWhole, b.Capacity), 2*naiveWhole), weight))
	if tokens < 0 {
		step = -step
	}
	lag, _ := p.lag(i, d.tenant.id, d.lane)
	mark := front.mark - lag + step
	if granted && mark > front.mark {
		*front = naiveFront{mark, weight}
	}
	own := d.tenant.demand(d.lane)
	own.marks[b.Name] = mark
	n.introduce(p, d.tenant)
}

// dropMarks forgets the marks in buckets that the policy does not protect.
func (p *naivePool) dropMarks() {
	for _, t := range p.tenants {
		for _, d := range t.demands {
			maps.DeleteFunc(d.marks, func(name string, _ int64) bool {
				i := p.bucketNamed(name)
				return i < 0 || !p.protects(p.policy.Buckets[i])
			})
		}
	}
}

// markPart does so for a part of a Take, if the pool has room for its tenant.
func (n *naive) markPart(p *naivePool, part admission.TakePart) {
	lane, _ := p.takeLane(part)
	if !slices.ContainsFunc(p.policy.Buckets, p.protects) || part.Tenant == "" || n.full(p, part.Tenant, lane) {
		return
	}
	t := p.tenant(part.Tenant)
	for i, b := range p.policy.Buckets {
		if takes(part, b) {
			n.markUse(p, i, t.demand(lane), costIn(b, part.Tokens), true)
		}
	}
	if t.known {
		n.touch(p, t)
	}
}

// leads reports whether a demand would get more of a bucket if it were forgotten.
func (p *naivePool) leads(d *naiveDemand) bool {
	for i, b := range p.policy.Buckets {
		if lag, full := p.lag(i, d.tenant.id, d.lane); p.protects(b) && lag < full {
			return true
		}
	}
	return false
}

// passes reports whether a call that does not wait may pass a waiter of its lane: it may dip
// deeper into every bucket that the waiter lacks.
func (p *naivePool) passes(d *naiveDemand, want naiveWant, waiter *naiveDemand, lacks []naiveLimit) bool {
	return want.noWait && d.lane == waiter.lane && len(lacks) > 0 && !slices.ContainsFunc(lacks, func(l naiveLimit) bool {
		i := p.bucketNamed(l.Name)
		return !p.protects(p.policy.Buckets[i]) || p.dip(i, d.tenant.id, d.lane) <= p.dip(i, waiter.tenant.id, d.lane)
	})
}
