package reference

import "slices"

// crowded says whether a table refuses a tenant one more row. owners has the tenant of each row, and
// part is what the request's lane may fill of a number of rows.
func crowded(owners []string, tenant string, limit int64, part func(int64) int64) bool {
	rows := int64(len(owners))
	if rows < part(limit) {
		return false
	}
	own := int64(len(deleteIf(owners, func(owner string) bool { return owner != tenant })))
	tenants := int64(len(slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(owners), tenant))))))
	return own*tenants >= part(limit) || rows >= limit+part(max(limit/10, 1))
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
