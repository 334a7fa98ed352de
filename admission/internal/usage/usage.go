// Package usage is one pool's usage ledger: a row for each day, tenant, category and value of the recorded keys.
// No limit check reads its rows.
//
// Each day has a table of its own, in which rows are packed from the moment that they are recorded. So closing a day,
// dropping an old one and taking a snapshot copy no row, and a report visits only its own days.
package usage

import (
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/admission/internal/policy"
)

// standardMeters are the main meters that the proxy reports. Every ledger records them.
const standardMeters packed.Names = "cache_read,input,money,output,"

// Ledger is a pool's usage. The zero Ledger is switched off.
type Ledger struct {
	policy policy.Usage
	// meters interns the names of the recorded meters.
	meters map[string]string
	// past is replaced and never written, because snapshots share it.
	past []Day
	// pastBytes and legacyPast are the size of the past days, with and without chargePacked.
	pastBytes  int64
	legacyPast occupancy.Size
	// pastOf has each tenant's PastBytes.
	pastOf       collection.Map[string, int64]
	today        today
	chargePacked bool
	crowded      bool
	resets       collection.Tree[Reset]
}

// Configure applies p, which must have its defaults filled in. Switching the ledger off deletes it.
func (l *Ledger) Configure(p policy.Usage, bucketMeters packed.Names, now logtime.Instant) {
	if !p.Enabled {
		*l = Ledger{}
		return
	}
	if !l.Enabled() {
		l.resets = collection.NewTree(resetLess)
	}
	l.policy, l.meters = p, map[string]string{}
	for name := range (standardMeters + p.Meters + bucketMeters).All() {
		l.meters[name] = name
	}
	l.dropOldDays(now)
}

// Enabled reports whether the ledger records usage. Configure, Records, NeedsDay, Erased and the methods of the memory
// account also work on a disabled ledger, and RestoreDay, RestoreRow and RestoreReset return an error. Check Enabled
// before calling the other methods.
func (l *Ledger) Enabled() bool { return l.policy.Enabled }

// Records reports whether the ledger records a meter.
func (l *Ledger) Records(meter string) bool { return l.meters[meter] != "" }

// Policy returns the settings in force.
func (l *Ledger) Policy() policy.Usage { return l.policy }

// RowsToday returns the number of rows of the current day.
func (l *Ledger) RowsToday() int64 { return int64(l.today.Len()) }

// Record adds usage to the current day. It drops the keys and meters that the ledger does not record, and modifies
// used.Meters to do so. To give each tenant at least one row, the day may grow beyond RowsPerDay, until it has as
// many rows as the argument tenants.
func (l *Ledger) Record(k Key, used *Totals, tenants int64) {
	recorded := used.Meters[:0]
	for _, m := range used.Meters {
		m.Name = l.meters[m.Name]
		if m.Name != "" && m != (Meter{Name: m.Name}) {
			recorded = append(recorded, m)
		}
	}
	used.Meters, k.Keys = used.Meters[:len(recorded)], packed.Select(k.Keys, l.policy.By)
	rows := l.policy.RowsPerDay
	if l.crowded && !l.chargePacked {
		rows = 1
	}
	l.today.record(k, used, rows, tenants)
}

// longestDay is an upper bound on the length of a day, allowing for daylight saving time.
const longestDay = 26 * time.Hour

// NeedsDay reports whether OpenDay must be called: the current day has ended by w or ends more than longestDay
// after it, or the time zone has changed.
func (l *Ledger) NeedsDay(w logtime.Wall) bool {
	return l.Enabled() && (w >= l.today.End || w.Add(longestDay) < l.today.End || l.today.TimeZone != l.policy.TimeZone)
}

// OpenDay starts the day with that end, or continues it if a corrected clock has returned to it. It also drops old days.
func (l *Ledger) OpenDay(end logtime.Wall, now logtime.Instant, w logtime.Wall) {
	next := Day{Period: Period{TimeZone: l.policy.TimeZone, End: end, Opened: w}}
	l.closeDay()
	l.dropOldDays(now)
	if i := slices.IndexFunc(l.past, func(d Day) bool { return d.End == end && d.TimeZone == next.TimeZone }); i >= 0 {
		next = l.past[i]
		l.chargePast(&next, "", -1)
		next.rows.share() // snapshots have them
		l.setPast(slices.Delete(l.past, i, i+1))
	}
	next.ClosesAt = now.Add(end.Sub(w))
	l.today.open(next)
	l.dropOldResets()
}

func (l *Ledger) closeDay() {
	if l.today.Len() > 0 {
		l.setPast(append(slices.Clip(l.past), l.today.Day))
		l.chargePast(&l.today.Day, "", 1)
	}
}

func (l *Ledger) dropOldDays(now logtime.Instant) {
	for _, d := range l.past {
		if d.outlives(l.policy, now) {
			l.chargePast(&d, "", -1)
		}
	}
	l.setPast(l.retained(l.policy, now))
}

func (d *Day) outlives(p policy.Usage, now logtime.Instant) bool {
	return now.Sub(d.ClosesAt) >= p.Retention
}

// retained returns a new list of the past days that a policy keeps.
func (l *Ledger) retained(p policy.Usage, now logtime.Instant) []Day {
	return slices.DeleteFunc(slices.Clone(l.past), func(d Day) bool { return d.outlives(p, now) })
}

// Erased returns how many days with usage the next policy would delete early.
func (l *Ledger) Erased(next policy.Usage, now logtime.Instant) int {
	if !l.Enabled() {
		return 0
	}
	kept := len(l.retained(l.policy, now))
	if !next.Enabled {
		return kept + min(l.today.Len(), 1)
	}
	return max(kept-len(l.retained(next.WithDefaults(), now)), 0)
}

// Snapshot is an immutable copy of a ledger, which any goroutine may read.
type Snapshot struct {
	Policy policy.Usage
	past   []Day
	today  Day
	resets collection.Tree[Reset]
}

// Snapshot returns a point-in-time view of the ledger, without copying any row.
func (l *Ledger) Snapshot() *Snapshot {
	return &Snapshot{l.policy, l.past, Day{Period: l.today.Period, rows: l.today.rows.share()}, collection.Clone(l.resets)}
}

// Days yields the days in the order in which they were last the current day. A nil Snapshot has none.
func (s *Snapshot) Days() iter.Seq[Day] {
	return func(yield func(Day) bool) {
		if s == nil {
			return
		}
		for _, d := range s.past {
			if !yield(d) {
				return
			}
		}
		yield(s.today)
	}
}

var errDisabled = errors.New("the policy has no usage ledger")

// RestoreDay begins the next day of a snapshot.
func (l *Ledger) RestoreDay(p Period) error {
	if !l.Enabled() {
		return errDisabled
	}
	l.closeDay()
	l.today.open(Day{Period: p})
	return nil
}

// RestoreRow adds a row to the day that RestoreDay began.
func (l *Ledger) RestoreRow(k Key, t Totals) error {
	if !l.Enabled() {
		return errDisabled
	}
	l.today.load(k, &t)
	return nil
}

// EndRestore completes a restore by indexing the last day, which becomes the current one.
func (l *Ledger) EndRestore() { l.today.open(l.today.Day) }
