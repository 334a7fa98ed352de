package admission

import (
	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/limit"
)

// hear prepares an ask for dispatch. It returns false when the answer needs
// none: an error, a replay, or a place in line that it has already.
func (s *State) hear(a *ask, now Instant) bool {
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
	a.demand = t.demandOn(lane.trackOf(op.Category))
	return !s.recall(a, now)
}

// recall answers an ask whose request id was granted before or is in line.
func (s *State) recall(a *ask, now Instant) bool {
	d, id := a.demand, a.op.RequestID
	if id == "" {
		return false
	}
	if w := s.waitList.waitersByID.Get(requestKey{d.tenant.pool.num, d.tenant.id, id}); w != nil {
		if w.digest != a.op.digest() {
			a.result.Err = requestMismatch()
		} else {
			a.result.Decision.Waiter = w.key
		}
		return true
	}
	seen, err := d.tenant.pool.request(a.op.Tenant, id, a.op.digest(), now)
	if err != nil {
		a.result.Err = err
		return true
	}
	if seen == nil {
		return false
	}
	a.result.Decision.Replayed = true
	a.result.Decision.Permit, a.result.Decision.Borrowed = s.presentState(seen, d, now)
	return true
}

// presentState returns the permit of a remembered Acquire as it is now.
func (s *State) presentState(seen *grantRecord, d *demand, now Instant) (v Permit, borrowed bool) {
	v = Permit{
		Fence: seen.fence, State: PermitSpent,
		Pool: d.tenant.pool.name, Tenant: d.tenant.id, Lane: d.lane.name,
	}
	if len(seen.tokens) == 0 {
		return v, false
	}
	v.Token, v.State = seen.tokens[0], PermitLost
	if h := s.permitTable.holder(v.Token); h.permit != nil {
		return s.permitTable.view(h.permit, now), h.permit.borrowed
	}
	if s.permitTable.released(v.Token) != nil {
		v.State = PermitReleased
	}
	return v, false
}

// answer grants the ask if everything lets it pass; else it waits if it may, and
// is shed if not.
func (d *dispatch) answer(a *ask) {
	if d.recall(a, d.t) { // by an earlier ask of this entry
		if w := d.waitList.waiter(a.result.Decision.Waiter); w != nil {
			d.comeBack(w, a.op, &a.result)
		}
		return
	}
	reserved := d.reserved && !a.demand.exempt(a.op.MaxWait == 0, d.holder, d.t)
	if !reserved && d.mayPass(a, d.t) {
		d.admit(a)
		return
	}
	var x examination
	d.explain(&x, a, d.t, d.holder, reserved)
	switch {
	case a.demand.tenant.pool.shadow:
		d.letThrough(a, x.shed())
	case a.op.MaxWait > 0 && !x.final:
		d.await(a)
		if !d.reserved && x.onlyPoolTokens {
			d.reserved = true
			d.holder = position{Flow: a.demand, Source: d.waitList.waiter(a.result.Decision.Waiter).source()}
		}
	default:
		a.result.Decision.Shed = x.shed()
	}
}

// mayPass says whether the ask may be granted, nobody being before it.
func (s *State) mayPass(a *ask, now Instant) bool {
	return a.demand.tenant.mayRegister(a.demand.lane, now) && !a.forgets(now) && !a.jobsFull() && s.fits(a.demand, a.op.need(), now)
}

// final says whether waiting can't help: it is told at once, however long the
// caller would wait.
func (r Reason) final() bool { return r != ReasonNone && r != Paused && r <= BatchOnly }

// admit grants the ask.
func (s *State) admit(a *ask) {
	d, op := a.demand, a.op
	s.fair.leaveOrders(d)
	p := s.grant(d, order{
		Usage: op.usage(), ttl: op.TTL, nonce: op.Nonce, worker: op.WorkerID,
		lock: op.LockKey, job: op.DedupeKey, slotless: op.RateOnly, settle: op.Settle,
	})
	s.granted(p, op.RequestID, op.digest(), &a.result.Decision)
}

// granted notes a grant under its request id, and tells it.
func (s *State) granted(p *permitRow, id string, digest uint64, to *Decision) {
	t := p.demand.tenant
	if id != "" {
		r := grantRecord{fence: p.fence}
		if p.token != (Token{}) {
			r.tokens = []Token{p.token}
		}
		s.noteRequest(t.pool, t.id, id, digest, r)
	}
	to.Permit, to.Borrowed = s.permitTable.view(p, s.t), p.borrowed
	s.fair.reseatTenant(t)
}

// letThrough grants what a pool that only watches would have shed. It is charged
// nothing and counts in no cap.
func (s *State) letThrough(a *ask, shed *Shed) {
	d, op := a.demand, a.op
	a.result.Decision.WouldShed = shed
	if op.RateOnly || !d.tenant.mayRegister(d.lane, s.t) {
		a.result.Decision.Permit = Permit{
			Pool: op.Pool, Tenant: op.Tenant, Lane: d.lane.name, State: PermitSpent,
		}
		return
	}
	s.registerDemand(d)
	p := s.permitTable.newPermit(d, order{Usage: limit.Usage{Cost: op.Cost}, ttl: op.TTL, nonce: op.Nonce, worker: op.WorkerID})
	p.uncounted = true
	s.hold(p)
	id := op.RequestID
	if a.forgets(s.t) {
		id = ""
	}
	s.granted(p, id, op.digest(), &a.result.Decision)
}

// forgets says whether the ask has an id that the pool could not remember.
func (a *ask) forgets(now Instant) bool {
	return a.op.RequestID != "" && now < a.demand.tenant.pool.requestsFreeAt(a.demand.lane)
}

// Decide returns what the Acquire would get at an instant, changing nothing. A
// refusal is an answer: nothing needs to be logged for it. What would be granted,
// or would have to wait, is not refused.
func (s *State) Decide(at Instant, op *Acquire) AcquireResult {
	at = max(at, s.t)
	a := &ask{op: op}
	if !s.hear(a, at) {
		s.foresee(&a.result, op, at)
		return a.result
	}
	t := a.demand.tenant
	if t.pool.shadow || t.pool.yieldStale(at, s.w.Add(at.Sub(s.t))) {
		return a.result
	}
	holder, reserved := s.fair.reservation(t.pool, at)
	reserved = reserved && a.demand.passed(holder) && !a.demand.exempt(op.MaxWait == 0, holder, at)
	room := t.mayEnter(a.demand.lane, at)
	if room && !reserved && !a.forgets(at) && !a.jobsFull() && s.fits(a.demand, op.need(), at) {
		return a.result
	}
	var x examination
	s.explain(&x, a, at, holder, reserved)
	if x.reason == Cardinality && op.Keys != "" && t.pool.buckets.SweepDue(at) {
		return a.result // an entry would make room first
	}
	if op.MaxWait == 0 || x.final {
		a.result.Decision.Shed = x.shed()
	}
	return a.result
}
