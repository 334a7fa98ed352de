package reference

import (
	"fmt"
	"slices"
	"time"
)

// crowded says whether a table refuses a tenant one more row. owners has the tenant of each row, and
// part is what the request's lane may fill of a number of rows.
func crowded(owners []string, tenant string, limit int64, part func(int64) int64) bool {
	rows := int64(len(owners))
	if rows < part(limit) {
		return false
	}
	own := int64(len(deleteIf(owners, func(owner string) bool { return owner != tenant })))
	tenants := int64(len(slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(owners), tenant))))))
	return own*tenants >= part(limit)
}

// crowdedFor is crowded for a table of which lower lanes leave a tenth.
func (p *naivePool) crowdedFor(lane string, owners []string, tenant string, limit int64) bool {
	return crowded(owners, tenant, limit, func(rows int64) int64 { return p.part(lane, rows) })
}

func whole(rows int64) int64 { return rows }

func ownersOf[T any](rows []T, owner func(T) string) (owners []string) {
	for _, row := range rows {
		owners = append(owners, owner(row))
	}
	return owners
}

// lifetime is how long a request ID is remembered at most, and whether it is marked with that.
func lifetime(id string) (d time.Duration, marked bool) {
	var seconds time.Duration
	if _, err := fmt.Sscanf(id, "admit-retry-%ds-", &seconds); err != nil {
		return naiveWindow, false
	}
	return seconds * time.Second, true
}

func outlived(id string, age time.Duration) bool {
	d, _ := lifetime(id)
	return age >= d
}

// evictable returns the index of the oldest ended row of the tenant that has most rows, or -1.
func evictable(owners []string, ended func(i int) bool) int {
	best, most := -1, 0
	for i, owner := range owners {
		if held := len(deleteIf(owners, func(other string) bool { return other != owner })); ended(i) && held > most {
			best, most = i, held
		}
	}
	return best
}
