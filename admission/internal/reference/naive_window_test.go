package reference

import (
	"math/big"
	"slices"

	"github.com/admitd/admit/admission"
)

// naiveCalendar is the current window of a calendar in a pool.
type naiveCalendar struct {
	of  admission.Calendar
	end admission.Wall
	// endsAt is the end on the cluster's clock, as of the last entry.
	endsAt admission.Instant
	// hastened says that the wall clock has run ahead during this window.
	hastened bool
}

// calendar is the pool's calendar for a bucket, or nil if that has no window.
func (p *naivePool) calendar(b admission.BucketPolicy) *naiveCalendar {
	for _, c := range p.calendars {
		if c.of == b.Calendar {
			return c
		}
	}
	return nil
}

// begin starts the window that the entry's boundary ends.
func (n *naive) begin(of admission.Calendar) naiveCalendar {
	i := slices.IndexFunc(n.boundaries, func(b admission.Boundary) bool { return b.Calendar == of })
	end := n.boundaries[i].End
	return naiveCalendar{of: of, end: end, endsAt: n.t.Add(end.Sub(n.w))}
}

// adoptCalendars gives a pool the calendars of its policy. Those it had go on.
func (n *naive) adoptCalendars(p *naivePool) {
	old := *p
	p.calendars = nil
	for _, b := range p.policy.Buckets {
		switch {
		case b.Calendar.Window == 0 || p.calendar(b) != nil:
		case old.calendar(b) != nil:
			p.calendars = append(p.calendars, old.calendar(b))
		default:
			p.calendars = append(p.calendars, new(n.begin(b.Calendar)))
		}
	}
}

// turnWindows fills every bucket whose window is over by the wall clock.
func (n *naive) turnWindows(p *naivePool) {
	for _, c := range p.calendars {
		if n.w < c.end {
			endsAt := n.t.Add(c.end.Sub(n.w))
			c.endsAt, c.hastened = endsAt, c.hastened || endsAt < c.endsAt
			continue
		}
		*c = n.begin(c.of)
		for i, b := range p.policy.Buckets {
			if p.calendar(b) != c {
				continue
			}
			for _, b := range p.allOf(i) {
				b.reopen()
			}
		}
	}
}

// reopen gives all tokens back. Earlier permits have nothing left to be refunded.
func (b *naiveBucket) reopen() {
	b.missing, b.mostUsed, b.excess = new(big.Rat), 0, 0
	b.window++
	for fence := range b.lows {
		b.lows[fence] = new(big.Rat)
	}
}

// usesWindow reports whether a tenant has used some of a window that is still open.
func (n *naive) usesWindow(p *naivePool, t *naiveTenant) bool {
	for i, b := range t.buckets {
		if terms := p.bucketTerms(i, t.id); terms.calendar != nil && b.used(terms, n.t) > 0 {
			return true
		}
	}
	return false
}

// hastened reports whether the end of one of the pool's windows comes sooner than it was
// foretold. The rules leave open whether a waiter is woken for that.
func (p *naivePool) hastened() bool {
	return slices.ContainsFunc(p.calendars, func(c *naiveCalendar) bool { return c.hastened })
}
