package reference

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// graceEnd is when a permit that lives so long becomes overdue, or never.
func (p *naivePermit) graceEnd() admission.Instant {
	if end := p.lastInstant.Add(5 * time.Second); p.lastInstant != 0 && !p.overdue && p.whole == nil && end < p.expires {
		return end
	}
	return never
}

// endGraces takes the slots from some of a pool's permits that are long past their max_hold.
func (n *naive) endGraces(pool *naivePool, most int) {
	due := deleteIf(n.permits, func(p *naivePermit) bool { return p.pool != pool || p.graceEnd() > n.leaseNow() })
	slices.SortStableFunc(due, func(a, b *naivePermit) int { return cmp.Compare(a.graceEnd(), b.graceEnd()) })
	for _, p := range due[:min(len(due), most)] {
		p.overdue, p.lostSlot, p.uncounted, p.node = true, !p.uncounted, true, ""
		n.recount(pool)
	}
}

// keptRenewal is the response to a holder that renews until it releases.
func (p *naivePermit) keptRenewal(now admission.Instant) admission.Renewal {
	r := admission.Renewal{Result: admission.LeaseRenewed, ExpiresIn: p.expires.Sub(now), HasMaxHold: p.lastInstant != 0}
	if r.HasMaxHold {
		r.HoldLeft = max(p.lastInstant.Sub(now), 0)
	}
	if p.cancelled {
		r.Stop = admission.StopCancelled
	} else if r.HasMaxHold && r.HoldLeft == 0 {
		r.Stop = admission.StopMaxHold
	}
	return r
}

// naiveBill is what a release says about costs. It is zero for a permit that only expired.
type naiveBill struct {
	outcome              admission.Outcome
	cost                 int64
	costs                admission.Amounts
	unbilled, tenantOnly bool
}

func billOf(op *admission.Release) naiveBill {
	return naiveBill{op.Outcome, op.ActualCost, op.ActualCosts, op.Unbilled, op.TenantOnly}
}

// settleLost charges what the holder has named for a loss, if anything.
func (n *naive) settleLost(p *naivePermit) {
	if p.costIfLost == 0 && p.costsIfLost == "" {
		return
	}
	op := &admission.Release{Outcome: admission.OutcomeExpired, ActualCost: cmp.Or(p.costIfLost, admission.Absent), ActualCosts: p.costsIfLost, TenantOnly: true}
	n.settlePermit(p, op, true)
	p.bill = billOf(op)
}

// owed is what a bill makes of an estimate.
func (p *naivePermit) owed(bill naiveBill, c naiveCharge, terms naiveTerms) int64 {
	_, metered := amounts(p.want.costs)[c.meter]
	owed, named := amounts(bill.costs)[c.meter]
	switch {
	case named:
		owed = p.scaled(c, owed)
	case terms.fixed() && bill.unbilled, p.forgiven(bill.outcome, terms) && (metered || bill.cost == admission.Absent):
		owed = 0
	case bill == naiveBill{}, metered, bill.cost == admission.Absent:
		owed = c.amount
	default:
		owed = p.scaled(c, bill.cost)
	}
	if bill.tenantOnly && terms.shared {
		return min(owed, c.amount)
	}
	return owed
}

// settleLate replaces the bill of a permit that has ended, and reports whether the release's now stands.
func (n *naive) settleLate(e naiveEnded, op *admission.Release) bool {
	p, bill := e.permit, billOf(op)
	reported := bill.cost != admission.Absent || bill.costs != "" || bill.unbilled
	free := bill.outcome == admission.OutcomeNotStarted || bill.outcome == admission.OutcomeThrottled
	refund := bill.unbilled && !p.bill.unbilled || free && bill.outcome != p.bill.outcome
	if op.Amend && !refund && p.bill != (naiveBill{}) && p.bill.outcome != admission.OutcomeExpired {
		costs := map[string]int64{}
		maps.Copy(costs, amounts(p.bill.costs))
		maps.Copy(costs, amounts(bill.costs))
		bill.costs = packed(costs)
		if bill.cost == admission.Absent {
			bill.cost, bill.unbilled = p.bill.cost, p.bill.unbilled
		}
	}
	same := bill == p.bill
	switch {
	case p.asked > 0, !reported, e.result != admission.LeaseLost && !op.Amend:
		return false
	case same, p.bill != naiveBill{} && p.bill.outcome != admission.OutcomeExpired && !op.Amend:
		return same
	}
	if p.surplus == nil {
		p.surplus = map[string]int64{}
	}
	pool, t := p.pool, p.pool.tenant(p.tenant)
	tracked := t.known && !t.spare || pool.refused(t.id) == nil && !n.full(pool, t.id, pool.terms(t.id).Lane)
	for i, b := range pool.policy.Buckets {
		if c, ok := p.chargeIn(i); ok && c.estimated && !b.Concurrent && !p.over(c) && (tracked || b.Scope == admission.ScopePool) {
			terms := pool.termsFor(i, t.id, p.want.keys)
			more := p.owed(bill, c, terms) - p.owed(p.bill, c, terms) - p.surplus[b.Name]
			p.surplus[b.Name] = 0
			if !terms.fixed() {
				p.surplus[b.Name] = max(-more, 0)
			}
			if b.Scope != admission.ScopeKey || !pool.keysFull(b, t.id, p.want.keys) {
				n.chargeLate(c.bucket, terms, more)
			}
		}
	}
	p.bill = bill
	n.countKeys(pool)
	if tracked {
		n.introduce(pool, t)
		n.touch(pool, t)
	}
	return true
}

// chargeLate refunds only an allowance, and none of what live permits have reserved in it.
func (n *naive) chargeLate(b *naiveBucket, terms naiveTerms, amount int64) {
	if amount > 0 {
		b.overspend(terms, n.t, amount)
	} else if terms.fixed() {
		spent := b.allUsed(terms, n.t) - b.lent - n.refundable(naiveDraw{naiveBucket: b, terms: terms, now: n.t})
		b.take(terms, n.t, max(amount, -spent))
	}
}
