package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file applies a Release to buckets: actual costs and observed levels.

// settle corrects a permit's charges by the actual costs in its release. ignored is as in settleCost.
func (s *State) settle(ref permitRef, op *Release) (ignored bool) {
	p := ref.permit
	if s.featureLevel.has(refundUnspent) {
		s.settlePermitCharge(ref, op)
	}
	if op.ActualCost == Absent && op.ActualCosts == "" && !s.spentNothing(p, op) && !s.unbilled(p, op) {
		return false
	}
	ignored = s.settleCost(p, op)
	if p.Keys != "" {
		s.waiters.unparkRefunded(p.flow.tenant, p.Keys)
	}
	return ignored
}

// settleCost corrects the estimates in the COST buckets that charged them. It reports whether the release
// named a meter that neither those buckets nor the usage ledger have.
func (s *State) settleCost(p *permitRow, op *Release) (ignored bool) {
	s.fair.billCost(p, s.fairCost(p, op))
	var settled []string
	for b := range s.writeBuckets(p.flow.tenant).Charged(limit.AllScopes, &p.Usage, p.generation) {
		if b.PerPermit() {
			continue
		}
		meter := b.MeterIn(p.generation)
		if _, named := op.ActualCosts.Get(meter); named {
			settled = append(settled, meter)
		}
		if actual, reported := s.actualIn(&b, p, op); reported {
			s.settleBucket(p, op, &b, actual)
		} else {
			b.Skip()
		}
	}
	for meter := range op.ActualCosts.All() {
		ignored = ignored || (!slices.Contains(settled, meter) && !p.flow.tenant.pool.usage.Records(meter))
	}
	return ignored
}

// fairCost returns what a released permit counts as in the fair queue. Work that held a slot and is not done counts
// at least its estimate, and other work at least 1. Otherwise a tenant whose work is free would take every turn.
func (c *counters) fairCost(p *permitRow, op *Release) int64 {
	cost := p.Cost
	if op.ActualCost != Absent {
		cost = op.ActualCost
	} else if op.Outcome == OutcomeNotStarted && c.spentOnlyReported(p, op) {
		cost = 0
	}
	switch {
	case !c.featureLevel.has(failuresKeepTurn):
		return cost
	case op.Outcome != OutcomeDone && !p.Slotless:
		return max(cost, p.Cost)
	}
	return max(cost, min(p.Cost, 1))
}

// actualIn returns a permit's actual cost in a COST bucket: what the release reports, or 0 if its outcome or Unbilled
// refunds the bucket, or else the estimate.
func (c *counters) actualIn(b *limit.Bucket, p *permitRow, op *Release) (actual int64, reported bool) {
	meter := b.MeterIn(p.generation)
	actual, named := op.ActualCosts.Get(meter)
	switch _, metered := p.Costs.Get(meter); {
	case named:
		return b.ScaledIn(p.generation, actual, &p.Usage), true
	case c.unspentIn(b, p, op):
		return 0, true
	case !metered && op.ActualCost != Absent:
		return b.ScaledIn(p.generation, op.ActualCost, &p.Usage), true
	case c.spentOnlyReported(p, op) && op.Outcome.refunds(b):
		return 0, true
	}
	return b.Charge(), false
}

// turnedAway reports whether a release's outcome (NOT_STARTED or THROTTLED) means that the provider did not do the
// work. It is false for a token lease, whose outcome says nothing about the requests that it granted.
func (p *permitRow) turnedAway(op *Release) bool {
	return (op.Outcome == OutcomeNotStarted || op.Outcome == OutcomeThrottled) && p.shareAsked == 0
}

// refunds reports whether the outcome of work that was turned away refunds the bucket. A call that never started used no
// bucket. A throttled call did reach the provider, so it counts against a rate, but not against a window or one_shot bucket.
func (o Outcome) refunds(b *limit.Bucket) bool { return o == OutcomeNotStarted || b.Fixed() }

// spentOnlyReported reports whether the work was turned away, so that the costs which its release leaves out are 0
// instead of their estimates.
func (c *counters) spentOnlyReported(p *permitRow, op *Release) bool {
	if !c.featureLevel.has(refundUnreportedMeters) {
		return c.spentNothing(p, op)
	}
	return p.turnedAway(op)
}

// spentNothing reports whether the work was turned away, and its release reports no cost above 0.
func (c *counters) spentNothing(p *permitRow, op *Release) bool {
	if !p.turnedAway(op) || op.ActualCost > 0 {
		return false
	}
	for _, cost := range op.ActualCosts.All() {
		if cost > 0 {
			return false
		}
	}
	return c.featureLevel.has(refundUnspent)
}

// unbilled reports whether the release marks the call as not billed by the provider. The flag is ignored for
// a token lease, which covers many calls.
func (c *counters) unbilled(p *permitRow, op *Release) bool {
	return op.Unbilled && p.shareAsked == 0 && c.featureLevel.has(refundUnspent)
}

// unspentIn reports whether the call used none of a bucket; see spentNothing and unbilled. Like a throttled call, an
// unbilled one still counts against a rate.
func (c *counters) unspentIn(b *limit.Bucket, p *permitRow, op *Release) bool {
	return (c.spentNothing(p, op) && op.Outcome.refunds(b)) || (c.unbilled(p, op) && b.Fixed())
}

// settlePermitCharge refunds the permit's charge in each PERMIT bucket that tracks its refund and for which
// unspentIn is true. A batch has one such charge for all its parts. It is refunded with the last part, unless any
// part has spent it.
func (s *State) settlePermitCharge(ref permitRef, op *Release) {
	p, last := ref.permit, s.permits.isLast(ref)
	if last && !s.spentNothing(p, op) && !s.unbilled(p, op) {
		return
	}
	for b := range s.writeBuckets(p.flow.tenant).Charged(limit.AllScopes, &p.Usage, p.generation) {
		switch {
		case !b.PerPermit() || !b.Refundable(p.fence):
		case !s.unspentIn(&b, p, op):
			b.Forfeit(p.fence)
		case last:
			s.settleBucket(p, op, &b, 0)
		}
	}
}

func (s *State) settleBucket(p *permitRow, op *Release, b *limit.Bucket, actual int64) {
	if p.outlivedWindow(b) {
		return
	}
	used := actual - b.Charge()
	if b.Shared() && s.tenantOnly(op) {
		actual = min(actual, b.Charge())
	}
	if actual > b.Charge() {
		p.flow.tenant.markCharged()
	}
	fence := p.fence
	if p.shareAsked > 0 || !s.featureLevel.has(boundedRefunds) { // a lease's tokens cannot have refilled
		fence = limit.Untracked
	}
	counted := actual - b.Charge()
	// Credit for tokens that the bucket does not get back would let work that is refunded again and again take all the refill.
	if refunded := b.Settle(actual, fence, p.granted); counted < 0 && s.featureLevel.has(creditRefundedTokens) {
		used, counted = -refunded, -refunded
	}
	s.noteUse(p.flow, b, used, false)
	// A sliding bucket has no refill for the other lanes, so an owed lane's free work would keep all its tokens in use.
	p.flow.lane.countTokens(b, max(counted, b.LeastUse(p.granted)-b.Charge()))
}

// outlivedWindow reports whether the window that the permit was charged in has ended, so that its release says
// nothing about the bucket. It is false for a token lease, whose tokens stay charged in the next window.
func (p *permitRow) outlivedWindow(b *limit.Bucket) bool {
	return p.shareAsked == 0 && b.ResetSince(p.generation)
}

// observe lowers the buckets that a permit charged to the levels that the provider reported. It reports
// whether any of those levels was ignored.
//
// Later grants are not deducted from a level: the provider may have counted them already, a bucket that
// is lowered too far cannot be raised again, and their own releases report newer levels.
func (s *State) observe(p *permitRow, op *Release) (ignored bool) {
	t := p.flow.tenant
	for name, level := range op.Observed.All() {
		found := false
		for b := range s.writeBuckets(t).Charged(limit.AllScopes, &p.Usage, p.generation) {
			if b.Name() != name || b.Concurrent() || (b.Shared() && s.tenantOnly(op)) {
				b.Skip()
				continue
			}
			if s.featureLevel.has(observedAtGrant) {
				level = b.Refilled(level, p.granted)
			}
			found = true
			if !p.outlivedWindow(&b) && b.Observe(level, p.granted) {
				t.markCharged()
			}
		}
		ignored = ignored || !found
	}
	return ignored
}
