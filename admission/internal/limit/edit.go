package limit

import (
	"slices"

	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file lets a policy edit leave alone what it does not change. A bucket that changes only its numbers keeps what is
// derived from the live permits. An Account can stay on the Layout of an earlier policy until it is migrated. Its views
// have the earlier numbers, and only the buckets that both policies have.

// sameKind reports whether next differs from the bucket in nothing but its numbers and its terms for leases.
func (s *spec) sameKind(next *policy.Bucket) bool {
	is := spec{refill: next.Refill, period: next.Period, sliding: next.Sliding, calendar: s.calendar}
	var window policy.Calendar
	if s.calendar != nil {
		window = s.calendar.Calendar
	}
	return s.chargeTerms == chargeTerms{next.PerPermit, next.Meter, next.Categories} && s.key == next.Key && window == next.Calendar &&
		s.sliding == next.Sliding && s.concurrent == next.Concurrent && s.oneShot == next.OneShot && s.blocked == next.Blocked &&
		(s.adaptiveMin > 0) == (next.AdaptiveMin > 0) && s.isRate() == is.isRate() && s.allTenants == next.AllTenants &&
		(s.scope != policy.ScopeKey || !s.sliding || s.period == next.Period) // a key's log is kept for one period
}

// continueFrom shares with a bucket of the same kind all that a tenant's earlier Numbers must still see.
func (s *spec) continueFrom(was *spec) {
	s.calendar, s.history, s.reserved, s.holders, s.keys = was.calendar, was.history, was.reserved, was.holders, was.keys
}

// Change is how a list of buckets differs from those of a Set, apart from their numbers and their order.
type Change struct {
	// Kept are the buckets that keep their kind, and Fresh the others of the next list.
	Kept, Fresh packed.Names
	// Removed means that a bucket is gone or changes its kind.
	Removed bool
	// Recount means that the live permits must be counted again, because a bucket changes its kind or a concurrent one is added.
	Recount bool
	// MigrateAll means that no Account can stay on an earlier Layout, because a TENANT or KEY bucket changes its kind, or
	// takes a name that such a Layout still has.
	MigrateAll bool
}

// Compare returns what Configure would change. earlier are the layouts that accounts are still on.
func (s *Set) Compare(next []policy.Bucket, earlier []Layout) (c Change) {
	var kept, fresh []string
	for i := range next {
		b := &next[i]
		switch was := specNamed(s.specs(b.Scope), b.Name); {
		case was == nil:
			has := func(l Layout) bool { return specNamed(l.tenant, b.Name) != nil || specNamed(l.keyed, b.Name) != nil }
			fresh = append(fresh, b.Name)
			c.Recount = c.Recount || b.Concurrent
			c.MigrateAll = c.MigrateAll || has(s.Layout()) || slices.ContainsFunc(earlier, has)
		case was.sameKind(b):
			kept = append(kept, b.Name)
		default:
			fresh = append(fresh, b.Name)
			c.Recount = true
			c.MigrateAll = c.MigrateAll || b.Scope != policy.ScopePool
		}
	}
	c.Kept, c.Fresh = packed.NewNames(kept), packed.NewNames(fresh)
	c.Removed = len(kept) < len(s.pool)+len(s.tenant)+len(s.keyed)
	return c
}

// Layout is the TENANT and KEY buckets of one policy.
type Layout struct{ tenant, keyed []*spec }

// Layout returns the layout of the current policy.
func (s *Set) Layout() Layout { return Layout{s.tenant, s.keyed} }

// RestoreLayout returns the Layout that the set had under an earlier list of buckets.
func (s *Set) RestoreLayout(buckets []policy.Bucket) (l Layout) {
	for i := range buckets {
		was, list := newSpec(&buckets[i]), &l.tenant
		switch was.scope {
		case policy.ScopePool:
			continue
		case policy.ScopeKey:
			list = &l.keyed
		}
		was.index, was.stage, was.rules, was.layers, was.history = len(*list), stageOf(was), s.rules, s.layers, &chargeHistory{}
		if is := specNamed(s.specs(was.scope), was.name); is != nil {
			was.continueFrom(is)
		} else if buckets[i].Calendar.Window != 0 { // no view has a removed bucket, but its kind decides which overrides suit it
			was.calendar = &calendar{rules: s.rules}
		}
		*list = append(*list, was)
	}
	return l
}

// own returns the tenant's version of a TENANT bucket, or nil if the numbers are of a Layout without it.
func (n *Numbers) own(of *spec) *spec {
	if of.index < len(n.specs) && n.specs[of.index].name == of.name {
		return n.specs[of.index]
	}
	return specNamed(n.specs, of.name)
}

// ForgetReserved empties the sums of reserved tokens, so that the caller can Reserve again.
func (s *Set) ForgetReserved() {
	for _, b := range slices.Concat(s.pool, s.tenant, s.keyed) {
		*b.reserved = reservations{}
	}
}
