package usage

import (
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/packed"
)

// Estimates of the heap, for the engine's memory account.
const (
	// dayBytes is a Day, and the slack of a table that has a single block.
	dayBytes = 256
	// countBytes is a tenant's place in today.counts, without its name.
	countBytes = 112
	// totalsBytes is the usual size of a row's packed totals.
	totalsBytes = 32
	resetBytes  = 320
	// smallDayBytes is how much a tenant's rows of a day may take without counting in PastBytes. An entry for every
	// tenant would take more memory than the rows of most.
	smallDayBytes = 4096
)

// packedBytes returns an upper bound of the day's heap. A block of blockBytes or more loses less than a fifth to the
// allocator's rounding, and its place in a chunk takes a twentieth.
func (d *Day) packedBytes() int64 { return dayBytes + d.rows.bytes + d.rows.bytes/4 }

// ChargePacked selects the current charges, by the packed size of the rows, or those of legacy.go.
func (l *Ledger) ChargePacked(on bool) { l.chargePacked = on }

// Bytes returns the size of the ledger. For one tenant it is an estimate, from the keys of its rows of the current day.
// PastBytes has the other days.
func (l *Ledger) Bytes(of occupancy.Owner) int64 {
	switch {
	case !l.Enabled():
		return 0
	case !l.chargePacked:
		return l.legacyBytes(of)
	case !of.All:
		return l.today.counts.Size(of).With(totalsBytes - rowBytes) // Key.bytes includes rowBytes
	}
	return l.today.countsBytes + l.today.packedBytes() + l.pastBytes + int64(resetBytes*l.resets.Len())
}

// Growth returns what a record with that key may add to the tenant's Bytes. A key that lacks some of the recorded names
// may get them at its release, so it counts as new. Growth is 0 without ChargePacked, where a crowded ledger folds.
func (l *Ledger) Growth(k Key) int64 {
	if !l.Enabled() || !l.chargePacked {
		return 0
	}
	k.Keys = packed.Select(k.Keys, l.policy.By)
	known := true
	for name := range l.policy.By.All() {
		_, has := k.Keys.Get(name)
		known = known && has
	}
	if known && l.today.rows.has(k) {
		return 0
	}
	return k.bytes() - rowBytes + totalsBytes
}

// PastBytes returns the size of a tenant's rows in the past days on which they take more than smallDayBytes.
func (l *Ledger) PastBytes(tenant string) int64 { return l.pastOf.Get(tenant) }

// chargePast adds a day's rows to PastBytes, or subtracts them if sign is -1: those of one tenant, or all if it is empty.
func (l *Ledger) chargePast(d *Day, tenant string, sign int64) {
	first := packKey(Key{Tenant: tenant})
	at, _ := d.rows.seek(first)
	current, bytes := new(reader(first)).text(), int64(0)
	charge := func() {
		if bytes += bytes / 4; bytes > smallDayBytes { // as in packedBytes
			name := strings.Clone(current.unpack())
			if sum := l.pastOf.Get(name) + sign*bytes; sum > 0 {
				l.pastOf.Set(name, sum)
			} else {
				l.pastOf.Delete(name)
			}
		}
	}
	for row := range d.rows.from(at) {
		size := int64(len(row)) + 1 // and its length
		if next := row.text(); next != current {
			if tenant != "" {
				break
			}
			charge()
			current, bytes = next, 0
		}
		bytes += size
	}
	charge()
}

// forecastDays is how many of the latest closed days Forecast averages: a week evens out weekends.
const forecastDays = 7

// Forecast returns the size that the ledger will have once it holds a whole retention of days like the latest ones. No
// decision reads it.
func (l *Ledger) Forecast() int64 {
	bytes := l.Bytes(occupancy.Owner{All: true})
	if len(l.past) == 0 {
		return bytes
	}
	latest := l.past[max(len(l.past)-forecastDays, 0):]
	days := int64(l.policy.Retention / (24 * time.Hour))
	return bytes - l.bytesOf(l.past) + l.bytesOf(latest)/int64(len(latest))*days
}

// bytesOf returns the charge for some past days.
func (l *Ledger) bytesOf(days []Day) int64 {
	packed, legacy := sizeOf(days)
	if !l.chargePacked {
		return legacy.With(l.legacyMeterBytes())
	}
	return packed
}

func sizeOf(days []Day) (packed int64, legacy occupancy.Size) {
	for i := range days {
		packed += days[i].packedBytes()
		legacy.Rows += int64(days[i].Len())
		legacy.Bytes += days[i].keyBytes
	}
	return packed, legacy
}

// setPast replaces the past days.
func (l *Ledger) setPast(days []Day) {
	l.past = days
	l.pastBytes, l.legacyPast = sizeOf(days)
}
