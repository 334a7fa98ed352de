package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file implements the fairness units. With COST and TIME, a grant advances a tag by an estimate, which
// is corrected when the actual cost or slot time is known. DESIGN.md derives the bounds.

const (
	// costUnit is how far one token advances a tag of weight 1. A microsecond of slot time advances it by
	// 1.
	costUnit = int64(1) << 10
	// maxFairCost keeps tags far from overflow. A greater cost counts as this.
	maxFairCost = int64(1) << 32
	// firstEstimate is the expected slot time before there is any sample, and rateOnlyTime the time that a
	// rate-only grant is charged. Both are in microseconds.
	firstEstimate = int64(time.Second / time.Microsecond)
	rateOnlyTime  = int64(time.Millisecond / time.Microsecond)
)

// Once a tag exceeds rebaseAt, rebase shifts the tags down so that they cannot overflow. Each stays ahead of the
// virtual time by at most maxLead.
const (
	rebaseAt = fairqueue.MaxTag >> 2
	maxLead  = fairqueue.MaxTag >> 5
)

func costAmount(cost int64) int64 { return min(cost, maxFairCost) * costUnit }

// amountOf returns what a grant is charged in tag units, before the division by weight.
func (f *flow) amountOf(u *limit.Usage, k classKind) int64 {
	switch f.lane.pool.fairness.Unit {
	case UnitCost:
		return costAmount(u.Cost)
	case UnitTime:
		if u.Slotless {
			return rateOnlyTime
		}
		return cmp.Or(f.row.estimate, f.class(k).Step(), firstEstimate)
	}
	return fairqueue.Unit
}

// typical returns what a grant of this amount is likely to count as once it is corrected.
func (f *flow) typical(amount int64) int64 {
	if f.row.estimate == 0 || !f.lane.pool.featureLevel.has(refundsKeepPace) {
		return amount
	}
	return min(amount, f.row.estimate)
}

// leastAmount is the part of a grant that neither credit nor a refund pays for: half of what the flow's grants have
// counted as. Without it, a flow whose estimates are far too high could hold the virtual time still, and so keep every
// arrival waiting.
func (f *flow) leastAmount() int64 {
	if !f.lane.pool.featureLevel.has(refundsKeepPace) {
		return 0
	}
	return (f.row.estimate + 1) / 2
}

// spendCredit pays an amount from the flow's credit (refunds that its tag could not take; see correct) as far as
// possible, and returns the rest.
func (s *scheduler) spendCredit(f *flow, amount int64) int64 {
	spent := min(f.row.credit, amount)
	if spent > 0 {
		s.writeFlow(f).credit -= spent
	}
	return amount - spent
}

// billedIn reports whether the permit was charged in the unit that the pool has now.
func (p *permitRow) billedIn(u FairnessUnit) bool {
	return p.billedUnit == u && p.flow.lane.pool.fairness.Unit == u
}

// billCost corrects the flow's fair-queue tag by the difference between a permit's actual and estimated cost.
func (s *scheduler) billCost(p *permitRow, actual int64) {
	if !p.billedIn(UnitCost) {
		return
	}
	if f := p.flow; (actual < p.Cost || f.row.estimate > 0) && f.lane.pool.featureLevel.has(refundsKeepPace) {
		row := s.writeFlow(f)
		row.estimate = fairqueue.MovingAverage(row.estimate, costAmount(actual))
	}
	s.correct(p, costAmount(actual)-costAmount(p.Cost))
}

// billRenewal, with UnitTime, advances the flow's fair-queue tag by the time that a permit has been held beyond
// what it was charged for.
func (s *State) billRenewal(p *permitRow) *permitRow {
	if p.billedIn(UnitTime) && s.heldMicros(p) > p.billed {
		p = s.permits.writePermit(p)
		s.fair.correct(p, s.heldMicros(p)-p.billed)
		p.billed = s.heldMicros(p)
	}
	return p
}

// billEnd, with UnitTime, corrects the flow's fair-queue tag to the time that a permit held its slot, and updates
// the flow's estimate.
func (s *scheduler) billEnd(p *permitRow) {
	if p.billedIn(UnitTime) {
		s.correct(p, s.heldMicros(p)-p.billed)
		row := s.writeFlow(p.flow)
		row.estimate = fairqueue.MovingAverage(row.estimate, s.heldMicros(p))
	}
}

func (c *counters) heldMicros(p *permitRow) int64 {
	return int64(c.t.Sub(p.granted) / time.Microsecond)
}

// correct adds amount, which is negative for a refund, to the tag that a permit was charged to. A tag
// cannot fall below the virtual time, nor undo leastAmount, so the rest of a refund is kept as credit for the next grants. A flow that
// has lost its tag (see keepsTag) gets no refund.
func (s *scheduler) correct(p *permitRow, amount int64) {
	f, k := p.flow, entitled
	if p.borrowed {
		k = borrowing
	}
	if amount == 0 || (amount < 0 && !f.keepsTag(k)) {
		return
	}
	c := f.class(k)
	s.beginRound(c)
	for src := range queuedSources {
		if f.row.sources[src].state == queuedAs(k) {
			s.dequeue(f, src)
		}
	}
	s.markDirty(f)
	tag := max(f.row.tags[k], c.Floor(), 1) // a tag of 0 would mean that the flow has no tag
	if amount > 0 {
		s.advanceTag(f, k, tag, s.spendCredit(f, amount))
		return
	}
	weight, row := f.tenant.config.weight, s.writeFlow(f)
	back := min(-amount/weight, max(tag-max(c.Floor(), 1)-f.leastAmount()/weight, 0))
	row.tags[k] = tag - back
	row.credit = min(row.credit-amount-back*weight, maxLead)
	c.RaiseTop(row.tags[k])
	if len(f.lane.tracks) > 1 {
		s.addToTotal(f, k, -back)
	}
}

// configureFairness applies the fairness policy. A change of unit resets all tenants to equal tags, because
// the old tags mean nothing in the new unit.
func (s *scheduler) configureFairness(p *pool, cfg *PoolPolicy) {
	was := p.fairness.Unit
	p.fairness = cfg.Fairness
	if p.fairness.Unit == was {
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
	//unordered: each flow is reset independently
	for _, t := range p.tenants.Unordered() {
		for _, f := range t.flows {
			row := s.writeFlow(f)
			row.credit, row.estimate = 0, 0
		}
	}
}

// rebase moves the virtual times of a lane's class to 0, and caps each tag's lead over them at lead.
func (s *scheduler) rebase(l *lane, k classKind, lead int64) {
	for _, tr := range l.tracks {
		fairqueue.Clear(&tr.classes[k].Queue)
	}
	//unordered: each flow keeps its own key and sequence number
	for _, t := range l.pool.tenants.Unordered() {
		for f := range t.flowsIn(l) {
			c, row := f.class(k), s.writeFlow(f)
			row.tags[k], row.laneTags[k] = c.Rebased(row.tags[k], lead), min(max(row.laneTags[k]-l.clocks[k], 0), lead)
			for src := range queuedSources {
				if own := &row.sources[src]; own.state == queuedAs(k) {
					own.key = c.Rebased(c.Tag(f.storedAs(src), own.key), lead)
					c.Insert(f.position(src))
				}
			}
		}
	}
	for _, tr := range l.tracks {
		tr.classes[k].Rebase(l.clocks[k], lead)
	}
	l.clocks[k] = 0
}

// sample records a grant's amount in the estimate of a typical grant, which decides how far back an arriving
// tenant starts. It does nothing with UnitGrant, where all amounts are equal.
func (c *class) sample(amount int64) {
	switch p := c.lane.pool; {
	case p.fairness.Unit == UnitGrant:
	case !p.featureLevel.has(arriveByMedian):
		c.SampleMean(amount)
	case p.fairness.Unit == UnitCost:
		c.Sample(amount, costUnit)
	default:
		c.Sample(amount, firstEstimate)
	}
}
