package admission

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/usage"
)

// This file writes to a pool's usage ledger. A permit is recorded when it ends, so that it counts once. Its cost is
// recorded in full, even where a budget's debt limit caps what the budget is charged.

// usualMeters is how many meters a record holds without allocating.
const usualMeters = 6

func (p *pool) record(k usage.Key, used *usage.Totals) {
	var tenants int64
	if p.ledgerFollowsTenants && p.featureLevel.has(ledgerKeepsTenants) {
		tenants = p.limits.Tenants + p.limits.TenantRows
	}
	p.usage.Record(k, used, tenants)
}

// recordSpent records a grant that leaves no live permit. If it is releasable (see permit_spent.go), it counts as
// done until a release reports another outcome.
func (p *pool) recordSpent(tenant string, u *limit.Usage, releasable bool) {
	if p.usage.Enabled() {
		used := usage.Totals{Cost: u.Cost, Meters: appendMeters(make([]usage.Meter, 0, usualMeters), u.Costs)}
		deductBilled(u, &used)
		switch {
		case billedEarlier(u):
		case releasable:
			used.Grants, used.Done = 1, 1
		default:
			used.Grants = 1
		}
		p.record(usage.Key{Tenant: tenant, Category: u.Category, Keys: u.Keys}, &used)
	}
}

// appendMeters appends the amounts whose meter is not in the list yet.
func appendMeters(meters []usage.Meter, amounts Amounts) []usage.Meter {
	for name, n := range amounts.All() {
		if !slices.ContainsFunc(meters, func(m usage.Meter) bool { return m.Name == name }) {
			meters = append(meters, usage.Meter{Name: name, Amount: n})
		}
	}
	return meters
}

// costsOf returns the cost and the meters to record for a permit that ends with this release. The meters are appended
// to meters.
func (c *counters) costsOf(p *permitRow, op *Release, meters []usage.Meter) usage.Totals {
	used := usage.Totals{Meters: appendMeters(meters, op.ActualCosts)}
	if !c.unbilled(p, op) {
		if !c.spentOnlyReported(p, op) {
			used.Cost, used.Meters = p.Cost, appendMeters(used.Meters, p.Costs)
		}
		if op.ActualCost != Absent {
			used.Cost = op.ActualCost
		}
	}
	deductBilled(&p.Usage, &used)
	if op.Outcome == OutcomeExpired {
		used.MarkExpired()
	} else if op.Estimated {
		used.MarkEstimated()
	}
	return used
}

// recordedKeys returns the keys of a permit's row in the ledger, given its release.
func (p *permitRow) recordedKeys(op *Release) Keys {
	late := cmp.Or(op.LedgerKeys, p.ledgerKeys)
	if late == "" {
		return p.Keys
	}
	all := maps.Collect(late.All())
	maps.Insert(all, p.Keys.All())
	return NewKeys(all)
}

// recordRelease records a permit, or a part of a batch, that is being released.
func (s *State) recordRelease(ref permitRef, op *Release) {
	p := ref.permit
	if !p.flow.tenant.pool.usage.Enabled() {
		return
	}
	used := s.costsOf(p, op, make([]usage.Meter, 0, usualMeters))
	switch {
	case p.shareAsked > 0:
		used.Grants = op.ShareGrants
	case !billedEarlier(&p.Usage):
		used.Grants = 1
		countOutcome(&used, op.Outcome)
	}
	if p.shareAsked == 0 || used.Grants > 0 || used.Cost > 0 { // skip a token lease that was never used
		s.recordEnd(ref, op, &used)
	}
}

func countOutcome(used *usage.Totals, outcome Outcome) {
	switch outcome {
	case OutcomeDone:
		used.Done++
	case OutcomeThrottled:
		used.Throttled++
	case OutcomeNotStarted:
		used.NotStarted++
	case OutcomeSnoozed: // it counts as a grant only
	default:
		used.Failed++
	}
}

// recordSpentRelease records the release of a spent grant. It replaces the outcome and the costs that recordSpent
// recorded, which are described by assumed.
func (s *State) recordSpentRelease(p *permitRow, assumed, op *Release) {
	t := p.flow.tenant
	if !t.pool.usage.Enabled() {
		return
	}
	if !billedEarlier(&p.Usage) {
		outcomes := usage.Totals{Done: -1}
		countOutcome(&outcomes, op.Outcome)
		t.pool.record(usage.Key{Tenant: t.id, Category: p.Category, Keys: p.Keys}, &outcomes)
	}
	s.recordLateCosts(t, p, assumed, op)
}

// recordLateCosts replaces the costs that were recorded for an ended permit's last release with those of op. If op has
// different ledger keys, the costs move to another row.
func (s *State) recordLateCosts(t *tenant, p *permitRow, last, op *Release) {
	if !t.pool.usage.Enabled() {
		return
	}
	var undone usage.Totals
	undone.SubtractCosts(new(s.costsOf(p, last, nil)))
	t.pool.record(usage.Key{Tenant: t.id, Category: p.Category, Keys: p.recordedKeys(last)}, &undone)
	t.pool.record(usage.Key{Tenant: t.id, Category: p.Category, Keys: p.recordedKeys(op)}, new(s.costsOf(p, op, nil)))
}

// recordExpiry records a permit, or a part of a batch, that ends without a release.
func (s *State) recordExpiry(ref permitRef) {
	p := ref.permit
	if !p.flow.tenant.pool.usage.Enabled() {
		return
	}
	op := p.ifLost.asRelease()
	used := s.costsOf(p, op, nil)
	if p.shareAsked == 0 && !billedEarlier(&p.Usage) {
		used.Grants, used.Expired = 1, 1
	}
	s.recordEnd(ref, op, &used)
}

// recordEnd adds the permit's slot time to used, and writes it to the ledger. It must run before the claim is finished,
// because it reads the job's category.
func (s *State) recordEnd(ref permitRef, op *Release, used *usage.Totals) {
	p, t := ref.permit, ref.permit.flow.tenant
	if p.TakesTenantSlot() && s.permits.isLast(ref) {
		used.SlotMicros = int64(min(s.t, p.expires.Add(s.leaseOffset)).Sub(p.granted) / time.Microsecond)
	}
	key := usage.Key{Tenant: t.id, Category: s.categoryOf(ref), Keys: p.recordedKeys(op)}
	if p.Only != "" && strings.HasPrefix(t.id, RuleTenantPrefix) { // an Envoy rule's Takes are recorded without a tenant too
		key.Tenant = ""
	}
	t.pool.record(key, used)
}

// categoryOf returns the category under which a live permit is recorded. A part of a batch has its job's own
// category, because a batch can mix categories that are charged the same. A cancelled part has the batch's.
func (s *State) categoryOf(ref permitRef) string {
	if ref.part != nil && !ref.cancelled() {
		return s.due.claimed(ref).category
	}
	return ref.permit.Category
}

// recordSlotTime records the slot time so far of a permit that loses its slot before it ends.
func (s *State) recordSlotTime(p *permitRow) {
	if t := p.flow.tenant; t.pool.usage.Enabled() && p.TakesTenantSlot() {
		t.pool.record(usage.Key{Tenant: t.id, Category: p.Category, Keys: p.Keys}, &usage.Totals{SlotMicros: s.heldMicros(p)})
	}
}

// openUsageDay starts the ledger's next day, if this log entry is in it.
func (s *State) openUsageDay(p *pool) {
	for _, b := range s.boundaries {
		if p.usage.NeedsDay(s.w) && b.Calendar == p.usage.Policy().Calendar() && b.End > s.w {
			p.usage.OpenDay(b.End, s.t, s.w)
		}
	}
}

// checkLedgers refuses a policy that would delete days of a ledger.
func (s *State) checkLedgers(next *Policy) *Error {
	for _, p := range s.pools.list {
		var settings UsagePolicy
		if cfg := policy.FindPool(next, p.name); cfg != nil {
			settings = cfg.Usage
		} else if p.draining {
			continue // already checked when the pool began to drain
		}
		if days := p.usage.Erased(settings, s.t); days > 0 {
			return &Error{
				Reason: InUse, Field: "policy", Meta: []string{"pool", p.name, "usage_days", strconv.Itoa(days)},
				Message: fmt.Sprintf("the policy would delete %d of the days in the usage ledger of pool %s; "+
					"keep its usage and retention, or export them with admitctl usage and apply it with --force", days, p.name),
			}
		}
	}
	return nil
}

// UsageForecast returns how many bytes of the memory budget all ledgers will take once each holds a whole retention of
// days like its latest ones.
func (s *State) UsageForecast() (bytes int64) {
	for _, p := range s.pools.list {
		bytes += p.usage.Forecast()
	}
	return bytes
}

// Usage returns a pool's ledger. It fails with PoolNotFound, PoolMoved or UsageDisabled.
func (im *Image) Usage(pool string) (*UsageLedger, *Error) {
	i := slices.IndexFunc(im.perPool, func(p poolImage) bool { return p.name == pool })
	switch {
	case !im.hasPool(pool):
		return nil, im.moves().notServed(pool)
	case im.perPool[i].usage == nil:
		return nil, usageDisabled(pool)
	}
	return im.perPool[i].usage, nil
}

func usageDisabled(pool string) *Error {
	return &Error{
		Reason: UsageDisabled, Meta: []string{"pool", pool},
		Message: fmt.Sprintf("pool %q keeps no usage ledger; add `usage: {}` to the pool in the policy", pool),
	}
}
