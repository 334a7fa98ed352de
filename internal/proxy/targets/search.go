package targets

import (
	"slices"
	"time"

	"github.com/admitd/admit/internal/proxy/provider"
)

// firstAdaptiveBackoff is short, because an adaptive limit has a few calls in each hundred refused.
const firstAdaptiveBackoff = 50 * time.Millisecond

// Search is one call's way through a Set. It belongs to one goroutine, except for Accepted.
type Search struct {
	// Scope is that of the provider's limit on the call.
	Scope Scope

	set    *Set
	tenant string
	visits []visit
}

// visit is what a call has learned of one target.
type visit struct {
	notBefore time.Time
	backoff   time.Duration
	// tried means that it has been there since the last Restart.
	tried bool
}

// Search begins the search for a tenant's call.
func (s *Set) Search(tenant string, scope Scope) Search {
	return Search{Scope: scope, set: s, tenant: tenant, visits: make([]visit, len(s.all))}
}

// Restart lets Next return each target once more.
func (s *Search) Restart() {
	for i := range s.visits {
		s.visits[i].tried = false
	}
}

// None is what Next returns if no target is left.
const None = -1

// Next returns the best target that is left to try. If that fits the call's permit, the call has taken it, and must pass it
// to Set.Done.
func (s *Search) Next(fits func(target int) bool) (target int, taken bool) {
	now := time.Now()
	s.set.mu.Lock()
	defer s.set.mu.Unlock()
	best := s.set.best(now, s.standingAt(now), fits)
	switch {
	case best == nil:
		return None, false
	case !fits(best.index):
		return best.index, false
	}
	s.set.take(best, now)
	s.visits[best.index].tried = true
	return best.index, true
}

// Likely returns the target that a new call would get now, or else the first.
func (s *Search) Likely() int {
	if len(s.visits) == 1 {
		return 0
	}
	best, _ := s.Next(func(int) bool { return false })
	return max(best, 0)
}

func (s *Search) standingAt(now time.Time) func(*target) standing {
	return func(t *target) standing {
		switch {
		case s.visits[t.index].tried || now.Before(s.heldAt(t)):
			return unusable
		case now.Before(t.failures.until(s.Scope, s.tenant)):
			return lastResort
		}
		return usable
	}
}

// HeldFor returns how long no target may get the call.
func (s *Search) HeldFor() time.Duration { return time.Until(s.set.freeAt(s.heldAt)) }

// FreeWithin reports whether a target that is up may get the call within a time.
func (s *Search) FreeWithin(d time.Duration) bool {
	return slices.ContainsFunc(s.set.all, func(t *target) bool {
		_, up := s.set.Status(t.index)
		return up && max(time.Until(s.heldAt(t)), 0) < d
	})
}

func (s *Search) heldAt(t *target) time.Time {
	return latest(s.visits[t.index].notBefore, t.refusals.until(s.Scope, s.tenant))
}

// Accepted is for a target that has begun the work.
func (s *Search) Accepted(target int) {
	t := s.set.all[target]
	t.refusals.succeeded(s.Scope, s.tenant)
	t.failures.succeeded(s.Scope, s.tenant)
}

// Avoid is for a failure. A target that fails fast has the fewest calls in flight, and would attract them all.
// The call may be at fault, so other tenants follow only once a second one has failed.
func (s *Search) Avoid(target int) {
	if len(s.visits) > 1 {
		s.set.all[target].failures.refused(refusedCall{scope: s.Scope, tenant: s.tenant, maxPause: longestBackoff}, time.Now())
	}
}

// RuleOut keeps the call from a target for as long as it may wait.
func (s *Search) RuleOut(target int, maxWait time.Duration) {
	s.visits[target].notBefore = time.Now().Add(maxWait + longestBackoff)
}

// Delay is for a refusal that an adaptive limit deals with. It holds back only this call.
func (s *Search) Delay(target int) {
	s.Avoid(target)
	v := &s.visits[target]
	v.backoff = min(max(2*v.backoff, firstAdaptiveBackoff), longestBackoff)
	v.notBefore = time.Now().Add(v.backoff)
}

// Refused holds back the calls that a refusal concerns, for at most maxPause. canPause means that the call's permit can
// pause buckets that stand for its scope. If the result is positive, it must pause them for that long.
func (s *Search) Refused(target int, r provider.Refusal, canPause bool, maxPause time.Duration) (pause time.Duration) {
	now, v := time.Now(), &s.visits[target]
	pause = s.set.all[target].refusals.refused(refusedCall{
		Refusal: r, scope: s.Scope, tenant: s.tenant, maxPause: maxPause, canPause: canPause && len(s.visits) == 1,
	}, now)
	if canPause && len(s.visits) > 1 {
		pause = s.set.freeAt(s.heldForAll).Sub(now)
	}
	if r.Wait == 0 {
		v.backoff = max(2*v.backoff, firstBackoff)
		r.Wait = v.backoff
	}
	v.notBefore = now.Add(r.Wait)
	return pause
}

func (s *Search) heldForAll(t *target) time.Time { return t.refusals.until(s.Scope, anyTenant) }
