package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// explain says in the zero examination x why the ask is held back: every limit that blocks it, the first
// reason by precedence, and when a lone retry would succeed. With reserved it
// comes after the holder of the pool's tokens.
func (s *State) explain(x *examination, a *ask, now Instant, holder position, reserved bool) {
	x.begin(s, a.demand, now)
	x.need = a.op.need()
	if reserved {
		x.holder = new(holder)
	}
	x.consider(a)
}

// consider tests the ask against every limit, those of the pool's memory too.
func (x *examination) consider(a *ask) {
	x.run()
	t, l, limits, now := a.demand.tenant, a.demand.lane, &x.pool.limits, x.now
	for _, door := range t.closedTo(l, now) {
		x.add(Cardinality, door.limit, door.opensAt)
	}
	if a.op.RequestID != "" {
		ids := int64(x.pool.seen.Requests())
		limit := l.memory("limits.request_ids", ScopePool, limits.RequestIDs, ids)
		x.consult(onlyIf(a.forgets(now), Cardinality), limit, x.pool.requestsFreeAt(l))
	}
	if a.op.DedupeKey != "" {
		limit := l.memory("limits.dedupe_keys", ScopePool, limits.DedupeKeys, int64(x.pool.jobs.Len()))
		x.consult(onlyIf(a.jobsFull(), Cardinality), limit, logtime.Never)
	}
	x.readyAt = t.returnsAt(l, x.readyAt)
	if a.op.MaxWait == 0 || x.reason == ReasonNone || x.final {
		return // it would not wait
	}
	all := l.memory("limits.waiting", ScopePool, limits.Waiting, x.pool.waiting)
	x.consult(onlyIf(all.full(), QueueFull), all, logtime.Never)
	own := l.memory("limits.waiting_per_tenant", ScopeTenant, limits.WaitingPerTenant, t.waiting)
	x.consult(onlyIf(own.full(), QueueFull), own, logtime.Never)
}

// examination collects what blocks one permit.
type examination struct {
	state  *State
	pool   *pool
	demand *demand
	need   need
	now    Instant
	// holder is who reserves the pool's tokens before it, if anybody does. One that lacks
	// none is served by the next entry.
	holder *position
	// reservers are the waiters before it that reserve buckets of its category.
	reservers []head
	// ownShort is an earlier waiter of its flow that lacks the tenant's tokens, or nil.
	ownShort *waiter

	reason   Reason
	blocking []Limit
	readyAt  Instant // when time alone has freed every limit so far, or never
	// expires is when, on the lease clock, the first of the permits ends that hold
	// what blocks, or never.
	expires Instant
	most    int64 // the greatest cost that can ever pass
	// commonShort counts the POOL buckets without categories that block it.
	commonShort int
	// onlyPoolTokens means that nothing else does.
	onlyPoolTokens bool
	// final says that something blocks for which waiting can't help.
	final bool
	// hopeless says that something blocks that neither time nor a release frees.
	hopeless bool
	// whole asks for what lets it pass as well: consulted is every limit then.
	whole     bool
	consulted []Consulted
	// taking and part are set for a part of a Take: only the buckets that it names are
	// tested, for what the parts before it take as well.
	taking *taking
	part   *TakePart
}

func (s *State) newExamination(d *demand, n need, now Instant) *examination {
	x := &examination{need: n}
	x.begin(s, d, now)
	return x
}

func (x *examination) begin(s *State, d *demand, now Instant) {
	x.state, x.pool, x.demand, x.now, x.readyAt, x.expires, x.most = s, d.tenant.pool, d, now, now, logtime.Never, Absent
}

// examine tests one permit against every limit.
func (s *State) examine(d *demand, n need, now Instant) *examination {
	x := s.newExamination(d, n, now)
	if holder, ok := s.fair.reservation(x.pool, now); ok && d.goesAfter(n, holder) {
		x.holder = new(holder)
	}
	x.run()
	return x
}

func (x *examination) run() {
	x.duplicate()
	x.pauses()
	if rules := x.demand.lane.batch; rules.Only {
		x.consult(onlyIf(x.need.single, BatchOnly), Limit{Name: "batch.only", Scope: ScopeLane, Capacity: rules.Size, Asked: 1}, logtime.Never)
	}
	x.slots()
	x.lockBusy()
	if l := x.demand.lane; l.yield != nil || l.yielding {
		x.consult(onlyIf(l.yielding, LaneYield), Limit{Name: "yield", Scope: ScopeLane, Asked: 1}, logtime.Never)
	}
	if x.pool.buckets.Selective() != 0 {
		x.reservers = x.demand.reservers(&x.need, x.now)
	}
	x.ownShort = x.demand.shortWaiter(x.need.seq, x.now)
	if x.part == nil {
		x.buckets(limit.AllScopes)
	} else {
		x.buckets(limit.PoolScope | limit.TenantScope) // a Take lists its KEY buckets last
	}
	x.onlyPoolTokens = x.commonShort > 0 && x.commonShort == len(x.blocking)
	if h := x.holder; h != nil && x.reason == ReasonNone && shortageAt(*h, x.now) == 0 {
		x.add(PoolRate, Limit{Name: "waiting", Scope: ScopePool, Capacity: serveLimit, Used: serveLimit, Asked: 1}, logtime.Never)
	}
}

func (x *examination) duplicate() {
	if x.need.job == "" {
		return
	}
	live, done := x.demand.tenant.duplicate(x.need.job, x.now)
	l := Limit{Name: "dedupe_key", Scope: ScopeTenant, Capacity: 1, Asked: 1}
	if live || done {
		l.Used = 1
	}
	if live {
		l.Holders = 1
	}
	x.held(onlyIf(live || done, Duplicate), l, x.state.permitTable.jobEnds(x.demand.tenant, x.need.job))
	x.hopeless = x.hopeless || done && !live
}

func (x *examination) lockBusy() {
	t, key := x.demand.tenant, x.need.lock
	if key == "" {
		return
	}
	holders := t.lockHolders(key)
	x.held(onlyIf(t.lockBusy(key, x.need.seq), LockBusy), Limit{
		Name: "lock_key", Scope: ScopeTenant, Capacity: x.pool.lockMax, Used: holders, Asked: 1, Holders: holders,
	}, t.lockEnds(key))
}

// consult notes a limit: one that blocks for a reason, or lets it pass.
func (x *examination) consult(why Reason, l Limit, readyAt Instant) {
	switch {
	case why != ReasonNone:
		x.add(why, l, readyAt)
	case x.whole:
		l.RetryAfter = Absent
		x.consulted = append(x.consulted, Consulted{Limit: l})
	}
}

// onlyIf returns the reason if it applies.
func onlyIf(blocks bool, why Reason) Reason {
	if !blocks {
		return ReasonNone
	}
	return why
}

// add notes a limit that blocks.
func (x *examination) add(why Reason, l Limit, readyAt Instant) {
	x.reason = firstReason(x.reason, why)
	x.readyAt = max(x.readyAt, readyAt)
	x.hopeless = x.hopeless || why.lasts()
	x.final = x.final || why.final()
	l.RetryAfter = untilMillis(x.now, readyAt)
	x.blocking = append(x.blocking, l)
	if x.whole {
		x.consulted = append(x.consulted, Consulted{l, why})
	}
}

// lasts says whether only another policy can lift what is refused for that reason.
func (r Reason) lasts() bool {
	return r == NeverGrantable || r == Blocked || r == Exhausted || r == BatchOnly
}

func (x *examination) pauses() {
	if x.demand.tenant.paused() {
		x.add(Paused, Limit{Name: "paused", Scope: ScopeTenant, Asked: 1}, logtime.Never)
	}
	if x.demand.lane.paused {
		x.add(Paused, Limit{Name: "paused", Scope: ScopeLane, Asked: 1}, logtime.Never)
	}
}

func (x *examination) slots() {
	t, p, l := x.demand.tenant, x.pool, x.demand.lane
	if x.need.slotless {
		return
	}
	if most := t.share.maxActive; most > 0 {
		x.held(onlyIf(t.atCap(), TenantCap), slotLimit("max_active", ScopeTenant, most, t.active), t.firstExpiry(0))
	}
	x.laneCaps()
	if p.maxActive == 0 {
		return
	}
	x.held(onlyIf(p.active >= p.maxActive, PoolCap), slotLimit("max_active", ScopePool, p.maxActive, p.active), p.firstExpiry(0))
	for _, above := range p.lanes[:l.rank+1] {
		if above.leaveSlots > 0 {
			limit := slotLimit("leave_slots", ScopeLane, p.maxActive, p.activeFrom(above.rank))
			limit.Reserve = above.leaveSlots
			x.held(onlyIf(limit.Used >= p.maxActive-above.leaveSlots, PoolCap), limit, p.firstExpiry(above.rank))
		}
	}
	if x.need.noWait && t.slotReserve() > 0 && p.active < p.maxActive {
		limit := slotLimit("max_active", ScopePool, p.maxActive, p.active)
		limit.Reserve = t.slotReserve()
		x.held(onlyIf(t.slotsReserved(), FairShare), limit, p.firstExpiry(0))
	}
	if k := x.demand.kind(); p.keptFor(l, k) > 0 {
		limit := slotLimit("preferred_active", ScopePool, p.maxActive, p.active)
		limit.Reserve = p.keptFor(l, k)
		x.held(onlyIf(l.reclaimed(k), ReclaimWait), limit, p.firstExpiry(0))
	}
}

func (x *examination) laneCaps() {
	t := x.demand.tenant
	for rank, limit := range t.share.laneMax {
		if limit > 0 && rank <= x.demand.lane.rank {
			own := slotLimit("lane_max_active", ScopeTenant, limit, t.activeFrom(rank))
			x.held(onlyIf(t.laneCapped(rank), LaneCap), own, t.firstExpiry(rank))
		}
	}
}

// slotLimit is a limit on permits, of which one more is asked for.
func slotLimit(name string, scope Scope, capacity, used int64) Limit {
	return Limit{Name: name, Scope: scope, Capacity: capacity, Used: used, Asked: 1, Holders: used}
}

// buckets tests the buckets of some scopes.
func (x *examination) buckets(scopes limit.Scopes) {
	view := x.demand.tenant.buckets(x.now)
	if part := x.part; part != nil {
		for b := range view.Named(scopes&part.scopes(), &x.need.Usage, part.Buckets, part.Key) {
			x.takeBucket(&b)
		}
		return
	}
	for b := range view.Buckets(scopes, &x.need.Usage) {
		x.bucket(&b, b.Charge())
		if x.need.seq == notInLine && x.pool.keysFull(&b) { // waiters have a limit of their own
			x.noRoomForKey(&b)
		}
	}
}

// takeBucket tests a bucket for one part of a Take, on top of what the parts before it take.
func (x *examination) takeBucket(b *limit.Bucket) {
	asked, before := b.Charge(), x.taking.before(x.demand.tenant, x.part, b)
	if x.part.Overdraw && x.part.Tokens == 0 {
		asked = 0
	}
	x.bucket(b, asked+before)
	keys, isNew := b.NewKey()
	if isNew && x.part.WhenFull == FullDeny && before == 0 && !x.pool.roomFor(x.part, keys+x.taking.newKeys[b.Name()]) {
		x.noRoomForKey(b)
	}
}

func (x *examination) noRoomForKey(b *limit.Bucket) {
	keys, _ := b.NewKey()
	x.add(Cardinality, Limit{Name: "limits.keys", Scope: ScopePool, Capacity: x.pool.limits.Keys, Used: keys, Asked: 1}, logtime.Never)
}

// reservedBy returns why the bucket refuses a waiter that goes first, if it does. Time alone
// then frees nothing.
func (x *examination) reservedBy(b *limit.Bucket) (why Reason) {
	switch {
	case b.Scope() == ScopeTenant && x.ownShort != nil:
		if n, applies := b.ChargeFor(&x.ownShort.Usage); applies {
			why = refusal(b, n, 0, TenantRate)
		}
	case b.Scope() == ScopePool:
		if x.holder != nil {
			why = lacks(*x.holder, b)
		}
		for _, h := range x.reservers {
			if h.lacks&b.Mask() != 0 {
				why = firstReason(why, lacks(h.position, b))
			}
		}
	}
	return why
}

// bucket tests one bucket, of which the lane leaves a part, and the tenant a reserve on top.
func (x *examination) bucket(b *limit.Bucket, asked int64) {
	leave, reserve := x.demand.lane.leave(b), x.demand.reserve(b, asked)
	why, readyAt := NeverGrantable, logtime.Never
	if b.TooSmall(asked, leave) {
		if most := b.Capacity() - leave; x.most == Absent || most < x.most {
			x.most = most
		}
	} else {
		if why = refusal(b, asked, leave, rateReasonOf(b)); why == ReasonNone && reserve > 0 {
			why = refusal(b, asked, leave+reserve, FairShare)
		}
		if reserved := x.reservedBy(b); reserved != ReasonNone {
			why = firstReason(why, reserved)
		} else if why != ReasonNone {
			readyAt = b.ReadyAt(asked, leave+reserve)
		}
		if why != ReasonNone && b.AwaitsLoan(asked, leave) {
			x.expires = min(x.expires, x.state.permitTable.firstShare(x.demand.tenant, b))
		}
	}
	if why != ReasonNone && b.Mask()&^x.pool.buckets.Selective() != 0 {
		x.commonShort++
	}
	x.consult(why, Limit{
		Name: b.Name(), Scope: b.Scope(), Capacity: b.Capacity(), Used: b.Capacity() - b.Available(), Asked: asked, Reserve: leave + reserve,
	}, readyAt)
}

// shed returns the examination's outcome as an answer.
func (x *examination) shed() *Shed {
	shed := &Shed{
		Reason: x.reason, Lane: x.demand.lane.name, Blocking: x.blocking, MaxGrantable: x.most,
		RetryAfter: untilMillis(x.now, x.readyAt), PollAfter: Absent, EarliestExpiry: Absent,
	}
	if x.expires != logtime.Never {
		shed.EarliestExpiry = ceilMillis(max(x.expires.Sub(x.now.Add(-x.state.leaseOffset)), 0))
	}
	if shed.RetryAfter == Absent && !x.hopeless {
		shed.PollAfter = longestPoll
		if shed.EarliestExpiry != Absent {
			shed.PollAfter = min(shed.PollAfter, max(shed.EarliestExpiry, time.Millisecond))
		}
	}
	return shed
}

// longestPoll is the advice where nothing better is known.
const longestPoll = time.Second

// untilMillis returns the time from now to at, rounded up to at least a millisecond, or Absent
// if that is Never.
func untilMillis(now, at Instant) time.Duration {
	if at == logtime.Never {
		return Absent
	}
	return ceilMillis(max(at.Sub(now), 1))
}

func ceilMillis(d time.Duration) time.Duration {
	if r := d % time.Millisecond; r > 0 {
		return d - r + time.Millisecond
	}
	return d
}
