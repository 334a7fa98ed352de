package limit

import (
	"math"
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
)

// These tests cover one bucket's arithmetic: refill, debt, pauses and changes of settings.

const day = 24 * time.Hour

// Refill is exact over any duration: it adds whole tokens and carries the fraction.
func TestRefill(t *testing.T) {
	for _, c := range []struct {
		name           string
		capacity       int64
		refill         int64
		period         time.Duration
		used, rem      int64
		elapsed        time.Duration
		left, fraction int64
	}{
		{"nothing passed", 10, 1, time.Second, 5, 3, 0, 5, 3},
		{"not a token yet", 10, 1, time.Second, 5, 0, time.Second - 1, 5, int64(time.Second - 1)},
		{"one token", 10, 1, time.Second, 5, 0, time.Second, 4, 0},
		{"the fraction completes a token", 10, 1, time.Second, 5, int64(time.Second - 1), 1, 4, 0},
		{"thirds", 10, 1, 3, 5, 0, 10, 2, 1},
		{"full", 10, 1, time.Second, 5, 0, 5 * time.Second, 0, 0},
		{"full, nothing carried", 10, 3, 2 * time.Second, 1, 1, time.Second, 0, 0},
		{"long after", 10, 1, time.Second, 5, 0, 100 * 366 * day, 0, 0},
		{"most tokens, least period", policy.MaxTokens, policy.MaxTokens, time.Millisecond, policy.MaxTokens, 0, 1, policy.MaxTokens - policy.MaxTokens/1_000_000, policy.MaxTokens % 1_000_000},
		{"most tokens for a century", policy.MaxTokens, policy.MaxTokens, time.Millisecond, policy.MaxTokens, 0, 100 * 366 * day, 0, 0},
		{"one token a year", policy.MaxTokens, 1, policy.MaxPeriod, policy.MaxTokens, 0, policy.MaxPeriod - 1, policy.MaxTokens, int64(policy.MaxPeriod - 1)},
		{"one token a year, a year on", policy.MaxTokens, 1, policy.MaxPeriod, policy.MaxTokens, int64(policy.MaxPeriod - 1), 1, policy.MaxTokens - 1, 0},
		{"debt is paid first", 10, 1, time.Second, 20, 0, 3 * time.Second, 17, 0},
		{"time does not go back", 10, 1, time.Second, 5, 7, -time.Hour, 5, 7},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &spec{capacity: c.capacity, refill: c.refill, period: c.period}
			b := state{used: c.used, rem: c.rem, at: 1000}
			now := logtime.Instant(1000).Add(c.elapsed)
			b.advance(s, now)
			want(t, "used", b.used, c.left)
			want(t, "carried", b.rem, c.fraction)
			advanced := b
			b.advance(s, now)
			want(t, "advanced twice", b, advanced)
		})
	}
}

// Many small refills equal one large one.
func TestRefillInPiecesIsTheSame(t *testing.T) {
	s := &spec{capacity: 1000, refill: 7, period: 333_333_333}
	whole := state{used: 1000}
	parts := whole
	at := logtime.Instant(0)
	for i := range logtime.Instant(2000) {
		at += i*i%50_021 + 1
		parts.advance(s, at)
	}
	whole.advance(s, at)
	want(t, "in pieces", parts, whole)
}

// ReadyAt returns the first instant at which the tokens are available.
func TestReadyAtIsTheFirstInstant(t *testing.T) {
	for _, c := range []struct {
		name     string
		spec     spec
		state    state
		n, leave int64
		never    bool
	}{
		{"a token", spec{capacity: 5, refill: 1, period: time.Second}, state{used: 5}, 1, 0, false},
		{"above a reserve", spec{capacity: 5, refill: 2, period: 3 * time.Second}, state{used: 2, rem: 17}, 1, 4, false},
		{"an odd rate", spec{capacity: 99, refill: 7, period: 333_333_333}, state{used: 98, rem: 333_333_332}, 98, 0, false},
		{"out of debt", spec{capacity: 5, refill: 3, period: time.Second}, state{used: 10, rem: 1}, 5, 0, false},
		{"a fast refill", spec{capacity: policy.MaxTokens, refill: policy.MaxTokens, period: time.Millisecond}, state{used: policy.MaxTokens}, 1, 0, false},
		{"after a pause", spec{capacity: 5, refill: 1, period: time.Second}, state{used: 5, at: 70e9, pausedUntil: 70e9}, 1, 0, false},
		{"in 292 years or more", spec{capacity: policy.MaxTokens, refill: 1, period: policy.MaxPeriod}, state{used: policy.MaxTokens}, 300, 0, true},
		{"past all arithmetic", spec{capacity: policy.MaxTokens, refill: 1, period: policy.MaxPeriod}, state{used: 2 * policy.MaxTokens}, policy.MaxTokens, 0, true},
		{"no refill", spec{capacity: 5, oneShot: true}, state{used: 5}, 1, 0, true},
		{"blocked", spec{blocked: true}, state{}, 1, 0, true},
		{"held by hand", spec{capacity: 5, refill: 1, period: time.Second}, state{pausedByHand: true}, 1, 0, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			at := bucketAt(&c.spec, &c.state, 0).ReadyAt(c.n, c.leave)
			if want(t, "never", at == logtime.Never, c.never); c.never {
				return
			}
			has := func(now logtime.Instant) bool { return bucketAt(&c.spec, &c.state, now).Gives(c.n, c.leave) }
			want(t, "ready then", has(at), true)
			want(t, "ready before", has(at-1), false)
		})
	}
}

// A refund never fills a bucket beyond its capacity.
func TestCredit(t *testing.T) {
	b := state{used: 3, rem: 5}
	b.credit(2)
	want(t, "less than is missing", b, state{used: 1, rem: 5})
	b.credit(2)
	want(t, "more than is missing", b, state{})
}

// Overspending creates debt of up to one capacity. Existing debt is never reduced.
func TestOverdraw(t *testing.T) {
	s := &spec{capacity: 10}
	for _, c := range []struct{ used, n, want int64 }{
		{4, 3, 7}, {10, 5, 15}, {10, 10, 20}, {10, 11, 20}, {19, policy.MaxTokens, 20}, {20, 1, 20},
		{4, math.MaxInt64, 4}, // out of range: no panic
		{25, 1, 25},           // owed from a greater capacity
	} {
		b := state{used: c.used}
		b.overdraw(s, c.n)
		if c.n == math.MaxInt64 {
			want(t, "owes at most one capacity", b.used >= 0 && b.used <= 20, true)
			continue
		}
		want(t, "used", b.used, c.want)
	}
}

// A pause lasts as long as the longest retry_after reported, and the bucket does not refill
// meanwhile.
func TestThrottle(t *testing.T) {
	s := &spec{capacity: 10, refill: 1, period: time.Second}
	const longest = time.Minute
	b := state{used: 10}
	b.throttle(s, 0, 5*time.Second, longest)
	b.throttle(s, 0, 2*time.Second, longest)
	want(t, "a shorter report changes nothing", b.pausedUntil, logtime.Instant(5*time.Second))
	b.throttle(s, logtime.Instant(time.Second), time.Hour, longest)
	want(t, "at most max_pause from now", b.pausedUntil, logtime.Instant(61*time.Second))
	b.advance(s, logtime.Instant(61*time.Second))
	want(t, "no refill while paused", b.used, 10)
	want(t, "paused till then", bucketAt(s, &b, logtime.Instant(61*time.Second)-1).Paused(), true)
	want(t, "paused from then", bucketAt(s, &b, logtime.Instant(61*time.Second)).Paused(), false)
	b.advance(s, logtime.Instant(63*time.Second))
	want(t, "refill goes on after it", b.used, 8)
}

// Without a retry_after, consecutive pauses double. Reports during a pause do not extend it, and
// one quiet period after a pause resets the backoff.
func TestThrottleEscalates(t *testing.T) {
	s := &spec{capacity: 10, refill: 1, period: 10 * time.Second}
	b := state{}
	now := logtime.Instant(time.Hour)
	report := func(wanted time.Duration) {
		t.Helper()
		b.throttle(s, now, policy.Absent, 5*time.Second)
		want(t, "pause", b.pausedUntil.Sub(now), wanted)
		until := b.pausedUntil
		b.throttle(s, now.Add(wanted/2), policy.Absent, 5*time.Second)
		want(t, "pause after a second report", b.pausedUntil, until)
		now = b.pausedUntil
	}
	report(time.Second)
	report(2 * time.Second)
	now = now.Add(s.period - 1)
	report(4 * time.Second)
	report(5 * time.Second) // max_pause
	now = now.Add(s.period)
	report(time.Second)
	for range 100 {
		b.throttle(s, b.pausedUntil, policy.Absent, time.Hour)
	}
	want(t, "the longest pause", b.pausedUntil-b.at, 0)
	bucketAt(s, &b, b.pausedUntil).Resume()
	want(t, "resume forgets refusals", b.throttles, 0)
}

// An operator's pause lasts until Resume, and nothing refills meanwhile.
func TestPauseByHand(t *testing.T) {
	s := &spec{capacity: 10, refill: 1, period: time.Second}
	b := state{used: 10}
	bucketAt(s, &b, logtime.Instant(2*time.Second)).Pause()
	want(t, "advanced while paused", bucketAt(s, &b, logtime.Instant(time.Hour)).state.used, 8)
	bucketAt(s, &b, logtime.Instant(time.Hour)).Resume()
	want(t, "at resume", bucketAt(s, &b, logtime.Instant(time.Hour)).state.used, 8)
	want(t, "after resume", bucketAt(s, &b, logtime.Instant(time.Hour+3*time.Second)).state.used, 5)
}

// New settings keep the usage, but a lower capacity forgives the usage above it.
func TestReshape(t *testing.T) {
	old := &spec{capacity: 10, refill: 1, period: time.Second}
	now := logtime.Instant(1500 * time.Millisecond) // one token and a half have come back
	for _, c := range []struct {
		name      string
		next      spec
		used, rem int64
	}{
		{"more capacity", spec{capacity: 20, refill: 1, period: time.Second}, 7, int64(time.Second / 2)},
		{"less capacity, still above what is used", spec{capacity: 8, refill: 1, period: time.Second}, 7, int64(time.Second / 2)},
		{"less capacity than is used", spec{capacity: 5, refill: 1, period: time.Second}, 5, 0},
		{"another period keeps the fraction", spec{capacity: 10, refill: 9, period: time.Minute}, 7, int64(time.Minute / 2)},
		{"the longest period", spec{capacity: 10, refill: 1, period: policy.MaxPeriod}, 7, int64(policy.MaxPeriod / 2)},
		{"to one_shot", spec{capacity: 10, oneShot: true}, 7, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := state{used: 8}
			b.reshape(old, &c.next, now, false)
			want(t, "used", b.used, c.used)
			want(t, "carried", b.rem, c.rem)
			want(t, "as of", b.at, now)
		})
	}
	full := state{}
	full.reshape(old, &spec{capacity: 3, refill: 1, period: time.Hour}, now, false)
	want(t, "a full bucket stays full", full.used, 0)
}

func bucketAt(s *spec, home *state, now logtime.Instant) *Bucket {
	b := &Bucket{spec: s, now: now}
	b.load(home)
	return b
}

// want fails unless got equals wanted.
func want[T comparable](t *testing.T, what string, got, wanted T) {
	t.Helper()
	if got != wanted {
		t.Errorf("%s: %v, want %v", what, got, wanted)
	}
}
