package reference

import (
	"math"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// entitledAndBorrowed counts a lane's slots within and beyond their tenants' preferred_active, which higher lanes use up first.
func (n *naive) entitledAndBorrowed(p *naivePool, rank int) (within, beyond int64) {
	seen := map[string]int64{}
	for _, permit := range n.permits {
		if permit.pool != p || p.rank(permit.lane) != rank || !permit.hasSlot() {
			continue
		}
		seen[permit.tenant]++
		above := n.tenantActive(p, permit.tenant, rank)
		if above+seen[permit.tenant] <= *p.terms(permit.tenant).PreferredActive {
			within++
		} else {
			beyond++
		}
	}
	return within, beyond
}

// health shows a pool, without what depends on the order.
func (n *naive) health(at admission.Instant, w admission.Wall, p *naivePool) admission.PoolHealth {
	h := admission.PoolHealth{
		Pool: p.policy.Name, MaxActive: p.policy.MaxActive,
		Active:  n.active(p, func(int) bool { return true }),
		Skipped: p.skipped, Swept: p.swept, Expired: p.expired, Draining: p.draining,
	}
	for rank, l := range p.lanes {
		within, beyond := n.entitledAndBorrowed(p, rank)
		h.Lanes = append(h.Lanes, admission.LaneHealth{
			LaneState: admission.LaneState{Lane: l.name, Yielding: l.yielding}, Paused: l.paused, Draining: l.draining,
			Waiting: n.use(p, l.name).Waiting, Entitled: within, Borrowed: beyond,
			Active: n.active(p, func(r int) bool { return r == rank }),
		})
	}
	h.Buckets = p.bucketHealth(at)
	if h.MaxActive > 0 {
		h.Debt = max(0, h.Active-h.MaxActive)
	}
	for _, t := range p.tenants {
		if t.known {
			h.TenantDebt += n.tenantHealth(at, p, t.id).Debt
			h.Tenants++
		}
	}
	h.Waiting = int64(len(n.waitersOf(p, func(*naiveWaiter) bool { return true })))
	for _, e := range p.entries {
		if e.dead {
			h.Dead++
		} else {
			h.Jobs++
		}
		if !e.dead && e.claim == nil && (e.attempts > 0 || e.throttled > 0 || e.waits) && !e.sleeps() {
			l, since := &h.Lanes[p.rank(e.lane)], e.dueAt()
			if e.namedBy != 0 { // its sleep was no wait
				since = e.first
			}
			l.Retrying, l.RetryingAge = l.Retrying+1, max(l.RetryingAge, w.Sub(since))
		}
	}
	return h
}

func (p *naivePool) bucketHealth(at admission.Instant) (all []admission.BucketHealth) {
	for i, b := range p.buckets {
		if policy := p.policy.Buckets[i]; policy.Scope == admission.ScopePool {
			h := b.health(policy.Name, p.bucketTerms(i, ""), at)
			if left := b.lanePause(p.lanes, at); left > 0 && !b.byHand {
				h.Paused, h.PausedFor = true, max(h.PausedFor, millis(left))
			}
			all = append(all, h)
		}
	}
	return all
}

func (b *naiveBucket) health(name string, terms naiveTerms, at admission.Instant) admission.BucketHealth {
	status := b.adaptiveStatus(terms, at)
	terms = b.limited(terms, 0, at)
	h := admission.BucketHealth{
		Bucket: name, Level: terms.capacity - b.used(terms, at), Capacity: terms.capacity, Lent: b.lent, Concurrent: terms.concurrent,
		Paused: terms.blocked || b.paused(at), PausedFor: admission.Absent, Blocked: terms.blocked, Adaptive: status,
	}
	if left := b.pausedUntil.Sub(at); left > 0 && !b.byHand {
		h.PausedFor = millis(left)
	}
	return h
}

// tenantHealth shows a tenant of a pool.
func (n *naive) tenantHealth(at admission.Instant, p *naivePool, tenant string) admission.TenantHealth {
	h := admission.TenantHealth{
		Active: n.tenantActive(p, tenant, len(p.policy.Lanes)),
	}
	if most := p.terms(tenant).MaxActive; most > 0 {
		h.Debt = max(0, h.Active-most)
	}
	for i, policy := range p.policy.Buckets {
		if policy.Scope == admission.ScopeTenant {
			terms := p.tenant(tenant).buckets[i].limited(p.bucketTerms(i, tenant), 0, at)
			level := terms.capacity - p.tenant(tenant).buckets[i].used(terms, at)
			h.Levels = append(h.Levels, admission.BucketLevel{Bucket: policy.Name, Level: level})
		}
	}
	return h
}

// deadline is when a permit expires, a wait or a report ends, or a lone waiter fits. Queued work can bring an earlier one.
func (n *naive) deadline() admission.Instant {
	if n.deletesTenants() {
		return n.t
	}
	at := never
	if n.drained() {
		at = n.t
	}
	for _, p := range n.permits {
		at = min(at, min(p.expires, p.graceEnd()).Add(n.offset))
	}
	for _, w := range n.waiters {
		at = min(at, min(w.until, orElse(w.detached, never)).Add(n.offset))
		if p := w.pool; w.detached == 0 && !n.contested(p, w) && !p.hastened() {
			all := n.acquireLimits(p, w.d, w.op)
			byWall := slices.ContainsFunc(all, func(l naiveLimit) bool { return l.awaitsRefund }) // see due
			if wait := retryAfter(all); wait != admission.Absent && !n.withholds(p, all) && !keptIfOwed(all) && !byWall {
				at = min(at, n.t.Add(wait))
			}
		}
	}
	for _, p := range n.pools {
		for _, t := range p.tenants {
			for _, d := range t.demands {
				if d.report.at(n.t) > 0 {
					at = min(at, d.report.until)
				}
			}
		}
	}
	return at
}

// noWall is the wall time that does not come.
const noWall = admission.Wall(math.MaxInt64)

// comesDue is when the pool's first entry comes due after a time.
func (p *naivePool) comesDue(after admission.Wall) admission.Wall {
	at := noWall
	for _, e := range p.entries {
		if e.queued() && e.comes() > after {
			at = min(at, e.comes())
		}
	}
	return at
}

// due is when the wall clock brings an entry, its deadline, or the end of a window in a pool with work. It is not
// exact, but the latest time, if entries may linger, work may be parked, or the clock has stepped back.
func (n *naive) due() (at admission.Wall, exact bool) {
	at, exact = noWall, n.w == n.latest
	for _, p := range n.pools {
		at = min(at, p.comesDue(n.latest))
		if e, when := n.nextOversized(p); e != nil {
			at = min(at, when)
		}
		if first := p.byDeadline(); len(first) > 0 {
			at = min(at, first[0].deadline())
		}
		use, due := n.use(p, ""), p.dueEntries(n.w)
		for _, c := range p.calendars {
			if use.Waiting+use.Jobs > 0 {
				at = min(at, c.end)
			}
		}
		exact = exact && (!p.parks() || use.Waiting+int64(len(due)) == 0) &&
			!slices.ContainsFunc(due, func(e *naiveEntry) bool { return p.batch(e.lane).Linger > 0 })
	}
	return at, exact
}

// parks reports whether the pool has a bucket for which queued work can step aside.
func (p *naivePool) parks() bool {
	return slices.ContainsFunc(p.policy.Buckets, func(b admission.BucketPolicy) bool { return b.OneShot || b.Calendar.Window != 0 })
}

// backlog is the work of a lane, and the age of the oldest. The engine leaves out what a tenant's own limits hold, and
// large work that has stepped aside, so these are upper bounds unless exact is set.
func (n *naive) backlog(p *naivePool, lane string) (depth int64, oldest time.Duration, exact bool) {
	exact = !p.parks() && n.w == n.latest
	add := func(tenant string, want naiveWant, since admission.Wall, plain bool) {
		depth, oldest = depth+1, max(oldest, n.w.Sub(since))
		large := func(b admission.BucketPolicy) bool {
			return b.Concurrent && b.Scope == admission.ScopePool && want.takes(b) && want.tokens(b) > 1
		}
		exact = exact && plain && !slices.ContainsFunc(p.policy.Buckets, large) && len(n.ownLimits(p, tenant, lane, want, n.t)) == 0
	}
	for _, e := range p.dueEntries(n.latest) {
		if e.lane == lane && !p.groupPaused(e.tenant, e.spec.Group) {
			add(e.tenant, wantOfEntry(e.spec), e.first, p.batch(lane).Linger == 0 && !n.keyRuns(p, e))
		}
	}
	asked := admission.Wall(math.MinInt64)
	for _, w := range n.waiters {
		if w.pool == p && w.d.lane == lane && w.detached == 0 {
			add(w.op.Tenant, wantOf(w.op), w.askedAt, w.op.LockKey == "" && w.op.Keys == "" && w.askedAt >= asked)
			asked = w.askedAt
		}
	}
	for _, t := range p.tenants {
		for _, d := range t.demands {
			if d.lane == lane {
				depth += n.reported(p, d, n.t)
			}
		}
	}
	return depth, oldest, exact
}
