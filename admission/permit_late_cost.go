package admission

import (
	"cmp"
	"maps"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/packed"
)

// This file charges late costs: costs that are reported after their permit has ended, either by a holder that was
// disconnected, or by a task that computes the cost after the response. An ended permit therefore remembers its grant
// and its last report. A late report replaces the last one, and only the difference is charged, so repeating a report
// changes nothing. Replacing the report of an earlier Release needs Release.Amend.

// Settlement records what an ended permit was granted, and the fields of the last Release that settled it. If none
// has, Outcome is OutcomeExpired, or OutcomeDone for a spent grant.
type Settlement struct {
	Cost        int64
	Category    string
	Costs       Amounts
	Keys        Keys
	Generation  uint32
	RatePercent int32

	Outcome                         Outcome
	Unbilled, Estimated, TenantOnly bool
	ActualCost                      int64
	ActualCosts                     Amounts
	LedgerKeys                      Keys

	// Unrefunded is, by bucket, the tokens that a lower late cost did not get back, because only window and
	// one_shot buckets refund late. If a later report raises the cost again, these tokens pay for the increase
	// first.
	Unrefunded Amounts
	// OpenFence is the fence of a spent grant (see permit_spent.go) that has not been released yet, or 0. Borrowed
	// is that grant's Decision.Borrowed.
	OpenFence int64
	Borrowed  bool
	// Prepaid is as in Acquire.
	Prepaid Amounts
}

// settlementOf builds the Settlement to remember for a permit. op is its release, or nil if it expired. The result is
// zero if late costs do not apply: for a token lease, or without the settleLate rule.
func (p *pool) settlementOf(permit *permitRow, category string, op *Release) Settlement {
	if permit.shareAsked > 0 || !p.featureLevel.has(settleLate) {
		return Settlement{}
	}
	if op == nil {
		op = permit.ifLost.asRelease()
	}
	keys, ledgerKeys := permit.Keys, cmp.Or(op.LedgerKeys, permit.ledgerKeys)
	if (keys != "" || ledgerKeys != "") && p.featureLevel.has(dropUnreadKeys) {
		recorded := p.usage.Policy().By
		keys, ledgerKeys = packed.Select(keys, p.buckets.AllKeys()+recorded), packed.Select(ledgerKeys, recorded)
	}
	return Settlement{
		Cost: permit.Cost, Category: category, Costs: permit.Costs, Keys: keys, Generation: permit.generation, RatePercent: permit.RatePercent,
		Outcome: op.Outcome, Unbilled: op.Unbilled, Estimated: op.Estimated, TenantOnly: op.TenantOnly,
		ActualCost: op.ActualCost, ActualCosts: op.ActualCosts, LedgerKeys: ledgerKeys, Prepaid: permit.Prepaid,
	}
}

func (t *Settlement) usage() limit.Usage {
	return limit.Usage{Cost: t.Cost, Category: t.Category, Costs: t.Costs, Keys: t.Keys, Slotless: true, RatePercent: t.RatePercent, Prepaid: t.Prepaid}
}

// permitAndRelease is the inverse of settlementOf. The permit has only the fields that are needed to compute its
// charges.
func (t *Settlement) permitAndRelease() (*permitRow, *Release) {
	return &permitRow{Usage: t.usage(), generation: t.Generation, ledgerKeys: t.LedgerKeys}, &Release{
		Outcome: t.Outcome, Unbilled: t.Unbilled, Estimated: t.Estimated, TenantOnly: t.TenantOnly,
		ActualCost: t.ActualCost, ActualCosts: t.ActualCosts,
	}
}

func (op *Release) reportsCost() bool {
	return op.ActualCost != Absent || op.ActualCosts != "" || op.Unbilled
}

// MaxMeters is the most meters that a release can report.
const MaxMeters = 32

// CostReport is what a release says about its costs. Unlike a Release, it can hold values that have not been validated,
// so a sidecar can amend a release that it has not delivered yet.
type CostReport struct {
	// Cost is nil if the release has no actual cost.
	Cost *int64
	// Meters has the actual costs by meter.
	Meters map[string]int64
	// Each of these asks for a refund. The last two are outcomes.
	Unbilled, NotStarted, Throttled bool
}

// AmendedBy returns the amendment with the costs that only r names. It keeps none of them if the amendment newly asks
// for a refund, or if the result would have more than MaxMeters meters.
func (r CostReport) AmendedBy(amendment CostReport) CostReport {
	meters := map[string]int64{}
	maps.Copy(meters, r.Meters)
	maps.Copy(meters, amendment.Meters)
	refunds := amendment.Unbilled && !r.Unbilled || amendment.NotStarted && !r.NotStarted || amendment.Throttled && !r.Throttled
	if refunds || len(meters) > MaxMeters {
		return amendment
	}
	amendment.Meters = meters
	if amendment.Cost == nil {
		amendment.Cost, amendment.Unbilled = r.Cost, r.Unbilled
	}
	return amendment
}

func (op *Release) costReport() CostReport {
	r := CostReport{
		Meters: maps.Collect(op.ActualCosts.All()), Unbilled: op.Unbilled,
		NotStarted: op.Outcome == OutcomeNotStarted, Throttled: op.Outcome == OutcomeThrottled,
	}
	if op.ActualCost != Absent {
		r.Cost = new(op.ActualCost)
	}
	return r
}

// withCostsOf returns the amendment with the costs that it keeps of the earlier release. Nothing is kept of the guess
// that an expiry was charged.
func (op *Release) withCostsOf(earlier *Release) *Release {
	if earlier.Outcome == OutcomeExpired {
		return op
	}
	costs, merged := earlier.costReport().AmendedBy(op.costReport()), *op
	merged.ActualCosts, merged.Unbilled = NewAmounts(costs.Meters), costs.Unbilled
	if costs.Cost != nil {
		merged.ActualCost = *costs.Cost
	}
	return &merged
}

// settleEnded charges the costs of a release whose permit has already ended. It reports whether it accepted them. A
// repeat of the last late report is accepted, and changes nothing.
func (s *State) settleEnded(op *Release) bool {
	e := s.permits.endedPermit(op.Token)
	if e == nil || e.packed == "" || !op.reportsCost() || (!e.expired && !op.Amend) || e.pool.move >= MoveSealed {
		return false
	}
	was := e.settlement()
	p, last := was.permitAndRelease()
	if op.Amend && s.featureLevel.has(amendKeepsCosts) {
		op = op.withCostsOf(last)
	}
	next := e.pool.settlementOf(p, p.Category, op)
	next.Unrefunded = was.Unrefunded
	if next == was {
		return true
	}
	if last.Outcome != OutcomeExpired && !op.Amend { // a retry must not undo an amendment
		return false
	}
	t := e.pool.tenant(e.tenant)
	s.adjustBuckets(t, p.Category, p.Keys, func(scopes limit.Scopes) { next.Unrefunded = s.chargeDifference(t, scopes, &was, op) })
	s.recordLateCosts(t, p, last, op)
	s.closeSpent(e)
	s.permits.resettle(*e, next)
	return true
}

// chargeDifference charges the buckets the difference between an earlier settlement and a release's costs, and returns
// the new Settlement.Unrefunded. Only window and one_shot buckets get a refund: in the others, the tokens may have
// refilled already.
func (s *State) chargeDifference(t *tenant, scopes limit.Scopes, from *Settlement, op *Release) Amounts {
	p, last := from.permitAndRelease()
	unrefunded := maps.Collect(from.Unrefunded.All())
	t.touch(p.Keys)
	for b := range s.writeBuckets(t).Charged(scopes, &p.Usage, p.generation) {
		if b.PerPermit() || p.outlivedWindow(&b) {
			continue
		}
		n := s.chargedIn(&b, p, op) - s.chargedIn(&b, p, last) - unrefunded[b.Name()]
		if n < 0 && !b.Fixed() {
			unrefunded[b.Name()] = -n
		} else {
			delete(unrefunded, b.Name())
			t.pool.chargeLate(&b, n)
		}
	}
	return NewAmounts(unrefunded)
}

// chargedIn returns the total that a permit is charged in a COST bucket once the release is applied.
func (c *counters) chargedIn(b *limit.Bucket, p *permitRow, op *Release) int64 {
	actual, _ := c.actualIn(b, p, op)
	if b.Shared() && c.tenantOnly(op) {
		return min(actual, b.Charge())
	}
	return actual
}

// chargeLate adds n tokens to a bucket's usage. n may be negative only for a window or one_shot bucket.
func (p *pool) chargeLate(b *limit.Bucket, n int64) {
	switch _, isNew := b.NewKey(); {
	case isNew && (n < 0 || !p.roomForLateKey(b)):
	case n > 0:
		b.Settle(b.Charge()+n, limit.Untracked, 0)
	case n < 0 && b.Spent() > 0:
		b.Correct(n)
	}
}
