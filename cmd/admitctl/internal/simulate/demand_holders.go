package simulate

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/admitd/admit/admission"
)

// maxHolders bounds the tenants or key values that one limit's figures cover.
const maxHolders = 1_000_000

// holder identifies the tenant or key value that has its own instance of a limit. It is zero for a POOL limit.
type holder struct{ tenant, key string }

// String formats the holder for a report. It quotes a key that is not a valid ID, because that could break a table's
// layout.
func (h holder) String() string {
	key := h.key
	if key != "" && !admission.CodeID.Valid(key) {
		key = strconv.QuoteToGraphic(key)
	}
	if h.tenant != "" && key != "" {
		return key + " of " + h.tenant
	}
	return h.tenant + key
}

// holderStats has the peak and the refusals of each tenant or key value under one limit of a replay. A nil one records nothing.
type holderStats map[holder]holderStat

type holderStat struct{ peak, refused int64 }

func (s holderStats) add(h holder, peak, refused int64) {
	old, known := s[h]
	if s != nil && (known || len(s) < maxHolders) && (peak > old.peak || refused > 0) {
		s[h] = holderStat{max(old.peak, peak), old.refused + refused}
	}
}

// percentiles summarizes the holders' peak demands. A limit of P99 in each period would be enough for 99% of the
// holders.
func (s holderStats) percentiles(of Peak, scope string) PeakPercentiles {
	peaks := make([]int64, 0, len(s))
	for _, stat := range s {
		peaks = append(peaks, stat.peak)
	}
	slices.Sort(peaks)
	at := func(q float64) int64 { return peaks[quantileIndex(q, len(peaks))] }
	return PeakPercentiles{Limit: of.Limit, Scope: scope, Period: of.Period, Money: of.Money, Count: len(peaks), P50: at(0.5), P90: at(0.9), P99: at(0.99), Max: at(1)}
}

// mostRefused returns the holders that the limit refused most often.
func (s holderStats) mostRefused(limit string, top int) (rows []RefusedKey) {
	refused := slices.DeleteFunc(slices.Collect(maps.Keys(s)), func(h holder) bool { return s[h].refused == 0 })
	slices.SortFunc(refused, func(a, b holder) int {
		return cmp.Or(cmp.Compare(s[b].refused, s[a].refused), cmp.Compare(a.tenant, b.tenant), cmp.Compare(a.key, b.key))
	})
	for _, h := range refused[:min(len(refused), max(top, 0))] {
		rows = append(rows, RefusedKey{Limit: limit, Tenant: h.tenant, Key: h.key, Refused: s[h].refused})
	}
	return rows
}
