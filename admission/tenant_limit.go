package admission

import (
	"math"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
)

// This file bounds the number of tenants in a pool. It enforces limits.tenants,
// limits.new_tenants_per_second and the memory for new names, and evicts idle tenants.

// fullLimit is a limit that keeps a new tenant out.
type fullLimit struct {
	limit Limit
	// opensAt is when the limit will have room without any other change, or Never.
	opensAt Instant
}

// fullLimits returns the limits that keep the tenant out of the pool, for a request in the lane. A tenant that is
// in the pool already (see resident) or has an override is exempt. An idle one that is marked evictable needs room
// in limits.tenants, but does not count as new.
func (t *tenant) fullLimits(l *lane, now Instant) []fullLimit { return t.fullLimitsWith(0, 0, l, now) }

// fullLimitsWith is fullLimits for a tenant that enters together with other tenants. others is their
// number, and fresh the number of them that are new.
func (t *tenant) fullLimitsWith(others, fresh int64, l *lane, now Instant) (limits []fullLimit) {
	p := t.pool
	if t.resident() || !t.unconfigured() {
		return nil
	}
	if t.crowdedOut(others, l) {
		limits = append(limits, fullLimit{l.memoryLimit("limits.tenants", ScopePool, p.limits.Tenants, p.unconfigured+others), logtime.Never})
	}
	if t.registered() {
		return limits
	}
	if at, lacks := t.lacksMemoryToEnter(l, 1+fresh); lacks {
		limits = append(limits, fullLimit{at, logtime.Never})
	}
	b := p.newTenants.At(now)
	rate := l.memoryLimit(b.Name(), ScopePool, b.Capacity(), b.Capacity()-b.Available()+fresh)
	if !b.Gives(1+fresh, rate.Reserve) {
		limits = append(limits, fullLimit{rate, b.ReadyAt(1+fresh, rate.Reserve)})
	}
	return limits
}

// crowdedOut reports whether limits.tenants has no room for a tenant that needs some, beside others that enter with it.
func (t *tenant) crowdedOut(others int64, l *lane) bool {
	return t.pool.unconfigured+others >= l.allowance(t.pool.limits.Tenants)
}

// returnsAt returns the earliest instant, from at on, when the tenant limits would admit a retry. A tenant
// that is idle by then needs room in limits.tenants again; if that is full now, the result is Never. After
// evictableFor it has been evicted, and also counts as new.
func (t *tenant) returnsAt(l *lane, at Instant) Instant {
	if at == logtime.Never || !t.registered() || !t.unconfigured() || t.row.idleAt == 0 || t.row.idleAt > at || t.keepsTurn() {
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

// mayRegister reports whether the pool's tenant limits admit the tenant.
func (t *tenant) mayRegister(l *lane, now Instant) bool { return len(t.fullLimits(l, now)) == 0 }

// trackable reports whether the tenant's own buckets can be charged: it is resident, or the pool would let it register
// now.
func (t *tenant) trackable(now Instant) bool {
	return t.resident() || (t.refused() == nil && t.mayRegister(t.config.lane, now))
}

// mayEnter reports whether a log entry at that instant might admit the tenant. Unlike mayRegister, it
// allows for the room that forgetIdle would make first.
func (t *tenant) mayEnter(l *lane, at Instant) bool {
	limits := t.fullLimits(l, at)
	crowded := len(limits) == 1 && limits[0].opensAt == logtime.Never
	return len(limits) == 0 || (crowded && t.pool.idleBy(at))
}

// countNewTenant charges an unconfigured tenant to limits.new_tenants_per_second.
func (s *State) countNewTenant(t *tenant) {
	if t.unconfigured() {
		b := t.pool.newTenants.At(s.t)
		b.Take(1)
	}
}

const (
	// evictableFor is how long an idle tenant stays registered in case it returns, in cluster time. While the
	// tenants fit in limits.tenants, each therefore counts as new at most once in 100 s. For the default limit of
	// 100,000 tenants, that averages at most 1000 a second, which is the default of new_tenants_per_second.
	evictableFor = 100 * time.Second
	// forgetLimit bounds a pool's idle checks, and its evictions of each kind, in one log entry.
	forgetLimit = 2000
	// idleRecheck is the delay before an idle tenant is checked again, if tenant.keepsTurn kept it from being evicted.
	idleRecheck = Instant(1e9)
)

// idleKey is a tenant's key in pool.idle or pool.evictable.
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

// idleBy reports whether any tenant's idle check is due by that instant.
func (p *pool) idleBy(now Instant) bool {
	first, ok := p.idle.Min()
	return ok && first.at <= now
}

// noteIdle schedules or cancels the tenant's idle check. Call it after the tenant's work or buckets change.
func (s *State) noteIdle(t *tenant) {
	at := Instant(0)
	if t.permits == 0 && t.jobs == 0 && t.waiting == 0 && t.reports == 0 && !t.row.paused && t.pausedGroups == 0 && len(t.row.periods) == 0 {
		at = s.t.Add(1)  // not in this log entry
		if t.current() { // otherwise forgetIdle updates it first
			at = max(at, t.row.account.FullAt(t.config.numbers))
		}
		if at == logtime.Never {
			at = 0 // evicting it would refill a used one_shot bucket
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

// indexIdle adds a registered tenant to pool.evictable or pool.idle, according to its row.
func (t *tenant) indexIdle() {
	switch place := (idleKey{t.row.idleAt, t}); {
	case t.row.evictable:
		t.pool.evictable.Set(place)
		t.pool.countUnconfigured(t, -1)
	case t.row.idleAt != 0:
		t.pool.idle.Set(place)
	}
}

// forgetIdle evicts idle tenants whose state equals a new tenant's: they have no permit, job, waiter, report, pause or
// billing period, their buckets are full, and keepsTurn is false. A tenant with an override is evicted at once, because
// it never counts against limits.new_tenants_per_second. The others would count on their return, so they first stay
// registered, as evictable, for evictableFor.
func (s *State) forgetIdle(p *pool) {
	layers := forgetLimit
	for range forgetLimit {
		next, ok := p.idle.Min()
		if !ok || layers == 0 || next.at > s.t {
			break
		}
		switch t := next.tenant; {
		case !t.current():
			s.catchUp(t)
			layers = max(layers-forgetLimit/max(editBatch, 1), 0)
		case t.row.account.FullLate(t.config.numbers, s.t):
			s.noteIdle(t)
		case t.keepsTurn():
			s.setIdle(t, s.t+min(idleRecheck, math.MaxInt64-s.t), false)
		case t.unconfigured():
			s.setIdle(t, next.at, true)
		default:
			layers = s.evict(t, layers)
		}
	}
	for range forgetLimit {
		next, ok := p.evictable.Min()
		if !ok || layers == 0 || s.t.Sub(next.at) < evictableFor {
			return
		}
		layers = s.evict(next.tenant, layers)
	}
}

// evictExcess evicts the longest-evictable tenants while the pool has more tenants without an override than
// limits.tenants. It runs last in a log entry, when no operation refers to them any more.
func (s *State) evictExcess(p *pool) {
	layers := forgetLimit
	for range forgetLimit {
		longest, ok := p.evictable.Min()
		if !ok || layers == 0 || p.unconfigured+int64(p.evictable.Len()) <= p.limits.Tenants {
			return
		}
		layers = s.evict(longest.tenant, layers)
	}
}

// keepsTurn reports whether an idle tenant must stay resident to keep its place in the fair queue, or its recorded
// usage under fairness.protect. With the evictDespiteTags rule, only a tenant with an override does, because it
// takes no room in limits.tenants. Any other tenant would take room there, and evicting it is safe: it returns no
// further ahead in the fair queue than it was.
func (t *tenant) keepsTurn() bool {
	if !t.pool.featureLevel.has(evictDespiteTags) {
		return t.legacyKeepsTurn()
	}
	return !t.unconfigured() && (t.awaitsTurn() || t.leads())
}

// evict removes an idle tenant. It first drops the refund records of the tenant's spent grants (see
// permit_spent.go). layers is how many records it may drop, and the result is the unused part of that budget. If
// that is 0, the tenant stays until a later call.
func (s *State) evict(t *tenant, layers int) int {
	layers -= s.writeBuckets(t).DropTenantLayers(layers)
	if layers > 0 {
		s.removeTenant(t)
	}
	return layers
}

func (s *State) removeTenant(t *tenant) {
	t.leaveEdition()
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
	t.pool.tenantBytes -= t.ownBytes()
	t.pool.sweeping.Delete(t)
	t.pool.awaitingMemory.Delete(t)
	t.pool.countUnconfigured(t, -1)
}
