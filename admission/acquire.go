package admission

import (
	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/limit"
)

// prepareAcquire prepares an ask for dispatch. It returns false when the answer needs
// none: an error, a replay, or a place in line that it has already.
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

// replayAcquire answers an ask whose request id was granted before or is in line.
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

// replayedPermit returns the permit of a remembered Acquire as it is now.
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

// decideAcquire grants the ask if everything lets it pass; else it waits if it may, and
// is shed if not.
func (d *dispatch) decideAcquire(a *pendingAcquire) {
	if d.replayAcquire(a, d.t) { // by an earlier ask of this entry
		if w := d.waiters.get(a.result.Decision.Waiter); w != nil {
			d.retryWaiter(w, a.op, &a.result)
		}
		return
	}
	reserved := d.reserved && !a.flow.exempt(a.op.MaxWait == 0, d.holder, d.t)
	if !reserved && d.canGrant(a, d.t) {
		d.grantAcquire(a)
		return
	}
	var c limitCheck
	d.checkAcquire(&c, a, d.t, d.holder, reserved)
	switch {
	case a.flow.tenant.pool.shadow:
		d.grantShadowed(a, c.shed())
	case a.op.MaxWait > 0 && !c.final:
		d.addWaiter(a)
		if !d.reserved && c.onlyPoolTokens {
			d.reserved = true
			d.holder = position{Flow: a.flow, Source: d.waiters.get(a.result.Decision.Waiter).source()}
		}
	default:
		a.result.Decision.Shed = c.shed()
	}
}

// canGrant says whether the ask may be granted, nobody being before it.
func (s *State) canGrant(a *pendingAcquire, now Instant) bool {
	return a.flow.tenant.mayRegister(a.flow.lane, now) && !a.requestIDsFull(now) && !a.jobsFull() && s.fits(a.flow, a.op.need(), now)
}

// final says whether waiting can't help: it is told at once, however long the
// caller would wait.
func (r Reason) final() bool { return r != ReasonNone && r != Paused && r <= BatchOnly }

// grantAcquire grants the ask.
func (s *State) grantAcquire(a *pendingAcquire) {
	f, op := a.flow, a.op
	s.fair.dequeueAll(f)
	p := s.grant(f, grantSpec{
		Usage: op.usage(), ttl: op.TTL, nonce: op.Nonce, worker: op.WorkerID,
		lock: op.LockKey, job: op.DedupeKey, rateOnly: op.RateOnly, settle: op.Settle,
	})
	s.recordGrant(p, op.RequestID, op.digest(), &a.result.Decision)
}

// recordGrant notes a grant under its request id, and tells it.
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

// grantShadowed grants what a pool that only watches would have shed. It is charged
// nothing and counts in no cap.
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
	p.uncounted = true
	s.insertPermit(p)
	id := op.RequestID
	if a.requestIDsFull(s.t) {
		id = ""
	}
	s.recordGrant(p, id, op.digest(), &a.result.Decision)
}

// requestIDsFull says whether the ask has an id that the pool could not remember.
func (a *pendingAcquire) requestIDsFull(now Instant) bool {
	return a.op.RequestID != "" && now < a.flow.tenant.pool.requestsFreeAt(a.flow.lane)
}

// Decide returns what the Acquire would get at an instant, changing nothing. A
// refusal is an answer: nothing needs to be logged for it. What would be granted,
// or would have to wait, is not refused.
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
	holder, reserved := s.fair.reservation(t.pool, at)
	reserved = reserved && a.flow.passed(holder) && !a.flow.exempt(op.MaxWait == 0, holder, at)
	room := t.mayEnter(a.flow.lane, at)
	if room && !reserved && !a.requestIDsFull(at) && !a.jobsFull() && s.fits(a.flow, op.need(), at) {
		return a.result
	}
	var c limitCheck
	s.checkAcquire(&c, a, at, holder, reserved)
	if c.reason == Cardinality && op.Keys != "" && t.pool.buckets.SweepDue(at) {
		return a.result // an entry would make room first
	}
	if op.MaxWait == 0 || c.final {
		a.result.Decision.Shed = c.shed()
	}
	return a.result
}
