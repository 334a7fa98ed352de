package report

import (
	"cmp"
	"iter"
	"time"

	"github.com/admitd/admit/admission"
)

const (
	// paceOver is how far back a forecast looks, and horizon how far ahead.
	paceOver = 7 * 24 * time.Hour
	horizon  = 10 * 365 * 24 * time.Hour
)

// MostUsed returns the n budgets with the largest fraction spent, and the total number of budgets.
func MostUsed(all iter.Seq[admission.Budget], n int) (most []admission.Budget, total int64) {
	ranked := ranking[admission.Budget]{n: n, compare: func(a, b admission.Budget) int { return cmp.Compare(fraction(&b), fraction(&a)) }}
	for b := range all {
		total++
		ranked.add(b)
	}
	return ranked.first(), total
}

func fraction(b *admission.Budget) float64 { return float64(b.Spent) / float64(b.Capacity) }

// RunsOut forecasts when a budget will be spent, at the pace of its recent use. It returns 0 if the budget is
// already spent, or will last until it resets (or until horizon, if it has no reset time). The pace is measured
// from the first recent day with any use, so that the days before a new tenant began do not lower it, but over at
// least one day.
func RunsOut(b *admission.Budget, ledger *admission.UsageLedger, now admission.Wall) admission.Wall {
	used, since := 0.0, now.Add(-24*time.Hour)
	for d := range ledger.Days() {
		if d.End <= now.Add(-paceOver) || d.Opened > now {
			continue
		}
		for r := range d.Rows(b.Tenant) {
			if b.Categories == "" || b.Categories.Has(r.Category) {
				used, since = used+float64(charge(b, &r.Totals)), min(since, d.Opened)
			}
		}
	}
	if used <= 0 || b.Spent >= b.Capacity {
		return 0
	}
	left := float64(now.Sub(since)) * float64(b.Capacity-b.Spent) / used
	if left >= float64(cmp.Or(b.ResetsAt, now.Add(horizon)).Sub(now)) {
		return 0
	}
	at := now.Add(time.Duration(left))
	return at - at%admission.Wall(time.Second)
}

func charge(b *admission.Budget, t *admission.UsageTotals) int64 {
	switch {
	case b.PerPermit:
		return t.Grants - t.NotStarted - t.Throttled
	case b.Meter != "":
		return t.Amount(b.Meter)
	}
	return t.Cost
}
