package limit

import (
	"math/bits"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
)

// Tokens that a sliding bucket grants together come back together, period after period, and a tenant with few
// slots can take only a few of each burst. Pacing breaks the burst up: the tokens that leave the log are withheld,
// and given out one by one at the bucket's rate. They then return at that rate by themselves.

// pace is the pacing of a sliding POOL bucket. It is zero if the bucket is not paced.
type pace struct {
	// until is the last instant at which returning tokens are withheld.
	until logtime.Instant
	// drainsAt is when the tokens that have returned so far are used up at the bucket's rate.
	drainsAt logtime.Instant
}

// after returns the pace after n tokens have left the log at an instant, which leaves free of them unused.
// Tokens that only pay a debt are not withheld.
func (p pace) after(s *spec, at logtime.Instant, n, free int64) pace {
	if at <= p.until {
		p.drainsAt = min(max(p.drainsAt, at).Add(s.timeFor(n)), at.Add(s.timeFor(free)))
	}
	return p
}

// withheld returns the tokens that have left the log and are not given out yet. The first of a burst never is.
func (p pace) withheld(s *spec, now logtime.Instant) int64 {
	if p.drainsAt <= now {
		return 0
	}
	return s.tokensIn(p.drainsAt.Sub(now) - 1)
}

// downTo returns when at most n tokens are withheld.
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

// timeFor returns the time that n tokens stand for at a sliding bucket's rate, rounded down and at most a period.
func (s *spec) timeFor(n int64) time.Duration {
	return time.Duration(scale(int64(s.period), n, s.capacity))
}

// tokensIn is the inverse of timeFor.
func (s *spec) tokensIn(d time.Duration) int64 { return scale(s.capacity, int64(d), int64(s.period)) }

// scale returns whole · part/of, between 0 and whole.
func scale(whole, part, of int64) int64 {
	if part >= of {
		return whole
	}
	hi, lo := bits.Mul64(uint64(whole), uint64(max(part, 0)))
	q, _ := bits.Div64(hi, lo, uint64(of))
	return int64(q)
}

// slidingReadyAt returns when a sliding bucket will have gained short tokens, or have at most -short withheld.
// Its log must hold that many.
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

// BurstSince reports whether a sliding bucket has granted more than n tokens above its rate since an instant in
// the last period.
func (b *Bucket) BurstSince(since logtime.Instant, n int64) bool {
	if !b.spec.sliding || since.Add(b.spec.period) <= b.now {
		return false
	}
	log, above := b.state.records(), -b.spec.tokensIn(b.now.Sub(since))
	for _, r := range log[recordFrom(log, since):] {
		above += r.tokens
	}
	return above > n
}

// Pace makes the tokens that a sliding POOL bucket has granted so far come back at its rate.
func (b *Bucket) Pace() {
	b.open()
	b.state.pace.until = b.now.Add(b.spec.period)
	b.store()
}

// releaseWithheld gives out up to n withheld tokens at once.
func (b *Bucket) releaseWithheld(n int64) {
	if p := &b.state.pace; n >= p.withheld(b.spec, b.now) {
		p.drainsAt = 0
	} else {
		p.drainsAt = p.drainsAt.Add(-b.spec.timeFor(n))
	}
}
