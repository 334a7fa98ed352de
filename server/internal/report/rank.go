package report

import "slices"

// ranking keeps the first n of the items that it is given, in the order of compare. Equal items stay in the order in
// which they came. Most items cost one comparison, so ranking a million tenants does not sort them all.
type ranking[T any] struct {
	n       int
	compare func(a, b T) int
	// items has up to 2n candidates. Once trimmed is set, the first n are sorted.
	items   []T
	trimmed bool
}

func (r *ranking[T]) add(item T) {
	if r.trimmed && r.compare(item, r.items[r.n-1]) >= 0 {
		return
	}
	r.items = append(r.items, item)
	if len(r.items) == 2*r.n {
		r.items, r.trimmed = r.first(), true
	}
}

// first returns the first n items so far.
func (r *ranking[T]) first() []T {
	slices.SortStableFunc(r.items, r.compare)
	return r.items[:min(r.n, len(r.items))]
}
