package reference

import (
	"time"

	"github.com/admitd/admit/admission"
)

// What a token counts as with the unit COST. With TIME a microsecond counts as 1.
const naiveToken = 1 << 10

// service is what a grant counts as, before weights.
func (p *naivePool) service(turn naiveTurn, want naiveWant) int64 {
	switch unit := p.policy.Fairness.Unit; {
	case unit == admission.UnitCost:
		return want.cost * naiveToken
	case unit == admission.UnitTime && want.rateOnly:
		return time.Millisecond.Microseconds()
	case unit == admission.UnitTime:
		return orElse(turn.d.slotTime, orElse(p.order(turn.d, turn.class).mean, time.Second.Microseconds()))
	}
	return naiveUnit
}

// mean moves a mean a quarter of the way to a sample. 0 is the mean of no samples.
func mean(of, sample int64) int64 {
	if of != 0 {
		sample = of + (sample-of)/4
	}
	return max(sample, 1)
}

// typical moves the typical service of a grant towards a sample, by at most a factor of two. It starts
// from one token or one second.
func (p *naivePool) typical(was, sample int64) int64 {
	if p.policy.Fairness.Unit == admission.UnitCost {
		was = orElse(was, naiveToken)
	}
	was = orElse(was, time.Second.Microseconds())
	return max(min(sample, 2*was), was/2, 1)
}

// advance moves a tag on by some service over the weight. Credit pays first.
func (p *naivePool) advance(d *naiveDemand, class int, service int64) {
	paid := min(d.credit, service)
	d.credit -= paid
	weight := p.terms(d.tenant.id).Weight
	if weight != d.weight {
		d.weight, d.rems = weight, [2]int64{}
	}
	num := service - paid + d.rems[class]
	d.tags[class] += num / weight
	d.rems[class] = num % weight
	order := p.order(d, class)
	if total, ok := p.addToTotal(d, class, num/weight); ok {
		d.tags[class] = max(d.tags[class], total-order.offset)
	}
	order.top, order.touched = max(order.top, d.tags[class]), true
}

// billed reports whether a permit was charged in a unit and the pool counts in it now.
func (p *naivePermit) billed(unit admission.FairnessUnit) bool {
	return p.unit == unit && p.pool.policy.Fairness.Unit == unit
}

// orWhole is the permit that was granted: of a part, its batch.
func (p *naivePermit) orWhole() *naivePermit { return orElse(p.whole, p) }

func (n *naive) billCost(p *naivePermit, actual int64) {
	if p = p.orWhole(); actual != admission.Absent && p.billed(admission.UnitCost) {
		n.correct(p, (actual-p.cost)*naiveToken)
	}
}

// billRenewal charges the time by which a permit has outlived what it was charged.
func (n *naive) billRenewal(p *naivePermit) {
	if held := n.t.Sub(p.granted).Microseconds(); p.billed(admission.UnitTime) && held > p.service {
		n.correct(p, held-p.service)
		p.service = held
	}
}

// billEnd settles the time for which a permit held its slot.
func (n *naive) billEnd(p *naivePermit) {
	if held := n.t.Sub(p.granted).Microseconds(); p.billed(admission.UnitTime) {
		n.correct(p, held-p.service)
		p.demand().slotTime = mean(p.demand().slotTime, held)
	}
}

// correct moves the tag that a permit was charged to. A refund stops at the floor and leaves
// the rest as credit; a tenant that has lost its place gets none.
func (n *naive) correct(permit *naivePermit, service int64) {
	p, d, class := permit.pool, permit.demand(), entitled
	if permit.borrowed {
		class = borrowing
	}
	if service == 0 || service < 0 && p.arrives(d, class) {
		return
	}
	order := p.order(d, class)
	d.tenant.changed = true
	for source := range d.places {
		if d.places[source].class == class {
			d.tags[class] = p.tag(d, class)
			d.places[source].class = noClass
		}
	}
	floor := max(order.floor, 1)
	d.tags[class] = max(d.tags[class], floor)
	if service > 0 {
		p.advance(d, class, service)
		return
	}
	weight := p.terms(d.tenant.id).Weight
	back := min(-service/weight, d.tags[class]-floor)
	d.tags[class] -= back
	p.addToTotal(d, class, -back)
	d.credit += -service - back*weight
	order.top, order.touched = max(order.top, d.tags[class]), true
}

// levelTags starts all tenants anew: their tags mean nothing in another unit.
func (p *naivePool) levelTags() {
	for _, l := range p.lanes {
		l.clocks = [2]int64{}
		for _, track := range l.tracks {
			for class, order := range track.orders {
				track.orders[class] = naiveOrder{touched: order.touched}
			}
		}
	}
	for _, t := range p.tenants {
		for _, d := range t.demands {
			d.tags, d.totals, d.places[dueSource].tag = [2]int64{}, [2]int64{}, 0
			d.credit, d.slotTime = 0, 0
		}
	}
}
