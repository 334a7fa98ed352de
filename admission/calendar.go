package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// A bucket with a calendar resets at the boundaries of its windows. The engine has no time
// zone database, so the leader puts each boundary into the log. Windows are numbered, and the
// number only grows: a wall clock that steps back reopens none.

// Boundary is the end of the window that contains the wall time of its log entry. The engine has
// no time zone database, so the leader puts each one into the log.
type Boundary = limit.Boundary

// MissingBoundaries returns the calendars for which an entry at w with these operations must
// carry a Boundary. Without one, a window stays open past its end.
func (s *State) MissingBoundaries(w Wall, ops []Op) (missing []Calendar) {
	add := func(c Calendar) {
		if c.Window != 0 && !slices.Contains(missing, c) {
			missing = append(missing, c)
		}
	}
	for _, p := range s.pools.list {
		for c := range p.buckets.Windows() {
			if w >= c.End {
				add(c.Calendar)
			}
		}
	}
	for _, op := range ops {
		if apply, ok := op.(ApplyPolicy); ok {
			for i := range apply.Policy.Pools {
				for _, b := range apply.Policy.Pools[i].Buckets {
					add(b.Calendar)
				}
			}
		}
	}
	return missing
}

// turnCalendars opens the windows that this log entry begins.
func (s *State) turnCalendars(p *pool) {
	// Wakeups at the end of a window are predictions, which a step of the wall clock makes late.
	reset, tenantReset := p.buckets.Advance(s.moment())
	if reset {
		s.waiters.unpark(p, logtime.Never, p.parked.Len())
	}
	if tenantReset {
		s.fair.markPoolDirty(p)
	}
}

func (s *State) moment() limit.Moment { return limit.Moment{T: s.t, W: s.w, Boundaries: s.boundaries} }
