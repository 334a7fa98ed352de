package admission

import (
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
		a.result.Err = poolNotFound(op.Pool)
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
	if err != nil {
		a.result.Err = err
		return false
	}
	a.flow = t.flowOn(lane.trackOf(op.Category))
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
	return true
}

// replayedPermit returns the current state of the permit that an earlier Acquire was granted.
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

// decideAcquire grants the request if no limit blocks it. Otherwise the request is queued if it can wait,
// and shed if not. A pool in shadow mode always grants.
func (d *dispatch) decideAcquire(a *pendingAcquire) {
	if d.replayAcquire(a, d.t) { // a retry of an earlier request in this log entry
		if w := d.waiters.get(a.result.Decision.Waiter); w != nil {
			d.retryWaiter(w, a.op, &a.result)
		}
		return
	}
	reserved := d.reserved && !a.flow.exempt(a.op.MaxWait == 0, d.reserver, d.t)
	if !reserved && d.canGrant(a, d.t) {
		d.grantAcquire(a)
		return
	}
	var c limitCheck
	d.checkAcquire(&c, a, d.t, d.reserver, reserved)
	switch {
	case a.flow.tenant.pool.shadow:
		d.grantShadowed(a, c.shed())
	case a.op.MaxWait > 0 && !c.final:
		d.addWaiter(a)
		if !d.reserved && c.onlyPoolTokens {
			d.reserved = true
			d.reserver = position{Flow: a.flow, Source: d.waiters.get(a.result.Decision.Waiter).source()}
		}
	default:
		a.result.Decision.Shed = c.shed()
	}
}

// canGrant reports whether the request can be granted, assuming that it is next in the fair queue.
func (s *State) canGrant(a *pendingAcquire, now Instant) bool {
	return a.flow.tenant.mayRegister(a.flow.lane, now) && !a.requestIDsFull(now) && !a.dedupeKeysFull() && s.fits(a.flow, a.op.need(), now)
}

// grantAcquire grants the request. The caller has checked canGrant.
func (s *State) grantAcquire(a *pendingAcquire) {
	f, op := a.flow, a.op
	s.fair.dequeueAll(f)
	p := s.grant(f, grantSpec{
		Usage: op.usage(), ttl: op.TTL, nonce: op.Nonce, worker: op.WorkerID,
		lock: op.LockKey, dedupeKey: op.DedupeKey, rateOnly: op.RateOnly, settle: op.Settle,
	})
	s.recordGrant(p, op.RequestID, op.digest(), &a.result.Decision)
}

// recordGrant stores a grant under its request ID, writes it to the decision, and requeues the tenant.
func (s *State) recordGrant(p *permitRow, id string, digest uint64, to *Decision) {
	t := p.flow.tenant
	if id != "" {
		r := grantRecord{fence: p.fence}
		if p.token != (Token{}) {
			r.tokens = []Token{p.token}
		}
		s.noteRequest(t.pool, t.id, id, digest, r)
	}
	to.Permit, to.Borrowed = s.permits.view(p, s.t), p.borrowed
	s.fair.requeueTenant(t)
}

// grantShadowed grants a request that a pool in shadow mode would have shed. The permit takes no tokens and
// counts against no cap.
func (s *State) grantShadowed(a *pendingAcquire, shed *Shed) {
	f, op := a.flow, a.op
	a.result.Decision.WouldShed = shed
	if op.RateOnly || !f.tenant.mayRegister(f.lane, s.t) {
		a.result.Decision.Permit = Permit{
			Pool: op.Pool, Tenant: op.Tenant, Lane: f.lane.name, State: PermitSpent,
		}
		return
	}
	s.registerFlow(f)
	p := s.permits.newPermit(f, grantSpec{Usage: limit.Usage{Cost: op.Cost}, ttl: op.TTL, nonce: op.Nonce, worker: op.WorkerID})
	p.slotless = true
	s.insertPermit(p)
	id := op.RequestID
	if a.requestIDsFull(s.t) {
		id = ""
	}
	s.recordGrant(p, id, op.digest(), &a.result.Decision)
}

// Decide evaluates an Acquire at an instant without changing the state. A shed can be returned to the
// client without a log entry. A request that would be granted or queued is not shed; the caller must log
// it.
func (s *State) Decide(at Instant, op *Acquire) AcquireResult {
	at = max(at, s.t)
	a := &pendingAcquire{op: op}
	if !s.prepareAcquire(a, at) {
		s.predictProbe(&a.result, op, at)
		return a.result
	}
	t := a.flow.tenant
	if t.pool.shadow || t.pool.yieldStale(at, s.w.Add(at.Sub(s.t))) {
		return a.result
	}
	reserver, reserved := s.fair.reservation(t.pool, at)
	reserved = reserved && a.flow.wouldBeBehind(reserver) && !a.flow.exempt(op.MaxWait == 0, reserver, at)
	room := t.mayEnter(a.flow.lane, at)
	if room && !reserved && !a.requestIDsFull(at) && !a.dedupeKeysFull() && s.fits(a.flow, op.need(), at) {
		return a.result
	}
	var c limitCheck
	s.checkAcquire(&c, a, at, reserver, reserved)
	if c.reason == Cardinality && op.Keys != "" && t.pool.buckets.SweepDue(at) {
		return a.result // a log entry would drop full KEY buckets first
	}
	if op.MaxWait == 0 || c.final {
		a.result.Decision.Shed = c.shed()
	}
	return a.result
}

// need is what a request or due entry requires for a permit, beyond the tenant and lane of its flow.
type need struct {
	limit.Usage
	// noWait means that it is shed rather than queued.
	noWait bool
	// rateOnly means that it takes tokens but no slot.
	rateOnly bool
	// single means that it is not a due entry, and so never part of a batch.
	single    bool
	lock      string
	dedupeKey string // the dedupe key
	// seq is its arrival order among waiters, or notWaiting.
	seq uint64
}

// notWaiting is the seq of a request that is not queued, which puts it behind every waiter. A due entry has
// seq 0, so no waiter of its own flow blocks it.
const notWaiting = math.MaxUint64

func (a *Acquire) need() need {
	return need{single: true, Usage: a.usage(), noWait: a.MaxWait == 0, rateOnly: a.RateOnly, lock: a.LockKey, dedupeKey: a.DedupeKey, seq: notWaiting}
}

func (w *waiter) need() need {
	n := need{single: true, Usage: w.Usage, rateOnly: w.rateOnly, dedupeKey: w.dedupeKey, seq: w.seq}
	if w.lock != nil {
		n.lock = w.lock.name.key
	}
	return n
}

// fits reports whether the flow can be granted n now. It checks slots, reserves, buckets, caps, keys and
// pauses.
func (s *State) fits(f *flow, n need, now Instant) bool {
	t, l := f.tenant, f.lane
	if t.paused() || l.paused || l.yielding || n.single && l.batch.Only {
		return false
	}
	if !n.rateOnly && (f.capReason() != ReasonNone || !l.slotFor(f.kind()) || n.noWait && f.slotsReserved()) {
		return false
	}
	if !f.hasTokens(&n.Usage, now) || t.pool.buckets.Selective() != 0 && len(f.reservers(&n, now)) > 0 {
		return false
	}
	live, done := t.duplicate(n.dedupeKey, now)
	return !live && !done && !t.lockBusy(n.lock, n.seq) && f.shortWaiter(n.seq, now) == nil
}

// capReason returns the tenant cap that denies the flow another slot, or ReasonNone.
func (f *flow) capReason() Reason {
	if f.tenant.atCap() {
		return TenantCap
	}
	if f.tenant.laneFull(f.lane) {
		return LaneCap
	}
	return ReasonNone
}
