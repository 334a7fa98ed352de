package limit

import (
	"cmp"

	"github.com/admitd/admit/admission/internal/policy"
)

// Stage orders the limits of some work from the narrowest, which the least other work needs, to the widest. Waiting
// work gathers them in that order.
type Stage int32

// The fields of a Stage, from the most significant: scope, width and kind. Earlier levels add the index.
const (
	stageKind  Stage = policy.MaxBuckets
	stageWidth       = 4 * stageKind
	stageScope       = 4 * policy.MaxBuckets * stageWidth

	// A width is a number of categories, or one of these.
	meterWidth = 2 * policy.MaxBuckets * stageWidth
	fullWidth  = meterWidth + stageWidth
)

const (
	// SlotStage is that of the pool's slots. Only the POOL buckets that all work takes from come later.
	SlotStage = 2*stageScope + fullWidth
	// LastStage is after all others.
	LastStage = 3 * stageScope
)

// Stage returns the bucket's place in that order.
func (b *Bucket) Stage() Stage {
	if s := b.spec; s.concurrent && !s.rules.ConcurrentTogether {
		return s.stage + Stage(s.index)
	}
	return b.spec.stage
}

// stageOf puts a rate before a concurrent bucket of the same width, which would be idle meanwhile. A rate that all work
// of a pool or a tenant needs comes after it, or rate-only work would wait for a permit to end.
func stageOf(s *spec) Stage {
	width := Stage(0)
	for range s.categories.All() {
		width += stageWidth
	}
	if width == 0 && s.meter != "" {
		width = meterWidth
	}
	stage := cmp.Or(width, fullWidth)
	switch {
	case s.concurrent:
		stage += stageKind
	case width == 0 && s.scope != policy.ScopeKey:
		stage += 2 * stageKind
	}
	switch s.scope {
	case policy.ScopeKey:
		return stage
	case policy.ScopeTenant:
		return stageScope + stage
	}
	return 2*stageScope + stage
}
