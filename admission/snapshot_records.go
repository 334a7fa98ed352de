package admission

import (
	"github.com/admitd/admit/admission/internal/usage"
)

// This file has the snapshot rows of usage ledgers and finished jobs.

// UsageDayRow begins a day of a ledger. Its UsageRows follow, and the current day comes last.
type UsageDayRow struct {
	Pool   string
	Period UsagePeriod
}

// UsageRow is one row of a ledger's day.
type UsageRow struct {
	Pool   string
	Key    UsageKey
	Totals UsageTotals
}

// UsageResetRow is the ledger's record of a budget reset.
type UsageResetRow struct {
	Pool   string
	Record UsageReset
}

// FinishedRow is the record of a finished job.
type FinishedRow struct {
	Pool string
	Job  FinishedJob
}

func (UsageDayRow) isRow()   {}
func (UsageRow) isRow()      {}
func (UsageResetRow) isRow() {}
func (FinishedRow) isRow()   {}

// countRecords returns the number of rows that exportRecords yields.
func (p *poolImage) countRecords() (n int) {
	for day := range p.usage.Days() {
		n += 1 + day.Len()
	}
	for range p.usage.Resets() {
		n++
	}
	if p.finished != nil {
		n += p.finished.Len()
	}
	return n
}

func (p *poolImage) exportRecords(yield func(Row) bool) bool {
	for day := range p.usage.Days() {
		if !yield(UsageDayRow{p.name, day.Period}) ||
			!exportSeq(day.Rows(""), yield, func(r *usage.Row) UsageRow { return UsageRow{p.name, r.Key, r.Totals} }) {
			return false
		}
	}
	if !exportSeq(p.usage.Resets(), yield, func(r UsageReset) UsageResetRow { return UsageResetRow{p.name, r} }) {
		return false
	}
	return p.finished == nil || exportSeq(p.finished.Jobs(), yield, func(j FinishedJob) FinishedRow { return FinishedRow{p.name, j} })
}
