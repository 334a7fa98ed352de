package limit

import (
	"cmp"
	"math/bits"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file implements pacing. Tokens that a sliding or MINUTE bucket grants together also come back together, period
// after period, and a tenant that is busy or at a cap at that instant misses them all. Pacing breaks up the burst: the
// returning tokens are withheld, and made available one by one at the bucket's rate.

// pace is the pacing of a POOL bucket. It is zero if the bucket is not paced.
type pace struct {
	// until is the last instant at which returning tokens are withheld. A window withholds them at its end unless this is 0.
	until logtime.Instant
	// drainsAt is when the tokens that have returned so far will all have been given out, at the bucket's rate.
	drainsAt logtime.Instant
}

// after returns the pacing state after n tokens have returned to a sliding bucket at the instant at. free is the
// bucket's unused tokens after that. Tokens that only pay off a debt are not withheld.
func (p pace) after(s *spec, at logtime.Instant, n, free int64) pace {
	if at > p.until {
		return p
	}
	latest := at.Add(s.timeFor(free))
	if s.rules.PaceWhenLacked { // allow one more token's interval, which the last token given out may still be using
		n, latest = min(n, free), latest.Add(s.timeFor(1))
	}
	p.drainsAt = min(max(p.drainsAt, at).Add(s.timeFor(n)), latest)
	return p
}

// withheld returns the tokens that have returned to the bucket but are not available yet. The first token of a burst is
// never withheld.
func (p pace) withheld(s *spec, now logtime.Instant) int64 {
	if p.drainsAt <= now {
		return 0
	}
	return s.tokensIn(p.drainsAt.Sub(now) - 1)
}

// downTo returns the time from which at most n tokens are withheld.
func (p pace) downTo(s *spec, n int64) logtime.Instant {
	if n >= s.capacity {
		return 0
	}
	// Round up, as the inverse of withheld.
	wait := s.timeFor(n + 1)
	if s.tokensIn(wait) <= n {
		wait++
	}
	return p.drainsAt.Add(-wait)
}

// timeFor returns how long n tokens take at the bucket's rate, rounded down and at most one period.
func (s *spec) timeFor(n int64) time.Duration {
	return time.Duration(scale(int64(s.span()), n, s.capacity))
}

// tokensIn is the inverse of timeFor.
func (s *spec) tokensIn(d time.Duration) int64 { return scale(s.capacity, int64(d), int64(s.span())) }

// LeastUse returns the supply that a grant has used just by holding its charge until now. In a paceable bucket, that is
// the charge times the part of a period that has passed, and at least 1. Other buckets lose no supply that way.
func (b *Bucket) LeastUse(granted logtime.Instant) int64 {
	if !b.spec.paceable() {
		return 0
	}
	return b.charge - scale(b.charge, int64(b.spec.span()-max(b.now.Sub(granted), 1)), int64(b.spec.span()))
}

// scale returns whole · part/of, between 0 and whole.
func scale(whole, part, of int64) int64 {
	if part >= of {
		return whole
	}
	hi, lo := bits.Mul64(uint64(whole), uint64(max(part, 0)))
	q, _ := bits.Div64(hi, lo, uint64(of))
	return int64(q)
}

// slidingReadyAt returns when a sliding bucket will have enough tokens, allowing for pacing. short is how many it
// lacks, and its log must hold at least that many. If short is negative, the bucket has -short to spare, and that many
// may still be withheld.
func (b *state) slidingReadyAt(s *spec, short int64) (at logtime.Instant) {
	p, free := b.pace, s.capacity-b.used
	for _, r := range b.records() {
		back := r.last.Add(s.period)
		if short <= 0 && p.downTo(s, -short) < back {
			break
		}
		short, free, at = short-r.tokens, free+r.tokens, back
		p = p.after(s, back, r.tokens, free)
	}
	return max(at, p.downTo(s, -short))
}

// paceable reports whether the bucket is a POOL bucket whose tokens come back in bursts, and soon enough to wait for.
func (s *spec) paceable() bool {
	return s.scope == policy.ScopePool && (s.sliding || (s.calendar != nil && s.calendar.paceable()))
}

// pacesLike reports whether pacing goes on across a policy edit. Ending it would release the withheld tokens in a burst.
func (s *spec) pacesLike(old *spec) bool {
	return s.paceable() && old.paceable() && old.rules.PaceWhenLacked &&
		s.capacity == old.capacity && s.period == old.period && s.calendar == old.calendar
}

func (c *calendar) paceable() bool {
	return c.Calendar.Window == policy.WindowMinute && c.rules.PaceWhenLacked
}

// span returns the time in which a paceable bucket gives its capacity.
func (s *spec) span() time.Duration { return cmp.Or(s.period, time.Minute) }

// Pace makes the tokens that a paceable bucket has granted so far come back at its rate.
func (b *Bucket) Pace() {
	b.open()
	b.state.pace.until = b.now.Add(b.spec.span())
	b.store()
}

// Pace starts pacing the paceable buckets in lacked, the set whose tokens queued work is waiting for.
func (s *Set) Pace(lacked Mask, now logtime.Instant) {
	for i := range lacked.And(s.index.paceable).Indexes() {
		b := Bucket{spec: s.pool[i], now: now}
		b.load(&s.states[i])
		b.Pace()
	}
}

// nextWindowPace returns the pace of the window that starts at an instant.
func (b *state) nextWindowPace(s *spec, start logtime.Instant) pace {
	if b.pace.until == 0 {
		return pace{}
	}
	return pace{drainsAt: start.Add(s.timeFor(b.used - b.lent))}
}

// windowReadyAt is slidingReadyAt for a bucket in its calendar's current window.
func (b *state) windowReadyAt(s *spec, short int64) logtime.Instant {
	end := s.calendar.endsAt
	if short <= 0 && b.pace.downTo(s, -short) < end {
		return max(b.pace.downTo(s, -short), 0)
	}
	if b.pace.until == 0 || end == logtime.Never {
		return end
	}
	return max(end, b.nextWindowPace(s, end).downTo(s, b.used-b.lent-short))
}

// startPacedWindows advances the calendar's paced buckets to start, when its new window began. Their pacing counts from
// that instant, which the calendar does not keep.
func (s *Set) startPacedWindows(c *calendar, start logtime.Instant) {
	for i := range s.index.paceable.Indexes() {
		if st := &s.states[i]; s.pool[i].calendar == c && st.pace.until != 0 {
			st.advance(s.pool[i], start)
		}
	}
}

// releaseWithheld gives out up to n withheld tokens at once.
func (b *Bucket) releaseWithheld(n int64) {
	if p := &b.state.pace; n >= p.withheld(b.spec, b.now) {
		p.drainsAt = 0
	} else {
		p.drainsAt = p.drainsAt.Add(-b.spec.timeFor(n))
	}
}
