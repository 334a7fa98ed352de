package targets

import (
	"sync"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/fairlimit"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

const (
	// If a refusal names no delay, the backoff starts at firstBackoff and doubles up to longestBackoff. The refused
	// call's own delay keeps doubling beyond that (see Search.Refused).
	firstBackoff   = time.Second
	longestBackoff = 8 * time.Second
	// maxBackoffs bounds a target's pairs of tenant and scope. Beyond it, only the refused request waits.
	maxBackoffs = 10_000
	// anyTenant matches no tenant's own backoff, so it selects only the backoffs that apply to everyone.
	anyTenant = ""
)

// Scope is the calls of a route that one limit of the provider covers.
type Scope struct{ Endpoint, Model, Tier string }

// backoffs tracks which calls must back off after refusals from one target. A refusal holds back its tenant's
// calls in the same scope. It holds back all tenants if the provider's limit is spent, or if the server fails two
// tenants with no success in between. Lanes above the refused call's lane are exempt, unless the limit is spent.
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
	// last is the tenant of the last refusal that the server caused (see refusedCall.spreads), so that a refusal
	// for a second tenant can be recognized. A successful call clears it.
	last   string
	shared backoff
	// inCluster means that paused buckets enforce the shared backoff for pausedLane and below, so those calls wait in
	// the cluster's queue instead of here.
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

// extend makes the backoff last for at least wait from now, with wait capped at longest. If wait is 0 it doubles
// the previous step, but not while a backoff is running, so that calls already in flight do not each double it.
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

// refusedCall is a provider's refusal, with the details of the call that got it.
type refusedCall struct {
	provider.Refusal
	scope  Scope
	lane   int
	tenant string
	// spreads means that the server is the cause, so a refusal for a second tenant holds back everyone. A rate limit
	// does not spread: an account that refuses two large prompts may still serve small ones.
	spreads bool
	// canPause means that the call's permit can pause the buckets that correspond to the scope.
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
	everyone := c.LimitSpent || (c.spreads && s.last != c.tenant && s.tenants[s.last] != nil)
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
		if !own.until.After(s.shared.until) { // the pause covers it, and an operator can end a pause early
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
