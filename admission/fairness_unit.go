package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/fairqueue"
)

// With the units COST and TIME a grant advances a tag by an estimate, which is corrected
// when the truth is known. DESIGN.md derives the bounds.

func costAmount(cost int64) int64 { return min(cost, maxFairCost) * costUnit }

// amountOf returns what a grant counts as, before weights.
func (d *demand) amountOf(o *order, k classKind) int64 {
	switch d.lane.pool.fairness.Unit {
	case UnitCost:
		return costAmount(o.Cost)
	case UnitTime:
		if o.slotless {
			return slotlessTime
		}
		return cmp.Or(d.row.estimate, d.class(k).Step(), firstEstimate)
	}
	return fairqueue.Unit
}

// spendCredit returns what is left of an amount after what the demand was charged too much.
func (s *scheduler) spendCredit(d *demand, amount int64) int64 {
	spent := min(d.row.credit, amount)
	if spent > 0 {
		s.writeDemand(d).credit -= spent
	}
	return amount - spent
}

// billedIn reports whether the permit was charged in the unit that the pool has now.
func (p *permitRow) billedIn(u FairnessUnit) bool {
	return p.billedUnit == u && p.demand.lane.pool.fairness.Unit == u
}

// billCost corrects the tag by a permit's actual cost.
func (s *scheduler) billCost(p *permitRow, actual int64) {
	if p.billedIn(UnitCost) {
		s.correct(p, costAmount(actual)-costAmount(p.Cost))
	}
}

// billRenewal charges the time by which a permit has outlived its estimate.
func (s *State) billRenewal(p *permitRow) *permitRow {
	if p.billedIn(UnitTime) && s.heldFor(p) > p.billed {
		p = s.permitTable.writePermit(p)
		s.fair.correct(p, s.heldFor(p)-p.billed)
		p.billed = s.heldFor(p)
	}
	return p
}

// billEnd corrects the tag by how long a permit held its slot.
func (s *scheduler) billEnd(p *permitRow) {
	if p.billedIn(UnitTime) {
		s.correct(p, s.heldFor(p)-p.billed)
		row := s.writeDemand(p.demand)
		row.estimate = fairqueue.MovingAverage(row.estimate, s.heldFor(p))
	}
}

func (s *counters) heldFor(p *permitRow) int64 { return int64(s.t.Sub(p.granted) / time.Microsecond) }

// correct moves the tag that a permit was charged to. It cannot fall below the floor, so the
// rest of a refund is kept as credit for the next grants.
func (s *scheduler) correct(p *permitRow, amount int64) {
	d, k := p.demand, entitled
	if p.borrowed {
		k = borrowing
	}
	if amount == 0 || amount < 0 && !d.keepsTag(k) {
		return
	}
	c := d.class(k)
	s.stir(c)
	for src := range orderedSources {
		if d.row.seats[src].seat == seatOf(k) {
			s.leaveSeat(d, src)
		}
	}
	s.unsettle(d)
	tag := max(d.row.tags[k], c.Floor(), 1) // 0 would mean that it has none
	if amount > 0 {
		s.advanceTag(d, k, tag, s.spendCredit(d, amount))
		return
	}
	weight, row := d.tenant.share.weight, s.writeDemand(d)
	back := min(-amount/weight, tag-max(c.Floor(), 1))
	row.tags[k] = tag - back
	row.credit = min(row.credit-amount-back*weight, maxLead)
	c.RaiseTop(row.tags[k])
	if len(d.lane.tracks) > 1 {
		s.addToTotal(d, k, -back)
	}
}

// configureFairness levels all tenants when the unit changes: their tags mean nothing in the new one.
func (s *scheduler) configureFairness(p *pool, cfg *PoolPolicy) {
	was := p.fairness.Unit
	if p.fairness = cfg.Fairness; p.fairness.Unit == was {
		return
	}
	for _, l := range p.lanes {
		for k := range classCount {
			s.rebase(l, k, 0)
			for _, tr := range l.tracks {
				tr.classes[k].ResetStep()
			}
		}
	}
	//unordered: each demand is reset by itself
	for _, t := range p.tenants.Unordered() {
		for _, d := range t.demands {
			row := s.writeDemand(d)
			row.credit, row.estimate = 0, 0
		}
	}
}

// rebase moves the virtual times of a lane's class to 0, and cuts every lead over them to at most lead.
func (s *scheduler) rebase(l *lane, k classKind, lead int64) {
	for _, tr := range l.tracks {
		tr.classes[k].Clear()
	}
	//unordered: each flow keeps its own key and place among equals
	for _, t := range l.pool.tenants.Unordered() {
		for d := range t.demandsIn(l) {
			c, row := d.class(k), s.writeDemand(d)
			row.tags[k], row.totals[k] = c.Rebased(row.tags[k], lead), min(max(row.totals[k]-l.clocks[k], 0), lead)
			for src := range orderedSources {
				if own := &row.seats[src]; own.seat == seatOf(k) {
					own.key = c.Rebased(c.Tag(src, own.key), lead)
					c.Insert(d.position(src))
				}
			}
		}
	}
	for _, tr := range l.tracks {
		tr.classes[k].Rebase(l.clocks[k], lead)
	}
	l.clocks[k] = 0
}

// Tags start again from 0 above rebaseAt, keeping a lead of up to maxLead.
const (
	rebaseAt = fairqueue.MaxTag >> 2
	maxLead  = fairqueue.MaxTag >> 5
)

const (
	// costUnit is what one token advances a tag of weight 1 by; a microsecond does by 1.
	costUnit = int64(1) << 10
	// maxFairCost keeps tags far from overflow. A greater cost counts as this.
	maxFairCost = int64(1) << 32
	// firstEstimate is the slot time expected where nothing has ended yet, and slotlessTime
	// what a rate-only grant counts as.
	firstEstimate = int64(time.Second / time.Microsecond)
	slotlessTime  = int64(time.Millisecond / time.Microsecond)
)
