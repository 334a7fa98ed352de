package admission

import "github.com/admitd/admit/admission/internal/logtime"

// shareAllowance returns what of one of the pool's limits the lane may fill: the top lane
// all, the others a tenth less, so that a flood below never shuts out what is
// urgent.
func (l *lane) allowance(limit int64) int64 {
	if l.rank == 0 {
		return limit
	}
	return limit - limit/10
}

// memoryLimit is one of the limits of what the pool may hold, for one thing more of the
// lane.
func (l *lane) memoryLimit(name string, scope Scope, capacity, used int64) Limit {
	return Limit{Name: name, Scope: scope, Capacity: capacity, Used: used, Asked: 1, Reserve: capacity - l.allowance(capacity)}
}

// full says whether nothing is left of the limit for what is asked.
func (l *Limit) full() bool { return l.Used+l.Asked > l.Capacity-l.Reserve }

// fullLimit is a limit that keeps a new tenant out.
type fullLimit struct {
	limit Limit
	// opensAt is when time alone will have opened it, or never.
	opensAt Instant
}

// fullLimits returns the limits that keep the tenant out of the pool, asking for the
// lane. One that is resident, or that the pool has a word of, is in; one that is spare
// needs a place, but is not new.
func (t *tenant) fullLimits(l *lane, now Instant) []fullLimit { return t.fullLimitsWith(0, 0, l, now) }

// fullLimitsWith is fullLimits beside so many others that come in as well, and so many of them
// that are new.
func (t *tenant) fullLimitsWith(others, fresh int64, l *lane, now Instant) (limits []fullLimit) {
	p := t.pool
	if t.resident() || !t.unconfigured() {
		return nil
	}
	if p.unconfigured+others >= l.allowance(p.limits.Tenants) {
		limits = append(limits, fullLimit{l.memoryLimit("limits.tenants", ScopePool, p.limits.Tenants, p.unconfigured+others), logtime.Never})
	}
	if t.known() {
		return limits
	}
	b := p.newTenants.At(now)
	rate := l.memoryLimit(b.Name(), ScopePool, b.Capacity(), b.Capacity()-b.Available()+fresh)
	if !b.Gives(1+fresh, rate.Reserve) {
		limits = append(limits, fullLimit{rate, b.ReadyAt(1+fresh, rate.Reserve)})
	}
	return limits
}

// returnsAt returns when the pool lets the tenant in that asks again at that moment.
// One that is idle needs a place again by then: where there are too many already that
// is not foretold. After its evictableFor it is forgotten, and new.
func (t *tenant) returnsAt(l *lane, at Instant) Instant {
	if at == logtime.Never || !t.known() || !t.unconfigured() || t.row.idleAt == 0 || t.row.idleAt > at || t.ahead() {
		return at
	}
	others := t.pool.unconfigured
	if t.resident() {
		others--
	}
	if others >= l.allowance(t.pool.limits.Tenants) {
		return logtime.Never
	}
	if at.Sub(t.row.idleAt) < evictableFor {
		return at
	}
	b := t.pool.newTenants.At(at)
	return max(at, b.ReadyAt(1, b.Capacity()-l.allowance(b.Capacity())))
}

// mayRegister says whether the pool's limits let the tenant in.
func (t *tenant) mayRegister(l *lane, now Instant) bool { return len(t.fullLimits(l, now)) == 0 }

// mayEnter says whether an entry of that moment would let the tenant in: it would
// find idle ones first.
func (t *tenant) mayEnter(l *lane, at Instant) bool {
	limits := t.fullLimits(l, at)
	crowded := len(limits) == 1 && limits[0].opensAt == logtime.Never
	return len(limits) == 0 || crowded && t.pool.idleBy(at)
}

// countNewTenant counts a tenant of which the pool has no word as new.
func (s *State) countNewTenant(t *tenant) {
	if t.unconfigured() {
		b := t.pool.newTenants.At(s.t)
		b.Take(1)
	}
}
