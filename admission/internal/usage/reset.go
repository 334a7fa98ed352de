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

// Reset is the day of a budget's last reset. One with an Amount adds what a row of that day had by then.
type Reset struct {
	Budget Budget
	DayEnd logtime.Wall
	Row    Key
	Amount int64
}

// resetLess puts the Reset without an Amount first.
func resetLess(a, b Reset) bool {
	x, y := a.Budget, b.Budget
	if c := cmp.Or(cmp.Compare(x.Bucket, y.Bucket), cmp.Compare(x.Tenant, y.Tenant), cmp.Compare(x.Value, y.Value),
		cmp.Compare(min(a.Amount, 1), min(b.Amount, 1))); c != 0 {
		return c < 0
	}
	return rowLess(&Row{Key: a.Row}, &Row{Key: b.Row})
}

// removeResets removes and returns those from a position on that match, until one is not within the range.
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

// NoteReset records that a budget starts over now. counted returns what the budget has counted of a row.
func (l *Ledger) NoteReset(b Budget, counted func(*Row) int64) {
	l.removeResets(Reset{Budget: b}, func(r Reset) bool { return r.Budget == b }, anyReset)
	l.resets.Set(Reset{Budget: b, DayEnd: l.today.End})
	for r := range l.today.Rows(b.Tenant) {
		if n := counted(r); n > 0 {
			l.resets.Set(Reset{b, l.today.End, r.Key, n})
		}
	}
}

// SinceReset splits a correction of n to a row that had that amount, and returns the part that a budget counts.
//
// A row does not say which call is corrected. If it has usage from before and after the reset, the budget is not
// lowered on a guess: a decrease comes off the earlier usage first, and an increase goes to the later.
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
		func(r Reset) bool { return r.Row == k || k.Category == Other && l.day(end).folded(r.Row) }) {
		add(&before, r.Amount)
	}
	earlier := max(min(n, 0), -before)
	if before > 0 && had <= before {
		earlier = n
	}
	if add(&before, earlier); before > 0 {
		l.resets.Set(Reset{b, end, k, before})
	}
	return n - earlier
}

// folded reports whether a row that the day once had is now part of its tenant's Other row.
func (d *Day) folded(k Key) bool {
	_, ok := d.rows.Get(&Row{Key: k})
	return !ok
}

// dropOldResets drops those that came before every day that is kept.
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
