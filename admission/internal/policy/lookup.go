package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/admitd/admit/admission/internal/packed"
)

// FindPool returns the pool with that name, or nil.
func FindPool(p *Policy, name string) *Pool {
	if i := slices.IndexFunc(p.Pools, func(pool Pool) bool { return pool.Name == name }); i >= 0 {
		return &p.Pools[i]
	}
	return nil
}

// Lanes returns the pool's lanes, highest priority first. There is always at least one.
func Lanes(p *Pool) []Lane {
	if len(p.Lanes) == 0 {
		return []Lane{{Name: defaultLane}}
	}
	return p.Lanes
}

// FindLane returns the lane with that name, or nil.
func FindLane(p *Pool, name string) *Lane {
	lanes := Lanes(p)
	if i := slices.IndexFunc(lanes, func(l Lane) bool { return l.Name == name }); i >= 0 {
		return &lanes[i]
	}
	return nil
}

// BucketCategories returns the categories that any bucket names.
func BucketCategories(p *Pool) packed.Names {
	var all []string
	for i := range p.Buckets {
		all = slices.AppendSeq(all, p.Buckets[i].Categories.All())
	}
	return packed.NewNames(all)
}

// CheckPollCategory returns an error if a poll of these lanes may not ask for the category. No lanes means all of them.
func (p *Pool) CheckPollCategory(category string, lanes []string) error {
	if !p.WorkerCategories.Has(category) {
		known := cmp.Or(strings.Join(slices.Collect(p.WorkerCategories.All()), ", "), "none")
		return fmt.Errorf("workers cannot ask for category %q; add it to worker_categories of pool %s, which lists %s", category, p.Name, known)
	}
	if lane := p.Categories[category]; len(lanes) > 0 && !slices.Contains(lanes, lane) {
		return fmt.Errorf("category %q is in lane %s, which the call's lanes leave out; with categories, lanes can be omitted", category, lane)
	}
	return nil
}
