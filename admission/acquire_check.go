package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/slots"
)

// limitCheck collects the limits that block one permit, from which a Shed is built. passes is the quick test
// for whether there is any.
type limitCheck struct {
	state *State
	pool  *pool
	flow  *flow
	need  need
	now   Instant
	// rank is its place in the fair order, and asides what the work ahead keeps from it.
	rank   rank
	asides setAsides
	// carriesOver means that a waiter ahead is served in the next log entry.
	carriesOver bool
	legacy      legacyCheck

	reason   Reason
	blocking []Limit
	readyAt  Instant // when time alone clears every limit found so far, or Never
	// expires is the earliest expiry, on the lease clock, of the permits that hold a blocking limit, or
	// Never.
	expires      Instant
	maxGrantable int64 // the highest cost that can ever be granted
	// behind are the POOL buckets in which a set-aside blocks it.
	behind limit.Mask
	// windowAt is when the last window ends that has too little left for it, or 0.
	windowAt Instant
	// final means that it is shed even if it is willing to wait.
	final bool
	// permanent means that neither time nor a release clears one of the blocking limits.
	permanent bool
	// full also records the limits that do not block, so that consulted lists every limit.
	full      bool
	consulted []Consulted
	// take and part are set for a part of a Take. Only the buckets that the part names are checked, on top
	// of what the earlier parts take.
	take *takeCheck
	part *TakePart
}

func (s *State) newLimitCheck(f *flow, n need, now Instant) *limitCheck {
	c := &limitCheck{}
	c.begin(s, f, n, now)
	return c
}

// begin prepares a check, which must be zero.
func (c *limitCheck) begin(s *State, f *flow, n need, now Instant) {
	c.state, c.pool, c.flow, c.need, c.now = s, f.tenant.pool, f, n, now
	c.readyAt, c.expires, c.maxGrantable = now, logtime.Never, Absent
}

// findAhead finds what the work ahead keeps from the need. The due entries that the polls request count as
// awaited.
func (c *limitCheck) findAhead(polls []*poll) {
	if !c.pool.featureLevel.has(setAside) {
		c.legacyFindReserver()
		return
	}
	c.rank.turn, c.rank.Flow = c.flow.lane.turn(c.flow.kind()), c.flow
	for _, l := range c.pool.lanes[:c.flow.lane.rank+1] {
		if l.hasHeads(polls, c.now) { // most pools have none, and the exact rank then does not matter
			c.rank = c.flow.rankOf(&c.need)
			c.asides = c.state.asidesBefore(c.rank, polls, c.now)
			return
		}
	}
}

// passes reports whether the need can be granted now. It checks slots, reserves, buckets, caps, keys and pauses.
func (c *limitCheck) passes() bool {
	f, n, t, l := c.flow, &c.need, c.flow.tenant, c.flow.lane
	if !c.pool.featureLevel.has(setAside) {
		return c.legacy.reserver == nil && c.state.legacyFits(f, *n, c.now)
	}
	if t.paused() || l.paused || l.yielding || n.single && l.batch.Only {
		return false
	}
	if !n.rateOnly && (f.capReason() != ReasonNone || !c.asides.slotFor(c.rank) || n.noWait && f.slotsReserved()) {
		return false
	}
	if !n.rateOnly && t.entries+t.waiting > 0 && f.capAsideReason(n, nil, c.now) != ReasonNone {
		return false
	}
	for b := range t.buckets(c.now).Buckets(limit.AllScopes, &n.Usage) {
		if (b.Charge() > 0 || n.seesPause(&b)) && (!b.Gives(b.Charge(), c.leave(&b, b.Charge())) || c.pool.keysFull(&b)) {
			return false
		}
	}
	live, done := t.duplicate(n.dedupeKey, c.now)
	return !live && !done && !f.lockBusy(n, c.now)
}

// checkLimits checks one permit against every limit.
func (s *State) checkLimits(f *flow, n need, now Instant) *limitCheck {
	c := s.newLimitCheck(f, n, now)
	c.findAhead(nil)
	c.run()
	return c
}

// runAcquire checks the request against every limit, including the pool's memory limits.
func (c *limitCheck) runAcquire(a *pendingAcquire) {
	c.run()
	t, l, limits, now := a.flow.tenant, a.flow.lane, &c.pool.limits, c.now
	for _, full := range t.fullLimits(l, now) {
		c.add(Cardinality, full.limit, full.opensAt)
	}
	if a.op.RequestID != "" {
		ids := int64(c.pool.seen.Requests())
		limit := l.memoryLimit("limits.request_ids", ScopePool, limits.RequestIDs, ids)
		c.consult(onlyIf(a.requestIDsFull(now), Cardinality), limit, c.pool.requestsFreeAt(l))
	}
	if a.op.DedupeKey != "" {
		limit := l.memoryLimit("limits.dedupe_keys", ScopePool, limits.DedupeKeys, int64(c.pool.dedupeKeys.Len()))
		c.consult(onlyIf(a.dedupeKeysFull(), Cardinality), limit, logtime.Never)
	}
	c.readyAt = t.returnsAt(l, c.readyAt)
	if a.op.MaxWait > 0 {
		c.waitsUntil(now.Add(a.op.MaxWait))
	}
	if a.op.MaxWait == 0 || c.reason == ReasonNone || c.final {
		return // it would not be queued
	}
	all := l.memoryLimit("limits.waiting", ScopePool, limits.Waiting, c.pool.waiting)
	c.consult(onlyIf(all.full(), QueueFull), all, logtime.Never)
	own := l.memoryLimit("limits.waiting_per_tenant", ScopeTenant, limits.WaitingPerTenant, t.waiting)
	c.consult(onlyIf(own.full(), QueueFull), own, logtime.Never)
}

// waitsUntil makes the refusal final if a window ends only after the wait does.
func (c *limitCheck) waitsUntil(end Instant) {
	if c.windowAt <= end || c.final {
		return
	}
	if c.final = true; c.readyAt == logtime.Never { // today's slots and set-asides do not last that long
		c.readyAt = c.windowAt
	}
}

func (c *limitCheck) run() {
	c.duplicate()
	c.pauses()
	if rules := c.flow.lane.batch; rules.Only {
		c.consult(onlyIf(c.need.single, BatchOnly), Limit{Name: "batch.only", Scope: ScopeLane, Capacity: rules.Size, Asked: 1}, logtime.Never)
	}
	c.slots()
	c.lockBusy()
	if l := c.flow.lane; l.yield != nil || l.yielding {
		c.consult(onlyIf(l.yielding, LaneYield), Limit{Name: "yield", Scope: ScopeLane, Asked: 1}, logtime.Never)
	}
	if !c.pool.featureLevel.has(setAside) {
		c.legacyFindShort()
	}
	if c.part == nil {
		c.buckets(limit.AllScopes)
	} else {
		c.buckets(limit.PoolScope | limit.TenantScope) // a Take lists its KEY buckets last
	}
	if !c.pool.featureLevel.has(setAside) {
		c.legacyFinish()
	} else if c.carriesOver && c.reason == ReasonNone {
		c.behindWaiters()
	}
}

// behindWaiters records that the waiters ahead are more than one log entry serves.
func (c *limitCheck) behindWaiters() {
	c.add(PoolRate, Limit{Name: "waiting", Scope: ScopePool, Capacity: serveLimit, Used: serveLimit, Asked: 1}, logtime.Never)
}

func (c *limitCheck) duplicate() {
	if c.need.dedupeKey == "" {
		return
	}
	live, done := c.flow.tenant.duplicate(c.need.dedupeKey, c.now)
	l := Limit{Name: "dedupe_key", Scope: ScopeTenant, Capacity: 1, Asked: 1}
	if live || done {
		l.Used = 1
	}
	if live {
		l.Holders = 1
	}
	c.consultHeld(onlyIf(live || done, Duplicate), l, c.state.permits.dedupeKeyFreeAt(c.flow.tenant, c.need.dedupeKey))
	c.permanent = c.permanent || done && !live
}

func (c *limitCheck) lockBusy() {
	t, key := c.flow.tenant, c.need.lock
	if key == "" {
		return
	}
	holders := t.lockHolders(key)
	c.consultHeld(onlyIf(c.flow.lockBusy(&c.need, c.now), LockBusy), Limit{
		Name: "lock_key", Scope: ScopeTenant, Capacity: c.pool.lockMax, Used: holders, Asked: 1, Holders: holders,
	}, t.lockEnds(key))
}

// consult records a limit that was checked. why is ReasonNone if the limit does not block.
func (c *limitCheck) consult(why Reason, l Limit, readyAt Instant) {
	switch {
	case why != ReasonNone:
		c.add(why, l, readyAt)
	case c.full:
		l.RetryAfter = Absent
		c.consulted = append(c.consulted, Consulted{Limit: l})
	}
}

// add records a blocking limit.
func (c *limitCheck) add(why Reason, l Limit, readyAt Instant) {
	c.reason = firstReason(c.reason, why)
	c.readyAt = max(c.readyAt, readyAt)
	c.permanent = c.permanent || why.permanent()
	c.final = c.final || why.final()
	l.RetryAfter = untilMillis(c.now, readyAt)
	c.blocking = append(c.blocking, l)
	if c.full {
		c.consulted = append(c.consulted, Consulted{l, why})
	}
}

func (c *limitCheck) pauses() {
	if c.flow.tenant.paused() {
		c.add(Paused, Limit{Name: "paused", Scope: ScopeTenant, Asked: 1}, logtime.Never)
	}
	if c.flow.lane.paused {
		c.add(Paused, Limit{Name: "paused", Scope: ScopeLane, Asked: 1}, logtime.Never)
	}
}

func (c *limitCheck) slots() {
	t, p, l := c.flow.tenant, c.pool, c.flow.lane
	if c.need.rateOnly {
		return
	}
	for _, own := range c.flow.tenantCaps() {
		limit, room := capLimit(own, ScopeTenant, &t.active), own.Room(&t.active)
		limit.Reserve = min(c.flow.capAside(&c.need, own.Rank, c.now), max(room, 0))
		c.consultHeld(onlyIf(room <= limit.Reserve, tenantCapReason(own)), limit, t.firstExpiry(own.Rank))
	}
	for _, shared := range p.caps.For(l.rank) {
		c.consultHeld(onlyIf(shared.Room(&p.active) <= 0, PoolCap), capLimit(shared, ScopePool, &p.active), p.firstExpiry(shared.Rank))
	}
	if p.caps.Max() > 0 {
		c.slotReserves()
	}
}

// slotReserves checks the pool's free slots that are kept for others: by protect, by set-asides and for reported demand.
func (c *limitCheck) slotReserves() {
	p, l, k := c.pool, c.flow.lane, c.flow.kind()
	consult := func(name string, kept int64, why Reason) {
		limit := capLimit(slots.Cap{Capacity: p.caps.Max(), Reserve: kept}, ScopePool, &p.active)
		limit.Name = name
		c.consultHeld(why, limit, p.firstExpiry(0))
	}
	if c.need.noWait && c.flow.slotReserve() > 0 && p.freeSlots() > 0 {
		consult("max_active", c.flow.slotReserve(), onlyIf(c.flow.slotsReserved(), FairShare))
	}
	if kept := c.asides.slotsFrom(0, c.rank); kept > 0 && l.slotFor(k) {
		consult("max_active", kept, onlyIf(!c.asides.slotFor(c.rank), PoolCap))
	}
	if kept := p.keptFor(l, k); kept > 0 {
		consult("preferred_active", kept, onlyIf(l.reclaimed(k), ReclaimWait))
	}
}

// capLimit describes a cap of a pool or a tenant, for a request of one more slot.
func capLimit(c slots.Cap, scope Scope, active *slots.Counts) Limit {
	if c.Kind == slots.LeaveSlots {
		scope = ScopeLane
	}
	used := active.From(c.Rank)
	return Limit{Name: string(c.Kind), Scope: scope, Capacity: c.Capacity, Reserve: c.Reserve, Used: used, Asked: 1, Holders: used}
}

// shed returns the result of the check as a Shed.
func (c *limitCheck) shed() *Shed {
	shed := &Shed{
		Reason: c.reason, Lane: c.flow.lane.name, Blocking: c.blocking, MaxGrantable: c.maxGrantable,
		RetryAfter: untilMillis(c.now, c.readyAt), PollAfter: Absent, EarliestExpiry: Absent,
	}
	if c.expires != logtime.Never {
		shed.EarliestExpiry = ceilMillis(max(c.expires.Sub(c.now.Add(-c.state.leaseOffset)), 0))
	}
	if shed.RetryAfter == Absent && !c.permanent {
		shed.PollAfter = longestPoll
		if shed.EarliestExpiry != Absent {
			shed.PollAfter = min(shed.PollAfter, max(shed.EarliestExpiry, time.Millisecond))
		}
	}
	return shed
}

// longestPoll is the default and the maximum of Shed.PollAfter.
const longestPoll = time.Second

// consultHeld is consult for a limit that permits hold. Capacity is freed at the latest when the first of
// them expires: at ends on the lease clock, which is Never if there is none.
func (c *limitCheck) consultHeld(why Reason, l Limit, ends Instant) {
	c.consult(why, l, logtime.Never)
	if why != ReasonNone {
		c.expires = min(c.expires, ends)
	}
}

// firstExpiry returns the earliest expiry of the permits that hold a slot in the lanes from rank down.
func (p *pool) firstExpiry(rank int) Instant {
	at := logtime.Never
	for _, l := range p.lanes[rank:] {
		if first, ok := l.slots.Min(); ok {
			at = min(at, first.at)
		}
	}
	return at
}

// firstExpiry is pool.firstExpiry for one tenant's permits.
func (t *tenant) firstExpiry(rank int) Instant {
	at := logtime.Never
	for _, f := range t.flows {
		if f.lane.rank >= rank && len(f.slots) > 0 {
			at = min(at, f.slots[0].ends)
		}
	}
	return at
}

// lockEnds returns the earliest expiry of the permits that hold the tenant's lock key, or Never.
func (t *tenant) lockEnds(key string) Instant {
	if l := t.pool.locks.Get(lockName{t, key}); l != nil {
		if first, ok := l.permits.Min(); ok {
			return first.at
		}
	}
	return logtime.Never
}

// dedupeKeyFreeAt returns the expiry of the permit that holds the tenant's dedupe key, or Never.
func (pt *permitTable) dedupeKeyFreeAt(t *tenant, key string) Instant {
	if k := t.pool.dedupeKeys.Get(dedupeName{t.id, key}); k != nil && k.live {
		return pt.get(k.permit).expires
	}
	return logtime.Never
}
