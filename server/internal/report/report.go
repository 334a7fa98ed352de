// Package report adds up a pool's usage ledger, and ranks its budgets. It reads an immutable copy of the ledger,
// so a report holds no lock.
package report

import (
	"cmp"
	"context"
	"iter"
	"runtime"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/calendar"
)

// The dimensions by which any report can be grouped. The request keys in the policy's usage.by are dimensions too.
const (
	Day      = "day"
	Month    = "month"
	Tenant   = "tenant"
	Category = "category"
)

// Query selects and groups the rows of a ledger.
type Query struct {
	// Tenant is empty for all.
	Tenant string
	// From and To are the first and the last date.
	From, To string
	By       []string
	// Top, unless 0, keeps only the Top values with the highest Measure, such as the ten costliest tenants, and
	// sums the rest as admission.UsageOther. The query must then have exactly one of Dimensions.
	Top     int
	Measure Measure
	// After is the last group of the previous page, or nil.
	After Group
	Limit int
}

// Group identifies a row of a report. Its first element is a day, a month, or "" if the query groups by neither.
// The values of Query.Dimensions follow.
type Group []string

// Row is the usage of a group.
type Row struct {
	Group Group
	admission.UsageTotals
}

// Dimensions returns By without Day and Month.
func (q *Query) Dimensions() []string {
	return slices.DeleteFunc(slices.Clone(q.By), func(name string) bool { return name == Day || name == Month })
}

// Values returns a group's value for each name in By.
func (q *Query) Values(g Group) map[string]string {
	values, rest := make(map[string]string, len(q.By)), g[1:]
	for _, name := range q.By {
		switch name {
		case Day:
			values[name] = g[0]
		case Month:
			values[name] = MonthOf(g[0])
		default:
			values[name], rest = rest[0], rest[1:]
		}
	}
	return values
}

// MonthOf returns the month of a date.
func MonthOf(date string) string { return date[:len("2006-01")] }

// Today returns the date at w in the ledger's time zone.
func Today(ledger *admission.UsageLedger, w admission.Wall) string {
	return calendar.Dates{}.Of(w, ledger.Policy.TimeZone)
}

// LastDate returns the latest date that the ledger can have usage for. That is Today, unless the policy has just
// changed from a time zone in which it is already a later date.
func LastDate(ledger *admission.UsageLedger, w admission.Wall) string {
	last := Today(ledger, w)
	for d := range ledger.Days() {
		if w < d.End && d.TimeZone != ledger.Policy.TimeZone {
			last = max(last, calendar.Dates{}.Of(w, d.TimeZone))
		}
	}
	return last
}

// day is a day of the ledger. period is the first element of its Groups: its date, its month or "".
type day struct {
	admission.UsageDay
	period, date string
}

// rowsPerCheck is how many rows a report reads before it checks that its caller still waits. One day can have millions.
const rowsPerCheck = 4096

// untilCancelled yields rows, but stops early once ctx has ended.
func untilCancelled[R any](ctx context.Context, rows iter.Seq[R]) iter.Seq[R] {
	return func(yield func(R) bool) {
		read := 0
		for r := range rows {
			if read%rowsPerCheck == 0 {
				if ctx.Err() != nil {
					return
				}
				runtime.Gosched() // yield the CPU to decisions
			}
			read++
			if !yield(r) {
				return
			}
		}
	}
}

// days returns the ledger's days in the query's range, sorted by period. A date can occur more than once if
// the time zone changed that day.
func (q *Query) days(ledger *admission.UsageLedger) (days []day) {
	dates := calendar.Dates{}
	first, _ := time.Parse(time.DateOnly, q.From)
	for d := range ledger.Days() {
		if time.Unix(0, int64(d.End)).Before(first) { // too early in any time zone
			continue
		}
		switch date := dates.Of(d.End-1, d.TimeZone); {
		case date < q.From || date > q.To:
		case slices.Contains(q.By, Day):
			days = append(days, day{d, date, date})
		case slices.Contains(q.By, Month):
			days = append(days, day{d, MonthOf(date), date})
		default:
			days = append(days, day{d, "", date})
		}
	}
	slices.SortFunc(days, func(a, b day) int { return cmp.Compare(a.period, b.period) })
	return days
}

func valueOf(k *admission.UsageKey, dimension string) string {
	switch {
	case dimension == Tenant:
		return k.Tenant
	case dimension == Category, k.Category == admission.UsageOther:
		return k.Category
	}
	value, _ := k.Keys.Get(dimension)
	return value
}

// Page is a part of a report.
type Page struct {
	Rows []*Row
	// DetailFolded means that the query groups by category or key, but some usage has lost those, because a day
	// reached the ledger's row limit. See admission.UsageOther.
	DetailFolded bool
	// IncompleteDates are the days on which the queried tenant's usage (or any tenant's, without a filter) may
	// have been recorded under admission.UsageOther instead, because the day had reached the ledger's row limit.
	IncompleteDates []string
}

func (q *Query) incompleteDates(days []day) (dates []string) {
	for _, d := range days {
		if d.Has(admission.UsageOther) && (q.Tenant == "" || !d.Has(q.Tenant)) {
			dates = append(dates, d.date)
		}
	}
	slices.Sort(dates)
	return slices.Compact(dates)
}

// Run returns the first q.Limit groups after q.After. It keeps only that many rows in memory, however many the
// ledger has. With Top it also keeps one sum for each category or key value that it ranks.
func (q *Query) Run(ctx context.Context, ledger *admission.UsageLedger) (Page, error) {
	days, dimensions := q.days(ledger), q.Dimensions()
	detailed, folded := slices.ContainsFunc(dimensions, func(name string) bool { return name != Tenant }), false
	p, group := newPage(q.After, q.Limit), make(Group, 1+len(dimensions))
	if q.ranksTenants() && len(q.By) == 1 { // the ranking has all the sums, so the rows need not be read again
		for _, r := range q.rankTenants(ctx, ledger).Rows() {
			p.add(r.Group, &r.UsageTotals)
		}
		return Page{Rows: p.rows.Items(), IncompleteDates: q.incompleteDates(days)}, ctx.Err()
	}
	kept := q.topValues(ctx, ledger)
	for _, d := range days {
		group[0] = d.period
		if !p.mayHave(d.period) {
			continue
		}
		for r := range untilCancelled(ctx, d.Rows(q.Tenant)) {
			for i, name := range dimensions {
				group[1+i] = valueOf(&r.Key, name)
			}
			if kept != nil && !kept[group[1]] {
				group[1] = admission.UsageOther
			}
			p.add(group, &r.Totals)
			folded = folded || r.Category == admission.UsageOther
		}
	}
	return Page{p.rows.Items(), detailed && folded, q.incompleteDates(days)}, ctx.Err()
}
