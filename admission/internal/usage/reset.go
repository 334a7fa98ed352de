package usage

import (
	"cmp"
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// A budget that an operator has reset no longer counts earlier usage, so a correction of that usage must not change it.
// The ledger keeps each budget's last reset, because a bucket that is full has no state.

// Budget identifies a bucket. Tenant is empty for a POOL bucket, and Value is set for a KEY bucket.
type Budget struct{ Bucket, Tenant, Value string }

// Reset records when an operator last reset a budget (see limit.Bucket.IsBudget). The record with an Amount of 0
// gives the day of the reset. Each record with an Amount gives how much of one Row of that day the budget had counted
// before the reset.
type Reset struct {
	Budget Budget
	DayEnd logtime.Wall
	Row    Key
	Amount int64
}

// resetLess orders by budget. Within a budget, the Reset without an Amount comes first.
func resetLess(a, b Reset) bool {
	x, y := a.Budget, b.Budget
	if c := cmp.Or(cmp.Compare(x.Bucket, y.Bucket), cmp.Compare(x.Tenant, y.Tenant), cmp.Compare(x.Value, y.Value),
		cmp.Compare(min(a.Amount, 1), min(b.Amount, 1))); c != 0 {
		return c < 0
	}
	return rowLess(&Row{Key: a.Row}, &Row{Key: b.Row})
}

// removeResets scans the resets from the position from for as long as within is true, and removes and returns those for
// which match is true.
func (l *Ledger) removeResets(from Reset, within, match func(Reset) bool) (removed []Reset) {
	collection.Ascend(l.resets, from, func(r Reset) bool {
		if within(r) && match(r) {
			removed = append(removed, r)
		}
		return within(r)
	})
	for _, r := range removed {
		l.resets.Delete(r)
	}
	return removed
}

func anyReset(Reset) bool { return true }

// NoteReset records that a budget is reset now. counted returns how much of a row the budget has counted.
func (l *Ledger) NoteReset(b Budget, counted func(*Row) int64) {
	l.removeResets(Reset{Budget: b}, func(r Reset) bool { return r.Budget == b }, anyReset)
	l.resets.Set(Reset{Budget: b, DayEnd: l.today.End})
	for r := range l.today.Rows(b.Tenant) {
		if n := counted(r); n > 0 {
			l.resets.Set(Reset{b, l.today.End, r.clone(), n})
		}
	}
}

// SinceReset returns the part of a correction n that applies to a budget: the part that concerns usage since the
// budget's last reset. had is the row's amount before the correction.
//
// A row does not say which call is being corrected. If it has usage from both before and after the reset, the budget is
// not lowered on a guess: a decrease comes off the earlier usage first, and an increase goes to the later usage.
func (l *Ledger) SinceReset(b Budget, end logtime.Wall, k Key, had, n int64) int64 {
	last, ok := l.resets.Get(Reset{Budget: b})
	switch {
	case !ok || end > last.DayEnd:
		return n
	case end < last.DayEnd:
		return 0
	}
	var before int64
	for _, r := range l.removeResets(Reset{Budget: b, Row: Key{Tenant: k.Tenant}, Amount: 1},
		func(r Reset) bool { return r.Budget == b && r.Row.Tenant == k.Tenant },
		func(r Reset) bool { return r.Row == k || (k.Category == Other && l.day(end).folded(r.Row)) }) {
		add(&before, r.Amount)
	}
	earlier := max(min(n, 0), -before)
	if before > 0 && had <= before {
		earlier = n
	}
	add(&before, earlier)
	if before > 0 {
		l.resets.Set(Reset{b, end, k, before})
	}
	return n - earlier
}

// folded reports whether a row that the day once had is now part of its tenant's Other row.
func (d *Day) folded(k Key) bool { return !d.rows.has(k) }

// dropOldResets drops the resets that are older than every retained day.
func (l *Ledger) dropOldResets() {
	l.removeResets(Reset{}, anyReset, func(r Reset) bool {
		return r.DayEnd < l.today.End && !slices.ContainsFunc(l.past, func(d Day) bool { return d.End <= r.DayEnd })
	})
}

// Resets yields the resets. A nil Snapshot has none.
func (s *Snapshot) Resets() iter.Seq[Reset] {
	return func(yield func(Reset) bool) {
		if s != nil {
			collection.Scan(s.resets, yield)
		}
	}
}

// RestoreReset adds a reset of a snapshot.
func (l *Ledger) RestoreReset(r Reset) error {
	if !l.Enabled() {
		return errDisabled
	}
	l.resets.Set(r)
	return nil
}
