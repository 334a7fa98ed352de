package admission

import (
	"cmp"
	"math"

	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/limit"
)

// This file decides an Acquire: replay, grant, queue or shed. Decide is the read-only version, which lets a
// request be shed without a log entry.

// prepareAcquire resolves the request's flow and reports whether it needs dispatch. It does not if the
// result is already known: an error, a replayed grant, or an existing waiter.
func (s *State) prepareAcquire(a *pendingAcquire, now Instant) bool {
	op := a.op
	p := s.pools.byName(op.Pool)
	if p == nil {
		a.result.Err = s.moves.notServed(op.Pool)
		return false
	}
	if op.IssuedAt != 0 && s.w.Sub(op.IssuedAt) >= idempotency.Window {
		a.result.Err = staleRequest()
		return false
	}
	t := p.tenant(op.Tenant)
	lane, err := t.laneFor(op.Category)
	if err == nil && op.Costs != "" {
		err = p.checkMeters(op.Costs)
	}
	if err == nil {
		err = p.checkKeys(op.Category, op.Keys)
	}
	if err != nil {
		a.result.Err = err
		return false
	}
	a.flow = t.flowOn(lane.trackFor(new(op.usage())))
	return !s.replayAcquire(a, now)
}

// replayAcquire fills in the result and returns true if the request ID was already granted or is waiting.
// Reusing an ID for a different request is an error.
func (s *State) replayAcquire(a *pendingAcquire, now Instant) bool {
	f, id := a.flow, a.op.RequestID
	if id == "" {
		return false
	}
	if w := s.waiters.byID.Get(requestKey{f.tenant.pool.num, f.tenant.id, id}); w != nil {
		if w.digest != a.op.digest() {
			a.result.Err = requestMismatch()
		} else {
			a.result.Decision.Waiter = w.key
		}
		return true
	}
	seen, err := f.tenant.pool.request(a.op.Tenant, id, a.op.digest(), now)
	if err != nil {
		a.result.Err = err
		return true
	}
	if seen == nil {
		return false
	}
	a.result.Decision.Replayed = true
	a.result.Decision.Permit, a.result.Decision.Borrowed = s.replayedPermit(seen, f, now)
	if v := &a.result.Decision.Permit; v.State != PermitLive && s.permits.stillSpent(v.Token, a.op) {
		v.State = PermitSpent
	}
	return true
}

// replayedPermit returns the current state of the permit that was granted to an earlier Acquire with the same
// request ID.
func (s *State) replayedPermit(seen *grantRecord, f *flow, now Instant) (v Permit, borrowed bool) {
	v = Permit{
		Fence: seen.fence, State: PermitSpent,
		Pool: f.tenant.pool.name, Tenant: f.tenant.id, Lane: f.lane.name,
	}
	if len(seen.tokens) == 0 {
		return v, false
	}
	v.Token, v.State = seen.tokens[0], PermitLost
	if ref := s.permits.lookup(v.Token); ref.permit != nil {
		return s.permits.view(ref.permit, now), ref.permit.borrowed
	}
	if s.permits.released(v.Token) != nil {
		v.State = PermitReleased
	}
	return v, false
}

// decideAcquire grants the request if no limit blocks it. Otherwise the request is queued if it can wait, and shed
// if not. A pool in shadow mode grants it anyway, unless a pool move has paused the pool. It reports whether the
// state changed.
func (d *dispatch) decideAcquire(a *pendingAcquire) bool {
	if d.replayIfRetry(a) {
		return true
	}
	defer func(was int) { d.s.fair.requeued = was }(d.s.fair.requeued) // new Acquires do not count against visitLimit
	var c limitCheck
	c.begin(d.s, a.flow, a.op.need(), d.s.t)
	c.rank, c.asides, c.carriesOver = a.flow.arrivalRank(), d.s.fair.passed, d.carriesOver || d.behindDeferred(a.flow, &c.need)
	c.run()
	if c.reason == ReasonNone && a.hasRoom(d.s.t) && a.flow.tenant.mayRegister(a.flow.lane, d.s.t) {
		d.s.grantAcquire(a)
		return true
	}
	c.checkTables(a)
	return d.s.refuse(a, &c)
}

// replayIfRetry reports whether the request repeats the request ID of one that this log entry has already granted
// or queued. If so, it fills in the result or attaches the caller to the existing waiter.
func (d *dispatch) replayIfRetry(a *pendingAcquire) bool {
	if !d.s.replayAcquire(a, d.s.t) {
		return false
	}
	if w := d.s.waiters.get(a.result.Decision.Waiter); w != nil {
		d.s.retryWaiter(w, a.op, &a.result)
	}
	return true
}

// refuse handles a request that a limit blocks: it queues or sheds the request, or grants it anyway in shadow
// mode. It reports whether the state changed.
func (s *State) refuse(a *pendingAcquire, c *limitCheck) bool {
	switch {
	case c.pool.shadow && !c.pool.pausedByMove(): // a move waits for all permits to end, so grant no more
		s.grantShadowed(a, c.shed())
	case a.op.MaxWait > 0 && !c.final:
		s.addWaiter(a)
	default:
		a.result.Decision.Shed = c.shed()
		if a.result.Decision.Shed.LacksMemory() {
			s.memory.refused++
		}
		return false
	}
	return true
}

// hasRoom reports whether the pool's tables have room for the request's ID and dedupe key, and its tenant has the memory
// for a grant.
func (a *pendingAcquire) hasRoom(now Instant) bool {
	_, lacks := a.lacksMemory(false, now)
	return !lacks && !a.requestIDsFull(now) && !a.dedupeKeysFull()
}

// grantAcquire grants the request. The caller has checked every limit.
func (s *State) grantAcquire(a *pendingAcquire) {
	f, op := a.flow, a.op
	s.fair.dequeueAll(f)
	p := s.grant(f, grantSpec{requestTerms: op.terms()})
	s.recordGrant(p, op.RequestID, op.digest(), &a.result.Decision)
}

// recordGrant stores a grant under its request ID, writes it to the decision, and requeues the tenant.
func (s *State) recordGrant(p *permitRow, id string, digest uint64, to *Decision) {
	t := p.flow.tenant
	if id != "" {
		r := grantRecord{fence: p.fence, spent: p.spent}
		if p.token != (Token{}) {
			r.tokens = []Token{p.token}
		}
		s.noteRequest(t.pool, t.id, id, digest, r)
	}
	to.Permit, to.Borrowed = s.permits.view(p, s.t), p.borrowed
	s.fair.requeueServed(t)
}

// grantShadowed grants a request that a pool in shadow mode would have shed. The permit takes no tokens and
// counts against no cap.
func (s *State) grantShadowed(a *pendingAcquire, shed *Shed) {
	f, op := a.flow, a.op
	a.result.Decision.WouldShed = shed
	if _, lacks := a.lacksMemory(false, s.t); lacks || op.RateOnly || !f.tenant.mayRegister(f.lane, s.t) {
		f.tenant.pool.recordSpent(op.Tenant, new(op.usage()), false)
		a.result.Decision.Permit = Permit{
			Pool: op.Pool, Tenant: op.Tenant, Lane: f.lane.name, State: PermitSpent,
		}
		return
	}
	s.registerFlow(f)
	terms := requestTerms{Usage: limit.Usage{Cost: op.Cost, Slotless: true}, ttl: op.TTL, nonce: op.Nonce, worker: op.WorkerID}
	if f.tenant.pool.usage.Enabled() {
		terms.Category, terms.Costs, terms.Keys, terms.ifLost = op.Category, op.Costs, op.Keys, op.ifLost()
	}
	p := s.permits.newPermit(f, grantSpec{requestTerms: terms})
	s.permits.limitHold(p, op.MaxHold)
	s.insertPermit(p)
	id := op.RequestID
	if a.requestIDsFull(s.t) {
		id = ""
	}
	s.recordGrant(p, id, op.digest(), &a.result.Decision)
}

// Decide evaluates an Acquire at an instant without changing the state. A shed can be returned to the client
// without a log entry. A request that would be granted or queued is not shed; the caller must log it. Decide does
// not record op.Backlog, so the caller must also log a request whose backlog is not reported yet.
func (s *State) Decide(at Instant, op *Acquire) AcquireResult {
	at = max(at, s.t)
	a := &pendingAcquire{op: op}
	if !s.prepareAcquire(a, at) {
		s.predictProbe(&a.result, op, at)
		return a.result
	}
	t := a.flow.tenant
	if t.pool.shadow || !t.current() || t.pool.yieldStale(at, s.w.Add(at.Sub(s.t))) {
		return a.result
	}
	var c limitCheck
	c.begin(s, a.flow, op.need(), at)
	c.evaluate()
	if c.asides.stale || t.pool.leaseEnded(at) || t.pool.values.nextTimer() <= at || (c.reason == ReasonNone && t.mayEnter(a.flow.lane, at) && a.hasRoom(at)) {
		return a.result
	}
	c.checkTables(a)
	if c.reason == Cardinality && t.pool.makesRoomFor(op, at) {
		return a.result
	}
	if op.MaxWait == 0 || c.final {
		a.result.Decision.Shed = c.shed()
	}
	return a.result
}

// makesRoomFor reports whether applying a log entry at the given time would clean up a table that the request
// needs a row in, by dropping KEY buckets that have refilled or dedupe keys past their retention.
func (p *pool) makesRoomFor(op *Acquire, at Instant) bool {
	return (op.Keys != "" && p.buckets.SweepDue(at)) || (op.DedupeKey != "" && p.forgetsDone(at))
}

// need describes what a request or job requires to get a permit, apart from the tenant and lane, which come
// from its flow.
type need struct {
	limit.Usage
	// noWait means that the request is shed rather than queued if a limit blocks it.
	noWait bool
	// turnless means that the request takes no turn in the fair queue (a Take or a token lease), so it ranks
	// behind all queued work of its lane and class (see classKind).
	turnless bool
	// single means that this is a request rather than a job, and so is never part of a batch.
	single    bool
	lock      string
	dedupeKey string
	// seq is the work's order of arrival within its tenant, or notWaiting.
	seq uint64
	// keySeq is a job's order of arrival at its lock and its KEY buckets, or 0 if it has not arrived.
	keySeq uint64
}

// keyOrder returns the work's order of arrival at its lock and its KEY buckets.
func (n *need) keyOrder() uint64 {
	if n.single {
		return n.seq
	}
	return cmp.Or(n.keySeq, notWaiting)
}

// notWaiting is the seq of a request that is not queued, so that it counts as arriving after all queued work.
const notWaiting = math.MaxUint64

// source returns the flow source (jobs, waiters or rate-only waiters) in which this work is or would be queued.
func (n *need) source() source {
	switch {
	case !n.single:
		return fromJobs
	case n.Slotless:
		return fromRateWaiters
	}
	return fromWaiters
}

func (a *Acquire) need() need {
	return need{single: true, Usage: a.usage(), noWait: a.MaxWait == 0, lock: a.LockKey, dedupeKey: a.DedupeKey, seq: notWaiting}
}

func (w *waiter) need() need {
	return need{single: true, Usage: w.Usage, lock: w.lockKey, dedupeKey: w.dedupeKey, seq: w.seq}
}
