package admission

import (
	"fmt"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/usage"
)

// CorrectUsage is an operator's correction of one row of a usage ledger, and of the budgets that counted it. It needs
// Level5, and its result is a *CorrectionResult.
type CorrectUsage struct {
	Pool string
	// Row has the tenant, and as much of the category and the keys as it takes to select one row.
	Row UsageKey
	// DayEnd selects the day by its UsagePeriod.End.
	DayEnd Wall
	// Cost and Meters are added to the row, and may be negative. The meters, and a Cost other than 0, are then no longer estimated.
	Cost   int64
	Meters Amounts
	// Budgets are the buckets whose current window includes that day. The engine has no calendar to tell.
	Budgets Names
}

func (*CorrectUsage) isOp() {}

func (*CorrectUsage) requiredLevel() (FeatureLevel, string) { return Level5, "CorrectUsage" }

// CorrectionResult has the row and the budgets that a CorrectUsage has changed.
type CorrectionResult struct {
	Row     UsageKey
	Totals  UsageTotals
	Budgets []Budget
	Err     *Error
}

func (s *State) correctUsage(op *CorrectUsage) *CorrectionResult {
	p := s.pools.byName(op.Pool)
	switch {
	case p == nil:
		return &CorrectionResult{Err: poolNotFound(op.Pool)}
	case !p.usage.Enabled():
		return &CorrectionResult{Err: usageDisabled(op.Pool)}
	}
	rows := p.usage.Find(op.DayEnd, op.Row, 2)
	if err := op.check(&p.usage, rows); err != nil {
		return &CorrectionResult{Err: err}
	}
	key := rows[0].Key
	totals := p.usage.Correct(op.DayEnd, key, op.Cost, op.Meters)
	return &CorrectionResult{Row: key, Totals: totals, Budgets: s.correctBudgets(p.tenant(key.Tenant), key, op)}
}

func (op *CorrectUsage) check(ledger *usage.Ledger, rows []*usage.Row) *Error {
	invalid := func(field, format string, args ...any) *Error {
		return &Error{Reason: InvalidField, Field: field, Message: fmt.Sprintf(format, args...)}
	}
	const list = "list the tenant's rows by day, category and each key with admitctl usage"
	switch {
	case len(rows) == 0:
		return &Error{Reason: TargetNotFound, Message: "the ledger has no such row on that day; " + list, Meta: []string{"pool", op.Pool, "target", op.Row.Tenant}}
	case len(rows) > 1:
		return invalid("keys", "select several rows; %s, and name the category and keys of one", list)
	case rows[0].Cost+op.Cost < 0:
		return invalid("cost", "is %d, but the row has only %d", op.Cost, rows[0].Cost)
	}
	for meter, n := range op.Meters.All() {
		switch has := rows[0].Amount(meter); {
		case !ledger.Records(meter):
			return invalid("meters", "has %q, which the ledger does not record", meter)
		case has+n < 0:
			return invalid("meters", "has %s=%d, but the row has only %d", meter, n, has)
		}
	}
	return nil
}

// correctBudgets returns the budgets that it has changed. One that the pool has no room to track stays unspent.
func (s *State) correctBudgets(t *tenant, row UsageKey, op *CorrectUsage) (changed []Budget) {
	if op.Budgets == "" {
		return nil
	}
	scopes := limit.PoolScope
	if t.resident() || t.refused() == nil && t.mayRegister(t.config.lane, s.t) {
		scopes = limit.AllScopes
		s.register(t)
	}
	defer s.emitBudgets(s.watchBudgets(t, row.Category))
	u := limit.Usage{Cost: op.Cost, Category: row.Category, Keys: row.Keys, Only: op.Budgets}
	for b := range s.writeBuckets(t).Buckets(scopes, &u) {
		if n := op.amountFor(&b); n != 0 && t.pool.correctBudget(&b, n) {
			changed = append(changed, budgetOf(t.id, &b))
		}
	}
	if t.markCharged(); scopes == limit.AllScopes {
		s.waiters.unparkRefunded(t, row.Keys)
		s.fair.markTenantDirty(t)
		s.noteIdle(t)
	}
	return changed
}

func (op *CorrectUsage) amountFor(b *limit.Bucket) int64 {
	switch {
	case !b.IsBudget() || b.PerPermit():
		return 0
	case b.Meter() == "":
		return op.Cost
	}
	n, _ := op.Meters.Get(b.Meter())
	return n
}

// correctBudget reports whether it could add n to what is spent. What live permits have reserved stays.
func (p *pool) correctBudget(b *limit.Bucket, n int64) bool {
	switch _, isNew := b.NewKey(); {
	case n < 0 && b.Spent() > 0:
		b.Credit(min(-n, b.Spent()))
	case n > 0 && (!isNew || p.roomForKeys(b, 1)):
		b.Overdraw(n)
	default:
		return false
	}
	return true
}
