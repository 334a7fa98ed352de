package admission

import (
	"math"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
)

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

const (
	// evictableFor is how long an idle tenant stays known in case it comes back, in
	// cluster time: as long as it takes to fill limits.tenants with new ones, both
	// limits being what they are by default. So no crowd that fits the one is held
	// up by the other, however seldom each comes.
	evictableFor = 100 * time.Second
	// forgetLimit bounds the tenants looked at in one entry, and those forgotten.
	forgetLimit = 2000
	// idleRecheck is when to look again at a tenant that is still ahead of its
	// lane's floor.
	idleRecheck = Instant(1e9)
)

// idleKey is a tenant's place in pool.idle or pool.spare.
type idleKey struct {
	at     Instant
	tenant *tenant
}

func idleKeyLess(a, b idleKey) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return a.tenant.num < b.tenant.num
}

// idleBy says whether a tenant may be found idle by that moment.
func (p *pool) idleBy(now Instant) bool {
	first, ok := p.idle.Min()
	return ok && first.at <= now
}

// noteIdle keeps pool.idle true after anything happened to the tenant.
func (s *State) noteIdle(t *tenant) {
	at := Instant(0)
	if t.permits == 0 && t.entries == 0 && t.waiting == 0 && t.reports == 0 && !t.row.paused && t.pausedGroups == 0 {
		at = max(s.t.Add(1), t.row.account.FullAt(t.config.plan)) // not in this log entry
		if at == logtime.Never {
			at = 0 // a used one_shot bucket is never forgotten
		}
	}
	s.setIdle(t, at, false)
}

func (s *State) setIdle(t *tenant, at Instant, evictable bool) {
	if at == t.row.idleAt && evictable == t.row.evictable {
		return
	}
	row := s.writeTenant(t)
	switch place := (idleKey{row.idleAt, t}); {
	case row.evictable:
		t.pool.evictable.Delete(place)
		t.pool.countUnconfigured(t, 1)
	case row.idleAt != 0:
		t.pool.idle.Delete(place)
	}
	row.idleAt, row.evictable = at, evictable
	t.indexIdle()
}

// indexIdle enters a known tenant where its row says.
func (t *tenant) indexIdle() {
	switch place := (idleKey{t.row.idleAt, t}); {
	case t.row.evictable:
		t.pool.evictable.Set(place)
		t.pool.countUnconfigured(t, -1)
	case t.row.idleAt != 0:
		t.pool.idle.Set(place)
	}
}

// forgetIdle finds tenants that nothing distinguishes from new ones: no permit, no
// entry, no pause of it or of a group, full buckets, and no tag that keeps them. It
// forgets those of which the pool has a word: they are never new. The others would
// count as new when they come back, and are spare for a while.
func (s *State) forgetIdle(p *pool) {
	for range forgetLimit {
		next, ok := p.idle.Min()
		if !ok || next.at > s.t {
			break
		}
		switch t := next.tenant; {
		case t.row.account.FullLate(t.config.plan, s.t):
			s.noteIdle(t)
		case t.ahead():
			s.setIdle(t, s.t+min(idleRecheck, math.MaxInt64-s.t), false)
		case t.unconfigured():
			s.setIdle(t, next.at, true)
		default:
			s.removeTenant(t)
		}
	}
	for range forgetLimit {
		next, ok := p.evictable.Min()
		if !ok || s.t.Sub(next.at) < evictableFor {
			return
		}
		s.removeTenant(next.tenant)
	}
}

// evictExcess forgets those that are spare longest where the pool knows more tenants
// than it may. It runs when the entry needs them no more.
func (s *State) evictExcess(p *pool) {
	for range forgetLimit {
		longest, ok := p.evictable.Min()
		if !ok || p.unconfigured+int64(p.evictable.Len()) <= p.limits.Tenants {
			return
		}
		s.removeTenant(longest.tenant)
	}
}

// ahead reports whether an idle tenant must stay resident because of its tags. Forgetting a tag
// gains a tenant nothing, so tags never occupy a place in limits.tenants. Tenants with an
// override are outside that limit and are never spare, so they stay to keep their turn.
func (t *tenant) ahead() bool {
	if !t.pool.featureLevel.has(evictDespiteTags) {
		return t.legacyAhead()
	}
	return !t.unconfigured() && (t.awaitsTurn() || t.leads())
}

func (s *State) removeTenant(t *tenant) {
	s.setIdle(t, 0, false)
	if t.pausedGroups > 0 {
		s.due.forgetPausedGroups(t)
	}
	for _, f := range t.flows {
		s.fair.removeFlow(f)
	}
	s.tenants.Delete(tenantItem{num: t.num})
	t.pool.tenants.Delete(t.id)
	t.pool.named.Delete(t)
	t.pool.countUnconfigured(t, -1)
}
