package targets

import (
	"context"
	"slices"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

// firstAdaptiveBackoff is the first delay in Search.Delay. It is short, because under an adaptive limit a few percent
// of calls are refused in normal operation.
const firstAdaptiveBackoff = 50 * time.Millisecond

// silentRecheck is how soon a waiting call reconsiders a target that fails its probes.
const silentRecheck = 2 * time.Second

// Search chooses the targets for one call from a Set, and remembers which it has tried. It is not safe for
// concurrent use, except for Accepted.
type Search struct {
	// Scope identifies the provider limit that covers the call.
	Scope    Scope
	Affinity Affinity
	// Lane is the rank of the call's lane, from 0 for the highest. It orders the calls that wait for a full
	// target.
	Lane int
	// BackoffLane selects the backoffs that apply to the call. It is the rank of its permit's lane. Before its
	// first permit, it is the highest lane that the call may get.
	BackoffLane int
	// Slots is how many calls of its category the pool runs at once, or 0 for any number.
	Slots int
	// CutsRates means that the call takes extra tokens from the pool's rate buckets, because some target is not
	// usable. See Search.Usable and client.Work.RatePercent.
	CutsRates bool

	set    *Set
	tenant string
	visits []visit
	// keeping is true while AwaitPlace runs. kept is the reservation that it made; see place.
	keeping bool
	kept    place
}

// visit is what a call has learned of one target.
type visit struct {
	notBefore time.Time
	backoff   time.Duration
	// tried means that the call was sent to the target since the last Restart.
	tried bool
	// ruledOut means that the target cannot serve the call, however long it waits.
	ruledOut bool
	// pricedOut means that the call's budget cannot pay for the target.
	pricedOut bool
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

// None stands for no target.
const None = -1

// Choice is a call's next target.
type Choice struct {
	// Target is None if none is left, or if all are Full.
	Target int
	// Taken means that the call's permit covers the target, and the call now counts against it. The call must then pass
	// Target to Set.Done.
	Taken, Full bool
}

// Next returns the best target that the call has not tried and is not held back from. While all of those are at
// MaxCalls, it waits for up to wait. fits reports whether the call's permit covers a target.
func (s *Search) Next(ctx context.Context, wait time.Duration, fits func(target int) bool) Choice {
	s.set.mu.Lock()
	vacated := s.kept.vacate()
	c := s.choose(time.Now(), fits)
	if vacated { // the reserved place is free if the call chose another target
		s.set.wake(1)
	}
	if c.Full && wait > 0 {
		return s.await(ctx, wait, fits)
	}
	s.set.mu.Unlock()
	return c
}

// choose is Next without waiting. The caller must hold the lock.
func (s *Search) choose(now time.Time, fits func(int) bool) Choice {
	switch best := s.best(now, fits); {
	case best == nil:
		return Choice{Target: None}
	case !fits(best.index):
		return Choice{Target: best.index}
	case best.full():
		return Choice{Target: None, Full: true}
	case s.keeping:
		s.kept = s.set.keep(best)
		return Choice{Target: best.index, Taken: true}
	default:
		s.set.take(best, now)
		s.visits[best.index].tried = true
		return Choice{Target: best.index, Taken: true}
	}
}

// Likely returns the target that a new call would get now, or else the first.
func (s *Search) Likely() int {
	if len(s.visits) == 1 {
		return 0
	}
	return max(s.Next(context.Background(), 0, func(int) bool { return false }).Target, 0)
}

// HeldFor returns the time until some target may get the call. It is 0 or negative if one may now.
func (s *Search) HeldFor() time.Duration {
	now := time.Now()
	return s.set.freeAt(func(t *target) time.Time { return s.heldAt(t, now) }).Sub(now)
}

// FreeWithin reports whether a reachable target may get the call within d.
func (s *Search) FreeWithin(d time.Duration) bool {
	now := time.Now()
	s.set.mu.Lock()
	defer s.set.mu.Unlock()
	return slices.ContainsFunc(s.set.all, func(t *target) bool { return t.redial.step == 0 && max(s.heldAt(t, now).Sub(now), 0) < d })
}

// RuledOut reports whether a target cannot serve the call, however long it waits.
func (s *Search) RuledOut(target int) bool { return s.visits[target].ruledOut }

// Exhausted reports whether every target has been ruled out or priced out.
func (s *Search) Exhausted() bool {
	return !slices.ContainsFunc(s.visits, func(v visit) bool { return !v.ruledOut && !v.pricedOut })
}

// heldAt returns the time before which the call must not go to a target. The caller must hold the lock.
func (s *Search) heldAt(t *target, now time.Time) time.Time {
	held := latest(s.visits[t.index].notBefore, t.refusals.until(s.Scope, s.BackoffLane, s.tenant))
	couldServe := func(o *target) bool { return t.health.yieldsTo(o.health) && !s.visits[o.index].ruledOut }
	if t.health.FailsProbes() && slices.ContainsFunc(s.set.all, couldServe) {
		return latest(held, now.Add(silentRecheck))
	}
	return held
}

// Accepted records that a target has begun the work, which resets the doubling of its backoffs.
func (s *Search) Accepted(target int) {
	t := s.set.all[target]
	t.refusals.succeeded(s.Scope, s.BackoffLane, s.tenant)
	t.failures.succeeded(s.Scope, 0, s.tenant)
}

// Avoid records a failure, so that calls prefer other targets. A target that fails fast has the fewest calls in flight,
// and would otherwise attract them all. The call itself may be the cause, so other tenants avoid the target only once a
// second tenant's call has failed.
func (s *Search) Avoid(target int) {
	if len(s.visits) > 1 {
		s.set.all[target].failures.refused(refusedCall{scope: s.Scope, tenant: s.tenant, spreads: true, maxPause: longestBackoff}, time.Now())
	}
}

// Steer makes one tenant's calls in a scope prefer other targets. Unlike Avoid, it never affects another tenant.
func (s *Set) Steer(target int, tenant string, scope Scope) {
	if len(s.all) > 1 {
		s.all[target].failures.refused(refusedCall{scope: scope, tenant: tenant, maxPause: longestBackoff}, time.Now())
	}
}

// RuleOut keeps the call from a target for as long as it may wait.
func (s *Search) RuleOut(target int, maxWait time.Duration) {
	s.visits[target].notBefore, s.visits[target].ruledOut = time.Now().Add(maxWait+longestBackoff), true
}

// PriceOut excludes a target that the call's budget cannot pay for. After RuleOut, the call may fall back to a
// target that fails its probes (see heldAt). After PriceOut it may not, because it could hang there and keep a
// slot from other calls.
func (s *Search) PriceOut(target int, maxWait time.Duration) {
	s.visits[target].notBefore, s.visits[target].pricedOut = time.Now().Add(maxWait+longestBackoff), true
}

// Delay records a refusal that an adaptive limit will handle. It backs off only this call. Other calls just prefer
// other targets (see Avoid).
func (s *Search) Delay(target int) {
	s.Avoid(target)
	v := &s.visits[target]
	v.backoff = min(max(2*v.backoff, firstAdaptiveBackoff), longestBackoff)
	v.notBefore = time.Now().Add(v.backoff)
}

// Refused holds back this call for the refusal's whole delay, and the other calls that it concerns for at most
// maxPause. canPause means that the call's permit can pause buckets that stand for its scope. If the result is
// positive, it must pause them for that long.
func (s *Search) Refused(target int, r provider.Refusal, canPause bool, maxPause time.Duration) (pause time.Duration) {
	now, v := time.Now(), &s.visits[target]
	pause = s.set.all[target].refusals.refused(refusedCall{
		Refusal: r, scope: s.Scope, lane: s.BackoffLane, tenant: s.tenant, spreads: r.Overloaded,
		maxPause: maxPause, canPause: canPause && len(s.visits) == 1,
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

func (s *Search) heldForAll(t *target) time.Time {
	return t.refusals.until(s.Scope, s.BackoffLane, anyTenant)
}
