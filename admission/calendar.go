package admission

import "slices"

// A bucket with a calendar resets at the boundaries of its windows. The engine has no time
// zone database, so the leader puts each boundary into the log. Windows are numbered, and the
// number only grows: a wall clock that steps back reopens none.

// Window is the length of a calendar's windows.
type Window uint8

// The windows. A week starts on Monday.
const (
	WindowHour Window = iota + 1
	WindowDay
	WindowWeek
	WindowMonth
)

// Calendar is a window in an IANA time zone; an empty one means UTC.
type Calendar struct {
	Window   Window
	TimeZone string
}

// Boundary is the end of the window that contains the wall time of its log entry.
type Boundary struct {
	Calendar Calendar
	End      Wall
}

// calendar is the current window of a Calendar in one pool.
type calendar struct {
	CalendarRow
	// endsAt is End on the cluster's clock as of the last entry, or never if it is not known.
	endsAt Instant
}

// windowAt returns the window of an instant, which may be later than the last entry.
func (c *calendar) windowAt(now Instant) uint64 {
	if now >= c.endsAt {
		return c.Window + 1
	}
	return c.Window
}

// MissingBoundaries returns the calendars for which an entry at w with these operations must
// carry a Boundary. Without one, a window stays open past its end.
func (s *State) MissingBoundaries(w Wall, ops []Op) (missing []Calendar) {
	add := func(c Calendar) {
		if c.Window != 0 && !slices.Contains(missing, c) {
			missing = append(missing, c)
		}
	}
	for _, p := range s.pools.list {
		for _, c := range p.calendars {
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
