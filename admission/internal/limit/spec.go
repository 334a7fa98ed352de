package limit

import (
	"cmp"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/admission/internal/policy"
)

// Usage is what a request or due entry is charged by.
type Usage struct {
	Cost     int64
	Category string
	// Costs replace Cost in the buckets with these meters. Keys select the KEY buckets.
	Costs packed.Amounts
	Keys  packed.Keys
}

// spec is a bucket's configuration.
type spec struct {
	name  string
	scope policy.Scope
	// index is its position among the buckets of its scope.
	index int

	capacity int64
	// The kind: refill and period are 0 unless it refills, and calendar is nil without a window.
	refill   int64
	period   time.Duration
	calendar *calendar
	oneShot  bool
	blocked  bool

	// These say which requests it charges, and by what.
	perPermit  bool
	meter, key string
	categories packed.Names
	history    chargeHistory

	// share is nil unless sidecars may lease its tokens.
	share *policy.TokenShare
	// layers is the Set's tree. keys is nil unless the scope is KEY.
	layers collection.Tree[layer]
	keys   *keyTable
}

func newSpec(b *policy.Bucket) *spec {
	s := &spec{
		name: b.Name, scope: b.Scope, capacity: b.Capacity, refill: b.Refill, period: b.Period,
		perPermit: b.PerPermit, blocked: b.Blocked, oneShot: b.OneShot,
		meter: b.Meter, key: b.Key, categories: b.Categories,
	}
	if b.Share.Max > 0 {
		s.share = new(b.Share)
	}
	return s
}

func specNamed(specs []*spec, name string) *spec {
	for _, s := range specs {
		if s.name == name {
			return s
		}
	}
	return nil
}

// fixed reports whether the bucket has a fixed allowance instead of a refill.
func (s *spec) fixed() bool { return s.oneShot || s.calendar != nil }

func (s *spec) numbers() policy.BucketOverride {
	return policy.BucketOverride{Capacity: s.capacity, Refill: s.refill, Period: s.period, Blocked: s.blocked}
}

// override returns the spec with a tenant's own numbers, or unchanged if they do not suit it.
func (s *spec) override(o policy.BucketOverride) *spec {
	if !policy.OverrideFits(o, s.blocked, s.fixed()) {
		return s
	}
	own := *s
	own.blocked = o.Blocked || s.blocked && o.Capacity == 0
	own.capacity = cmp.Or(o.Capacity, s.capacity)
	own.refill = cmp.Or(o.Refill, s.refill)
	own.period = cmp.Or(o.Period, s.period)
	return &own
}

func (s *spec) applies(u *Usage) bool { return s.categories == "" || s.categories.Has(u.Category) }

// charge returns the tokens that a usage takes.
func (s *spec) charge(u *Usage, perPermit bool) int64 {
	switch {
	case perPermit:
		return 1
	case s.meter == "":
		return u.Cost
	}
	return s.metered(u)
}

func (s *spec) metered(u *Usage) int64 {
	if n, ok := u.Costs.Get(s.meter); ok {
		return n
	}
	return u.Cost
}

// A Generation identifies the buckets that a pool had when it granted a permit. It lets a
// release find the buckets that the grant charged, even after a policy change.
type Generation = uint32

// chargeHistory records which grants a bucket charged, and how.
type chargeHistory struct {
	// since is the first generation that it charged. It tells it from earlier buckets of its name.
	since Generation
	// flips are the generations at which its charge changed between COST and PERMIT, oldest first.
	flips []Generation
}

// keptFlips bounds the flips. Permits from before the oldest are no longer settled.
const keptFlips = 16

// historyOf returns the history of a bucket that replaces was, or is new if that is nil.
func (s *Set) historyOf(next, was *spec) chargeHistory {
	if was != nil && (was.meter != next.meter || was.categories != next.categories) {
		was = nil // what it charged earlier permits is no longer known
	}
	if was != nil && was.perPermit == next.perPermit {
		return was.history
	}
	s.generation++
	if was == nil {
		return chargeHistory{since: s.generation}
	}
	h := chargeHistory{since: was.history.since, flips: append(slices.Clone(was.history.flips), s.generation)}
	if len(h.flips) > keptFlips {
		h.since, h.flips = h.flips[0], h.flips[1:]
	}
	return h
}

// perPermitIn reports whether the bucket charged 1 for each permit in a generation.
func (s *spec) perPermitIn(g Generation) bool {
	perPermit := s.perPermit
	for _, flip := range s.history.flips {
		if flip > g {
			perPermit = !perPermit
		}
	}
	return perPermit
}
