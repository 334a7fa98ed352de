package admission

import "cmp"

// A reservation is the most that work can cost, which is often far more than it does. So a permit can also carry its
// holder's best estimate, and one that ends without a release is settled at that.
//
// For example, a call reserves 4.00 and expects 0.25. Its holder crashes, and the permit expires. The budget gets 3.75
// back, and the ledger has 0.25, marked as estimated. A late release replaces that as it would the reservation.

// lossCosts are what a permit is charged if it is lost. A cost of 0, like a missing meter, keeps the reservation.
type lossCosts struct {
	cost  int64
	costs Amounts
}

func (a *Acquire) ifLost() lossCosts { return lossCosts{a.CostIfLost, a.CostsIfLost} }

// asRelease returns the release that a loss stands for. It is tenant-only, since any credential may set these costs.
func (c lossCosts) asRelease() *Release {
	return &Release{Outcome: OutcomeExpired, ActualCost: cmp.Or(c.cost, Absent), ActualCosts: c.costs, TenantOnly: c != lossCosts{}}
}

func (op *Renew) updatesLoss() bool {
	return op.CostIfLost != 0 || op.CostsIfLost != "" || op.LedgerKeys != ""
}

// updateLoss stores what a renewal reports for a loss, and returns the permit's row.
func (pt *permitTable) updateLoss(p *permitRow, op *Renew) *permitRow {
	if !op.updatesLoss() || p.batch {
		return p
	}
	p = pt.writePermit(p)
	p.ifLost = lossCosts{cmp.Or(op.CostIfLost, p.ifLost.cost), cmp.Or(op.CostsIfLost, p.ifLost.costs)}
	p.ledgerKeys = cmp.Or(op.LedgerKeys, p.ledgerKeys)
	return p
}

// chargeLost records and settles a permit, or a part of a batch, that ends without a release.
func (s *State) chargeLost(ref permitRef) {
	s.recordExpiry(ref)
	if ifLost := ref.permit.ifLost; ifLost != (lossCosts{}) {
		s.settle(ref.asGranted(), ifLost.asRelease())
	}
}
