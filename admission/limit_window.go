package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// A bucket with a calendar resets at the boundaries of its windows. The engine has no time
// zone database, so the leader puts each boundary into the log. Windows are numbered, and the
// number only grows: a wall clock that steps back reopens none.

// MissingBoundaries returns the calendars for which a log entry at w with these operations must carry a
// Boundary. Without one, a window stays open past its end.
func (s *State) MissingBoundaries(w Wall, ops []Op) (missing []Calendar) {
	add := func(c Calendar) {
		if c.Window != 0 && !slices.Contains(missing, c) {
			missing = append(missing, c)
		}
	}
	for _, p := range s.pools.list {
		for c := range p.buckets.MissingBoundaries(w) {
			add(c)
		}
		if p.usage.NeedsDay(w) {
			add(p.usage.Policy().Calendar())
		}
	}
	for _, op := range ops {
		if apply, ok := op.(ApplyPolicy); ok {
			for i := range apply.Policy.Pools {
				add(apply.Policy.Pools[i].Usage.Calendar())
				for _, b := range apply.Policy.Pools[i].Buckets {
					add(b.Calendar)
				}
			}
		}
	}
	return missing
}

// openWindows opens the windows that start with this log entry.
func (s *State) openWindows(p *pool, jump time.Duration) {
	all, tenant := p.buckets.Advance(s.moment(), jump)
	if !s.featureLevel.has(wakeByBucket) {
		s.legacyOpenWindows(p, all, tenant)
		return
	}
	// Work that waits for a window already has a timer for its end: on the wall clock if it is parked, and in
	// cluster time if its tenant's bucket blocks it. So a normal boundary needs nothing here. Wake the work only
	// if those timers may be late: the boundary was unknown or has moved, or the wall clock has stepped forward.
	if all.Moved {
		s.wakeAll(p)
	}
	if tenant.Moved || tenant.Sooner {
		s.fair.markPoolDirty(p)
	}
	if tenant.Moved && s.featureLevel.has(idleAfterBoundary) {
		for _, t := range p.named.Items() {
			if t.row.idleAt == 0 { // its buckets may have had no time at which they are full
				s.noteIdle(t)
			}
		}
	}
}

func (s *State) moment() limit.Moment { return limit.Moment{T: s.t, W: s.w, Boundaries: s.boundaries} }
