package targets

import (
	"maps"
	"math"
	"slices"
	"time"
)

// Forever is the patience for a call that may be quiet for any time.
const Forever = time.Duration(math.MaxInt64)

// progress notices a server whose engine hangs while it still answers probes. Any call may be queued behind any other,
// so it is hung only once it has been quiet for longer than each of its calls could explain.
type progress struct {
	// calls counts the running calls by their patience.
	calls      map[time.Duration]int
	quietSince time.Time
	// hung lasts until it sends something, or has no calls.
	hung bool
}

func (p *progress) patience() time.Duration {
	return slices.Max(append(slices.Collect(maps.Keys(p.calls)), 0))
}

func (p *progress) reset(now time.Time) { p.quietSince, p.hung = now, false }

// check reports whether it has just become hung.
func (p *progress) check(now time.Time) bool {
	if p.hung || len(p.calls) == 0 {
		return false
	}
	p.hung = now.Sub(p.quietSince) > p.patience()
	return p.hung
}

// Expect is for a call that a healthy target answers within patience. Its end must be called once.
func (s *Set) Expect(target int, patience time.Duration) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := &s.all[target].progress
	if len(p.calls) == 0 {
		p.calls, p.quietSince = map[time.Duration]int{}, time.Now()
	}
	p.calls[patience]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if p.calls[patience]--; p.calls[patience] > 0 {
			return
		}
		delete(p.calls, patience)
		if p.hung = p.hung && len(p.calls) > 0; patience > p.patience() { // the others may only begin now
			p.quietSince = time.Now()
		}
	}
}

// FindHung follows each Tick. It returns the targets that have just become hung, and so silent.
func (s *Set) FindHung() (hung []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, t := range s.all {
		if t.worked.Swap(false) {
			t.progress.reset(now)
		}
		if t.progress.check(now) {
			t.silence.fail(now, longestSilentPause)
			hung = append(hung, t.index)
		} else if trial := t.silence.trialSince; t.progress.hung && !trial.IsZero() && now.Sub(trial) > t.progress.patience() {
			t.silence.fail(now, longestSilentPause) // or no other trial would follow until this one times out
		}
	}
	return hung
}
