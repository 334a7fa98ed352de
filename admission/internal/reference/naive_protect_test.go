package reference

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/admitd/admit/admission"
)

// A whole bucket, in the units in which use is marked.
const naiveWhole = 1 << 40

// naiveFront is how far the heaviest tenant of a lane and class has used a bucket, and its weight. later
// is what later lanes and classes took that has not refilled, in 32nds of a token.
type naiveFront struct{ mark, weight, later int64 }

// markName names the marks and the front of a bucket in a class.
func (p *naivePool) markName(i, class int) string {
	if class == entitled {
		return p.policy.Buckets[i].Name + "+"
	}
	return p.policy.Buckets[i].Name
}

func (p *naivePool) protects(b admission.BucketPolicy) bool {
	return p.policy.Fairness.Protect && b.Scope == admission.ScopePool && b.Refill > 0
}

// scale is a·b/c, rounded towards zero.
func scale(a, b, c int64) int64 {
	product := new(big.Int).Mul(big.NewInt(a), big.NewInt(b))
	return product.Quo(product, big.NewInt(c)).Int64()
}

// lag is how far a tenant is behind the front of the i-th bucket in a class, out of how much
// counts: half a bucket at the lower of the two weights. Without a mark it lags fully.
func (p *naivePool) lag(i int, d *naiveDemand, class int) (lag, full int64) {
	front, weight := p.lane(d.lane).fronts[p.markName(i, class)], p.terms(d.tenant.id).Weight
	full = naiveWhole / 2 / min(weight, orElse(front.weight, weight))
	mark, ok := d.tenant.demand(d.lane).marks[p.markName(i, class)]
	if !ok {
		return full, full
	}
	return min(front.mark-mark, full), full
}

// dip is how much of the lower half of the i-th bucket a tenant may take.
func (n *naive) dip(p *naivePool, i int, d *naiveDemand) int64 {
	b := p.policy.Buckets[i]
	lag, full := p.lag(i, d, n.share(p, d))
	return scale((b.Capacity-p.leave(d.lane, b.Name))/2, max(lag, -full), full)
}

// fairReserve is what a tenant leaves to others in the i-th bucket when it asks for some
// tokens. A full bucket does not refuse it, nor does what later classes took.
func (n *naive) fairReserve(p *naivePool, i int, d *naiveDemand, asked int64) int64 {
	b := p.policy.Buckets[i]
	if !p.protects(b) {
		return 0
	}
	return n.reserveAbove(p, i, d, asked, n.dip(p, i, d))
}

// reserveAbove is the reserve of a tenant that may take dip tokens of the lower half.
func (n *naive) reserveAbove(p *naivePool, i int, d *naiveDemand, asked, dip int64) int64 {
	b := p.policy.Buckets[i]
	room := b.Capacity - p.leave(d.lane, b.Name)
	later := p.lane(d.lane).fronts[p.markName(i, n.share(p, d))].later
	return max(0, min(room/2-dip, room-asked)-later/32)
}

// hidesEntries reports whether a first entry under the lane's lease is followed by another tenant's, before a turn.
func (p *naivePool) hidesEntries(f naiveFirst, turn naiveTurn) bool {
	if !sameClass(f.naiveTurn, turn) || f.lease.until == 0 || f.d.lease.until != 0 {
		return false
	}
	return len(deleteIf(p.seated(), func(o naiveTurn) bool {
		return o.source != dueSource || p.order(o.d, o.class) != p.order(f.d, f.class) || byTurn(o, turn) >= 0
	})) > 1
}

// markUse moves a tenant's mark in the i-th bucket by what it took or got back.
func (n *naive) markUse(p *naivePool, i int, d *naiveDemand, tokens int64, granted bool) {
	n.markUseIn(p, i, d, n.share(p, d), tokens, granted)
}

func (n *naive) markUseIn(p *naivePool, i int, d *naiveDemand, class int, tokens int64, granted bool) {
	b := p.policy.Buckets[i]
	if !p.protects(b) || tokens == 0 {
		return
	}
	if granted {
		n.noteLater(p, i, p.rank(d.lane), class, tokens)
	}
	fronts, name := p.lane(d.lane).fronts, p.markName(i, class)
	weight, front := p.terms(d.tenant.id).Weight, fronts[name]
	step := ceil(big.NewRat(min(scale(max(tokens, -tokens), naiveWhole, b.Capacity), 2*naiveWhole), weight))
	if tokens < 0 {
		step = -step
	}
	lag, _ := p.lag(i, d, class)
	mark := front.mark - lag + step
	if granted && mark > front.mark {
		fronts[name] = naiveFront{mark, weight, front.later}
	}
	own := d.tenant.demand(d.lane)
	own.marks[name] = mark
	n.introduce(p, d.tenant)
}

// noteLater tells the earlier classes of tokens that a class has just taken. Its own count sinks by a 32nd of them.
func (n *naive) noteLater(p *naivePool, i, rank, class int, tokens int64) {
	missing := max(p.buckets[i].used(p.bucketTerms(i, ""), n.t)-tokens, 0)
	for r, l := range p.lanes {
		for c := range noClass {
			front := l.fronts[p.markName(i, c)]
			front.later = min(front.later, 32*missing)
			switch order := cmp.Or(r-rank, c-class); {
			case order < 0:
				front.later += 32 * tokens
			case order == 0:
				front.later = max(front.later-tokens, 0)
			}
			l.fronts[p.markName(i, c)] = front
		}
	}
}

// dropMarks forgets the marks and fronts of buckets that the policy does not protect.
func (p *naivePool) dropMarks() {
	gone := func(name string) bool {
		i := p.bucketNamed(strings.TrimSuffix(name, "+"))
		return i < 0 || !p.protects(p.policy.Buckets[i])
	}
	for _, d := range p.demands() {
		maps.DeleteFunc(d.marks, func(name string, _ int64) bool { return gone(name) })
	}
	for _, l := range p.lanes {
		maps.DeleteFunc(l.fronts, func(name string, _ naiveFront) bool { return gone(name) })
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
		for class := range noClass {
			if lag, full := p.lag(i, d, class); p.protects(b) && lag < full {
				return true
			}
		}
	}
	return false
}
