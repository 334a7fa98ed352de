// Package targets chooses which of a route's targets gets a call, and tracks their health.
//
// It knows a target only by its position, and learns only from the outcomes that a [Search] reports. It sends nothing.
package targets

import (
	"slices"
	"sync"
	"time"
)

// Set is the targets of one route. It is safe for concurrent use.
type Set struct {
	all   []*target
	mu    sync.Mutex
	turns int
}

type target struct {
	index, priority int
	// refusals hold calls back. failures only make them prefer another target.
	refusals, failures *backoffs

	// Set.mu guards the rest.
	running int
	// turn orders targets by when they were last picked.
	turn int
	// down is zero unless the last connection could not be made.
	down backoff
}

// NewSet returns a set with one target for each priority, of which 0 is the highest.
func NewSet(priorities []int) *Set {
	s := new(Set)
	for i, priority := range priorities {
		s.all = append(s.all, &target{index: i, priority: priority, refusals: newBackoffs(), failures: newBackoffs()})
	}
	return s
}

// standing is how suitable a target is for one call, the best first.
type standing int

const (
	usable standing = iota
	lastResort
	unusable
)

// best returns the target that is not down, or nil: by standing, then priority, then whether it fits, then the fewest
// calls in flight. The caller must hold the lock.
func (s *Set) best(now time.Time, standingOf func(*target) standing, fits func(int) bool) (best *target) {
	var lowest [5]int
	for _, t := range s.all {
		st := standingOf(t)
		if st == unusable || now.Before(t.down.until) {
			continue
		}
		rank := [...]int{int(st), t.priority, 0, t.running, t.turn}
		if !fits(t.index) {
			rank[2] = 1
		}
		if best == nil || slices.Compare(rank[:], lowest[:]) < 0 {
			best, lowest = t, rank
		}
	}
	return best
}

// take sends a call to a target. The caller must hold the lock.
func (s *Set) take(t *target, now time.Time) {
	s.turns++
	t.running, t.turn = t.running+1, s.turns
	if t.down.step > 0 { // this call is the probe
		t.down.extend(now, 0, longestBackoff)
	}
}

// Done ends a call that Search.Next sent to a target.
func (s *Set) Done(target int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[target].running--
}

// SetDown records whether a connection could not be made, and reports whether that is news.
func (s *Set) SetDown(target int, down bool) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.all[target]
	if changed = down != (t.down.step > 0); down {
		t.down.extend(time.Now(), 0, longestBackoff)
	} else {
		t.down = backoff{}
	}
	return changed
}

// Status returns a target's calls in flight, and whether it was reached last time.
func (s *Set) Status(target int) (running int, up bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[target].running, s.all[target].down.step == 0
}

// freeAt returns the first time at which some target is neither down nor held.
func (s *Set) freeAt(heldUntil func(*target) time.Time) (first time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, t := range s.all {
		if at := latest(t.down.until, heldUntil(t)); i == 0 || at.Before(first) {
			first = at
		}
	}
	return first
}

// DownFor returns the time until the next probe. It is positive only if every target is down.
func (s *Set) DownFor() time.Duration {
	return time.Until(s.freeAt(func(*target) time.Time { return time.Time{} }))
}
