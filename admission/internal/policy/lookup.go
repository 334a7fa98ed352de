package policy

import (
	"slices"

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
