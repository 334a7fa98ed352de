package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/slots"
)

// limitCheck collects the limits that block one permit, from which a Shed is built.
type limitCheck struct {
	state *State
	pool  *pool
	flow  *flow
	need  need
	now   Instant
	// rank is the request's position in the fair order. asides are the tokens and slots that it must leave
	// for the work ahead of it.
	rank   rank
	asides setAsides
	// sums caches what the tenant's earlier work reserves in the tenant's own limits, for when several checks run
	// against the same state. It may be nil.
	sums *ownSums
	// carriesOver means that work ahead of this request must wait for the next log entry, so this request cannot be
	// granted either.
	carriesOver bool
	legacy      legacyCheck

	reason   Reason
	blocking []Limit
	readyAt  Instant // when time alone clears every limit found so far, or Never
	// expires is the earliest expiry of the permits that hold a blocking limit, or Never. It is on the lease
	// clock, which stops while there is no leader; see counters.lease.
	expires      Instant
	maxGrantable int64 // the highest cost that can ever be granted if a bucket is too small, or else Absent
	// behind is the set of POOL buckets that block the request because tokens are set aside for work ahead.
	behind limit.Mask
	// windowAt is the latest time at which a window bucket with too few tokens left will have enough, or 0 if
	// there is none. A bucket in which a refund may still help does not count.
	windowAt Instant
	// final means that the request is shed even if it is willing to wait.
	final bool
	// permanent means that the Shed suggests no polling, because a limit blocks for a permanent reason (see
	// Reason.permanent) or the dedupe key is recorded as done.
	permanent bool
	// full also records the limits that do not block, so that consulted lists every limit.
	full      bool
	consulted []Consulted
	// take and part are set when checking one part of a Take. Only the buckets that the part names are checked,
	// counting the tokens that earlier parts take from them as used.
	take *takeCheck
	part *TakePart
}

func (s *State) newLimitCheck(f *flow, n need, now Instant) *limitCheck {
	c := &limitCheck{}
	c.begin(s, f, n, now)
	return c
}

// begin initializes c, which must be the zero value.
func (c *limitCheck) begin(s *State, f *flow, n need, now Instant) {
	c.state, c.pool, c.flow, c.need, c.now = s, f.tenant.pool, f, n, now
	c.readyAt, c.expires, c.maxGrantable = now, logtime.Never, Absent
}

// findAhead sets c.rank and c.asides: the tokens and slots that the request must leave for queued work ahead
// of it. Jobs that the given polls ask for count as such work.
func (c *limitCheck) findAhead(polls []*poll) {
	c.rank.turn, c.rank.Flow = c.flow.track.turn(c.flow.kind()), c.flow
	for _, l := range c.pool.order[:c.flow.lane.place+1] {
		if l.hasHeads(polls, c.now) { // most pools have none, and the exact rank then does not matter
			c.rank = c.flow.rankOf(&c.need)
			c.asides = c.state.asidesBefore(c.pool, c.rank, polls, c.now)
			return
		}
	}
}

// evaluate runs the check outside a dispatch, so it must first find what queued work has set aside.
func (c *limitCheck) evaluate() {
	if _, current := c.pool.reservation().(setAsideRule); !current {
		*c = c.pool.reservation().check(*c)
		return
	}
	c.findAhead(nil) // same as setAsideRule.check, but without copying c
	c.run()
}

func (setAsideRule) check(c limitCheck) limitCheck {
	c.findAhead(nil)
	c.run()
	return c
}

// checkLimits checks one permit against every limit except those of checkTables.
func (s *State) checkLimits(f *flow, n need, now Instant) *limitCheck {
	c := s.newLimitCheck(f, n, now)
	c.evaluate()
	return c
}

// checkTables completes a request's check with the pool's limits on tenants, request IDs, dedupe keys
// and waiters, and with the memory budget.
func (c *limitCheck) checkTables(a *pendingAcquire) {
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
	if at, lacks := a.lacksMemory(a.op.MaxWait > 0 && c.reason != ReasonNone && !c.final, now); lacks {
		c.add(Cardinality, at, logtime.Never)
	}
	c.readyAt = t.returnsAt(l, c.readyAt)
	if a.op.MaxWait > 0 {
		c.noteWaitDeadline(now.Add(a.op.MaxWait))
	}
	if a.op.MaxWait == 0 || c.reason == ReasonNone || c.final {
		return // it would not be queued
	}
	all := l.memoryLimit("limits.waiting", ScopePool, limits.Waiting, c.pool.waiting)
	c.consult(onlyIf(l.fullFor(t.waiting, c.pool.waiting, limits.Waiting, &c.pool.mostWaiting), QueueFull), all, logtime.Never)
	own := l.memoryLimit("limits.waiting_per_tenant", ScopeTenant, limits.WaitingPerTenant, t.waiting)
	c.consult(onlyIf(own.full(), QueueFull), own, logtime.Never)
}

// noteWaitDeadline records that the request will wait until end at most. If a blocking window has room only after
// that, waiting is pointless and the refusal becomes final.
func (c *limitCheck) noteWaitDeadline(end Instant) {
	if c.windowAt <= end || c.final {
		return
	}
	c.final = true
	if c.readyAt == logtime.Never { // assume that limits without a ready time clear by then
		c.readyAt = c.windowAt
	}
}

// run checks every limit, treating capacity that is set aside for earlier work as unavailable.
func (c *limitCheck) run() {
	if c.part == nil {
		c.checkKinds(allLimits)
	} else {
		c.checkKinds(allLimits &^ allTokens)
		c.takeBuckets()
	}
	if c.carriesOver && c.reason == ReasonNone {
		c.blockBehindWaiters()
	}
}

func (c *limitCheck) checkKinds(kinds limitKinds) {
	var l limitList
	l.sums = c.sums
	if len(c.asides.slots) == 0 {
		kinds &^= usableSlots
	}
	l.start(c.flow, &c.need, kinds, c.now)
	for l.next() {
		switch b := l.bucket(); {
		case b != nil:
			c.bucket(b, b.Charge())
			if b.Scope() == ScopeKey {
				c.checkKeyRoom(b)
			}
		case l.kind == tenantSlots:
			c.tenantCap(&l)
		case l.kind == usableSlots:
			c.checkSetAsideSlots(&l)
		case c.full || l.room() <= 0:
			described, ends := c.describe(&l)
			c.consultHeld(l.reason(), described, ends)
		}
	}
}

// tenantCap checks one of the tenant's slot caps, not counting slots set aside for the tenant's earlier work as free.
func (c *limitCheck) tenantCap(l *limitList) {
	f := c.flow
	if taken := f.capTaken(l.cap, &c.need, c.sums, c.now); taken || c.full {
		own := capLimit(l.cap, ScopeTenant, &f.tenant.active)
		if room := l.room(); room > 0 {
			own.Reserve = min(c.sums.slots(f, &c.need, l.cap.Rank, c.now), room)
		}
		c.consultHeld(onlyIf(taken, l.shortReason()), own, c.sums.firstExpiry(f.tenant, l.cap.Rank, c.now))
	}
}

// checkSetAsideSlots checks whether the pool still has a slot after those set aside for the work ahead.
func (c *limitCheck) checkSetAsideSlots(l *limitList) {
	if p, kept := c.pool, c.asides.slotsFrom(0, c.rank); kept > 0 && l.room() > 0 {
		shared := capLimit(p.caps.Keeping(slots.MaxActive, kept), ScopePool, &p.active)
		c.consultHeld(onlyIf(!c.asides.slotFor(c.rank), l.shortReason()), shared, p.firstExpiry(0))
	}
}

// describe returns l's current limit (a pause, yield, batch rule, lock, dedupe key or pool slot cap) in the form
// that a Shed lists. It also returns when the first permit holding that limit expires, or Never.
func (c *limitCheck) describe(l *limitList) (Limit, Instant) {
	t, p := c.flow.tenant, c.pool
	switch l.kind {
	case dedupeGate:
		return c.describeDedupeKey(), c.state.permits.dedupeKeyFreeAt(t, c.need.dedupeKey)
	case tenantPause:
		return Limit{Name: "paused", Scope: ScopeTenant, Asked: 1}, logtime.Never
	case lanePause:
		return Limit{Name: "paused", Scope: ScopeLane, Asked: 1}, logtime.Never
	case batchGate:
		return Limit{Name: "batch.only", Scope: ScopeLane, Capacity: l.lane.batch.Size, Asked: 1}, logtime.Never
	case claimGate:
		used := t.holdings.claims.With(p.buckets.GrantBytes())
		return Limit{Name: memoryLimitName, Scope: ScopeTenant, Capacity: used, Used: used, Asked: permitRowBytes, Holders: t.holdings.claims.Rows}, logtime.Never
	case lockGate:
		holders := t.lockHolders(c.need.lock)
		return Limit{Name: "lock_key", Scope: ScopeTenant, Capacity: p.lockMax, Used: holders, Asked: 1, Holders: holders}, t.lockEnds(c.need.lock)
	case laneYield:
		return Limit{Name: "yield", Scope: ScopeLane, Asked: 1}, logtime.Never
	}
	return capLimit(l.cap, ScopePool, &p.active), p.firstExpiry(l.cap.Rank)
}

// blockBehindWaiters blocks the request because more work is ahead of it than one log entry may grant.
func (c *limitCheck) blockBehindWaiters() {
	c.add(PoolRate, Limit{Name: "waiting", Scope: ScopePool, Capacity: serveLimit, Used: serveLimit, Asked: 1}, logtime.Never)
}

// describeDedupeKey returns the request's dedupe key as a Limit. As a side effect, it makes the refusal
// permanent if the key is recorded as done.
func (c *limitCheck) describeDedupeKey() Limit {
	live, done := c.flow.tenant.duplicate(c.need.dedupeKey, c.now)
	l := Limit{Name: "dedupe_key", Scope: ScopeTenant, Capacity: 1, Asked: 1}
	if live || done {
		l.Used = 1
	}
	if live {
		l.Holders = 1
	}
	c.permanent = c.permanent || (done && !live)
	return l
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
		c.consulted = append(c.consulted, Consulted{Limit: l, Reason: why})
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

// consultHeld is consult for a limit whose capacity is held by permits. ends is when the first of those permits
// expires, on the lease clock (see counters.lease), or Never if there is none.
func (c *limitCheck) consultHeld(why Reason, l Limit, ends Instant) {
	c.consult(why, l, logtime.Never)
	if why != ReasonNone {
		c.expires = min(c.expires, ends)
	}
}

// firstExpiry returns the earliest expiry of the permits that hold a slot in the lane with this rank or a
// lower-priority one.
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

// Consulted is a limit that was checked. Reason is ReasonNone if the request passes it.
type Consulted struct {
	Limit
	Reason   Reason
	Adaptive AdaptiveLimit
	// ReadyIn is the time until a blocking bucket is unpaused and has the tokens, ignoring the work ahead. It is 0 if the
	// bucket has them now, or if time alone is not enough.
	ReadyIn time.Duration
}
