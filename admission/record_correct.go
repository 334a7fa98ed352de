package admission

import (
	"fmt"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/usage"
)

// CorrectUsage is an operator's correction of one row of a usage ledger, and of the budgets that counted it. Its
// result is a *CorrectionResult.
type CorrectUsage struct {
	Pool string
	// Row selects the row to correct. It needs the tenant, and enough of the category and the keys to match only one
	// row.
	Row UsageKey
	// DayEnd selects the day by its UsagePeriod.End.
	DayEnd Wall
	// Cost and Meters are added to the row, and may be negative. The row's meters that are named here, and its cost
	// unless Cost is 0, then no longer count as estimated.
	Cost   int64
	Meters Amounts
	// Budgets names the buckets to correct: one_shot buckets, and those whose current window includes all of that
	// day. The caller must work them out, because the engine has no time zone database.
	Budgets Names
}

func (*CorrectUsage) isOp() {}

// CorrectionResult has the row and the budgets that a CorrectUsage has changed.
type CorrectionResult struct {
	Row     UsageKey
	Totals  UsageTotals
	Budgets []Budget
	// Skipped names the budgets that apply to the row but were not corrected, because CorrectUsage.Budgets does not
	// name them.
	Skipped Names
	Err     *Error
}

func (s *State) correctUsage(op *CorrectUsage) *CorrectionResult {
	p := s.pools.byName(op.Pool)
	switch {
	case p == nil:
		return &CorrectionResult{Err: s.moves.notServed(op.Pool)}
	case !p.usage.Enabled():
		return &CorrectionResult{Err: usageDisabled(op.Pool)}
	}
	rows := p.usage.Find(op.DayEnd, op.Row, 2)
	if err := op.check(&p.usage, rows); err != nil {
		return &CorrectionResult{Err: err}
	}
	res := &CorrectionResult{Row: rows[0].Key}
	t := p.tenant(res.Row.Tenant)
	s.catchUp(t)
	s.adjustBuckets(t, res.Row.Category, res.Row.Keys, func(scopes limit.Scopes) { s.correctBudgets(t, scopes, &rows[0].Totals, op, res) })
	res.Totals = p.usage.Correct(op.DayEnd, res.Row, op.Cost, op.Meters)
	return res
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

// adjustBuckets runs change, which modifies buckets outside any live permit, and then emits budget events and wakes the
// affected work. change gets the scopes that it may write: all of them, or only POOL if the pool cannot register the
// tenant.
func (s *State) adjustBuckets(t *tenant, category string, keys Keys, change func(limit.Scopes)) {
	scopes := limit.PoolScope
	if t.trackable(s.t) {
		scopes = limit.AllScopes
		s.register(t)
	}
	defer s.emitBudgets(s.watchBudgets(t, category, keys))
	change(scopes)
	t.markCharged()
	if scopes == limit.AllScopes {
		s.waiters.unparkRefunded(t, keys)
		s.fair.markTenantDirty(t)
		s.noteIdle(t)
	}
}

// correctBudgets applies a correction to the budgets that count the row. had is the row's totals before the correction.
// A budget whose tenant or key the pool has no room to track is not charged.
func (s *State) correctBudgets(t *tenant, scopes limit.Scopes, had *UsageTotals, op *CorrectUsage, res *CorrectionResult) {
	row := res.Row
	change := UsageTotals{Cost: op.Cost, Meters: appendMeters(nil, op.Meters)}
	var skipped []string
	for b := range s.writeBuckets(t).Buckets(scopes, &limit.Usage{Cost: op.Cost, Category: row.Category, Keys: row.Keys}) {
		n := amountIn(&b, &change)
		switch {
		case n == 0:
			continue
		case !op.Budgets.Has(b.Name()):
			skipped = append(skipped, b.Name())
			continue
		}
		n = t.pool.usage.SinceReset(ledgerBudget(t.id, &b), op.DayEnd, row, amountIn(&b, had), n)
		if _, isNew := b.NewKey(); (n < 0 && b.Spent() > 0) || (n > 0 && (!isNew || t.pool.roomForLateKey(&b))) {
			b.Correct(n)
			res.Budgets = append(res.Budgets, budgetOf(t.id, &b))
		}
	}
	res.Skipped = NewNames(skipped)
}

// amountIn returns the amount in t that a bucket charges, which is the cost or the bucket's meter. It returns 0 if
// corrections do not apply to the bucket.
func amountIn(b *limit.Bucket, t *UsageTotals) int64 {
	switch {
	case !b.IsBudget() || b.PerPermit():
		return 0
	case b.Meter() == "":
		return t.Cost
	}
	return t.Amount(b.Meter())
}

func ledgerBudget(tenant string, b *limit.Bucket) UsageBudget {
	if b.Scope() == ScopePool {
		tenant = ""
	}
	return UsageBudget{Bucket: b.Name(), Tenant: tenant, Value: b.Value()}
}

// noteReset records in the usage ledger that a budget was reset, so that a later correction can tell which of the
// recorded usage the budget still counts.
func (p *pool) noteReset(tenant string, b *limit.Bucket) {
	if !p.usage.Enabled() || !b.IsBudget() || !p.featureLevel.has(trackForCorrections) {
		return
	}
	p.usage.NoteReset(ledgerBudget(tenant, b), func(r *usage.Row) int64 {
		value, _ := r.Keys.Get(b.Key())
		if _, applies := b.ChargeFor(&limit.Usage{Category: r.Category}); !applies || value != b.Value() {
			return 0
		}
		return amountIn(b, &r.Totals)
	})
}
