package targets

import (
	"sync"
	"time"

	"github.com/admitd/admit/internal/proxy/fairlimit"
	"github.com/admitd/admit/internal/proxy/provider"
)

const (
	// The wait after a refusal that names none starts at firstBackoff, and doubles up to longestBackoff.
	firstBackoff   = time.Second
	longestBackoff = 8 * time.Second
	// maxBackoffs bounds a target's pairs of tenant and scope. Beyond it, only the refused request waits.
	maxBackoffs = 10_000
	// anyTenant has no refusals of its own.
	anyTenant = ""
)

// Scope is the calls of a route that one limit of the provider covers.
type Scope struct{ Endpoint, Model, Tier string }

// backoffs decides whom a refusal slows. That is its tenant's calls in its scope, and everyone's if the limit is
// spent or the server fails two tenants with no success between. Higher lanes are spared, unless the limit is spent.
type backoffs struct {
	mu      sync.Mutex
	scopes  map[laneScope]*refusedScope
	room    *fairlimit.Limit
	sweptAt time.Time
}

// laneScope is the calls of a scope in one lane and those below it. With lane 0 it is the whole scope.
type laneScope struct {
	Scope
	lane int
}

type refusedScope struct {
	tenants map[string]*backoff
	// last is the tenant of the last refusal that spreads, unless a call has succeeded since.
	last   string
	shared backoff
	// inCluster means that paused buckets enforce shared for pausedLane and below, so those calls wait in their queue.
	inCluster  bool
	pausedLane int
}

type backoff struct {
	until time.Time
	step  time.Duration
}

func newBackoffs() *backoffs {
	return &backoffs{scopes: map[laneScope]*refusedScope{}, room: fairlimit.New(maxBackoffs)}
}

// extend does not double for the calls that were in flight when it began.
func (b *backoff) extend(now time.Time, wait, longest time.Duration) {
	if wait == 0 && !now.Before(b.until) {
		b.step = min(max(2*b.step, firstBackoff), longestBackoff)
		wait = b.step
	}
	b.until = latest(b.until, now.Add(min(wait, longest)))
}

func (b *backoff) forgotten(now time.Time) bool { return now.Sub(b.until) > longestBackoff }

// until returns the time before which a tenant must not call.
func (b *backoffs) until(at Scope, lane int, tenant string) (until time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for refused := range lane + 1 {
		s := b.scopes[laneScope{at, refused}]
		if s == nil {
			continue
		}
		if !s.inCluster || lane < s.pausedLane {
			until = latest(until, s.shared.until)
		}
		if own := s.tenants[tenant]; own != nil {
			until = latest(until, own.until)
		}
	}
	return until
}

// refusedCall is a refusal, and what its call may do about it.
type refusedCall struct {
	provider.Refusal
	scope  Scope
	lane   int
	tenant string
	// spreads means that the server is at fault, so that a second tenant's refusal concerns everyone. A rate limit does
	// not spread: an account that refuses two large prompts may still serve small ones.
	spreads bool
	// canPause means that its permit can pause buckets that stand for the scope.
	canPause bool
	maxPause time.Duration
}

// refused records a refusal, and returns for how long its permit must pause the buckets, or 0.
func (b *backoffs) refused(c refusedCall, now time.Time) (pause time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sweep(now)
	held := laneScope{c.scope, c.lane}
	if c.LimitSpent {
		held.lane = 0
	}
	s := b.scopes[held]
	if s == nil {
		s = &refusedScope{tenants: map[string]*backoff{}}
	}
	if s.tenants[c.tenant] == nil {
		if !b.room.Take(c.tenant, 1) {
			return 0
		}
		b.scopes[held], s.tenants[c.tenant] = s, new(backoff)
	}
	everyone := c.LimitSpent || c.spreads && s.last != c.tenant && s.tenants[s.last] != nil
	if c.spreads {
		s.last = c.tenant
	}
	s.tenants[c.tenant].extend(now, c.Wait, c.maxPause)
	if !everyone {
		return 0
	}
	s.shared.extend(now, c.Wait, c.maxPause)
	s.inCluster, s.pausedLane = c.canPause, c.lane
	if !c.canPause {
		return 0
	}
	for _, own := range s.tenants {
		if !own.until.After(s.shared.until) { // so that an operator's resume ends it too
			own.until = now
		}
	}
	return s.shared.until.Sub(now)
}

// succeeded ends the doubling of the backoffs that apply to a call.
func (b *backoffs) succeeded(at Scope, lane int, tenant string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for refused := range lane + 1 {
		s := b.scopes[laneScope{at, refused}]
		if s == nil {
			continue
		}
		s.last, s.shared.step = "", 0
		if s.tenants[tenant] != nil {
			s.tenants[tenant].step = 0
		}
	}
}

func (b *backoffs) sweep(now time.Time) {
	if now.Sub(b.sweptAt) < firstBackoff {
		return
	}
	b.sweptAt = now
	for at, s := range b.scopes {
		for tenant, own := range s.tenants {
			if own.forgotten(now) && s.shared.forgotten(now) {
				delete(s.tenants, tenant)
				b.room.Return(tenant, 1)
			}
		}
		if len(s.tenants) == 0 {
			delete(b.scopes, at)
		}
	}
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
