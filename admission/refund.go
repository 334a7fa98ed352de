package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// settleCost corrects the estimates in the COST buckets that charged them, and reports whether
// the release named a meter that none of them has.
func (s *State) settleCost(p *permitRow, op *Release) (ignored bool) {
	if op.ActualCost != Absent {
		s.fair.billCost(p, op.ActualCost)
	}
	var settled []string
	for b := range s.writeBuckets(p.flow.tenant).Charged(limit.AllScopes, &p.Usage, p.generation) {
		if b.PerPermit() {
			continue
		}
		actual, named := op.ActualCosts.Get(b.Meter())
		switch _, metered := p.Costs.Get(b.Meter()); {
		case named:
			settled = append(settled, b.Meter())
			s.settleBucket(p, op, &b, actual)
		case metered || op.ActualCost == Absent:
			b.Skip()
		default:
			s.settleBucket(p, op, &b, op.ActualCost)
		}
	}
	if p.Keys != "" {
		s.waiters.unparkRefunded(p)
	}
	for meter := range op.ActualCosts.All() {
		ignored = ignored || !slices.Contains(settled, meter)
	}
	return ignored
}

func (s *State) settleBucket(p *permitRow, op *Release, b *limit.Bucket, actual int64) {
	s.noteUse(p.flow, b, actual-b.Charge(), false)
	if b.Scope() == ScopePool && s.tenantOnly(op) {
		actual = min(actual, b.Charge())
	}
	if actual > b.Charge() {
		p.flow.tenant.markCharged()
	}
	fence := p.fence
	if p.shareAsked > 0 || !s.featureLevel.has(boundedRefunds) { // leased tokens have not refilled
		fence = limit.Untracked
	}
	b.Settle(actual, fence)
}

// observe lowers the buckets that a permit charged to the levels that the provider reported.
// It reports whether one of them was ignored.
func (s *State) observe(p *permitRow, op *Release) (ignored bool) {
	t := p.flow.tenant
	for name, level := range op.Observed.All() {
		found := false
		for b := range s.writeBuckets(t).Charged(limit.AllScopes, &p.Usage, p.generation) {
			if b.Name() != name || b.Scope() == ScopePool && s.tenantOnly(op) {
				b.Skip()
				continue
			}
			if found = true; b.Observe(level) {
				t.markCharged()
			}
		}
		ignored = ignored || !found
	}
	return ignored
}

// unsettledCost returns the permit's cost; for a batch, that of its live parts.
func (pt *permitTable) unsettledCost(p *permitRow) (cost int64) {
	if !p.batch {
		return p.Cost
	}
	key := p.token.key()
	collection.Ascend(pt.parts, partItem{permitKey: key}, func(i partItem) bool {
		if i.row.permit != key {
			return false
		}
		cost += p.Cost
		return true
	})
	return cost
}
