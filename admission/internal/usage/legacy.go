package usage

import "github.com/admitd/admit/admission/internal/occupancy"

// Up to level 10, a row is charged as if it were not packed, and a ledger that is short of memory folds its rows.

const (
	rowBytes   = 192
	meterBytes = 40
	// indexBytes is the extra charge for a row of the current day.
	indexBytes = 112
)

func (k Key) bytes() int64 {
	return rowBytes + occupancy.TextBytes(k.Tenant, k.Category, string(k.Keys))
}

func (l *Ledger) legacyMeterBytes() int64 { return int64(meterBytes * len(l.meters)) }

func (l *Ledger) legacyBytes(of occupancy.Owner) int64 {
	meters := l.legacyMeterBytes()
	bytes := l.today.counts.Size(of).With(indexBytes + meters)
	if of.All {
		bytes += l.legacyPast.With(meters) + int64(resetBytes*l.resets.Len())
	}
	return bytes
}

// SetCrowded makes the current day count as full, or ends that, so that each tenant gets only its total. It has no
// effect under ChargePacked.
func (l *Ledger) SetCrowded(crowded bool) { l.crowded = crowded }
