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

// turnCalendars opens the windows that this entry begins.
func (s *State) turnCalendars(p *pool) {
	for _, c := range p.calendars {
		if !s.turnCalendar(c) {
			continue
		}
		// Their wakeups were predictions, which a step of the wall clock makes late.
		s.unpark(p, never, p.parked.Len())
		if slices.ContainsFunc(p.fairUse, func(b *bucketSpec) bool { return b.calendar == c }) {
			scan(p.wanting, func(w wish) bool {
				s.unsettleTenant(w.tenant)
				return true
			})
		}
	}
}

// turnCalendar takes the calendar's boundary from the entry if its window is over, or had no
// known end, and reports whether it did.
func (s *State) turnCalendar(c *calendar) (turned bool) {
	for _, b := range s.boundaries {
		if b.Calendar == c.Calendar && s.w >= c.End && b.End > s.w {
			if c.End != 0 {
				c.Window++
			}
			c.End, turned = b.End, true
		}
	}
	if c.endsAt = never; c.End > s.w {
		c.endsAt = s.t.Add(c.End.Sub(s.w))
	}
	return turned
}

// calendarFor returns the pool's calendar for a bucket, or nil if it has no window. It keeps
// one that the last policy had.
func (s *State) calendarFor(p *pool, of Calendar, old []*calendar) *calendar {
	if of.Window == 0 {
		return nil
	}
	same := func(c *calendar) bool { return c.Calendar == of }
	if i := slices.IndexFunc(p.calendars, same); i >= 0 {
		return p.calendars[i]
	}
	c := &calendar{CalendarRow: CalendarRow{Calendar: of, Window: 1}}
	if i := slices.IndexFunc(old, same); i >= 0 {
		c = old[i]
	}
	s.turnCalendar(c)
	p.calendars = append(p.calendars, c)
	return c
}
