package admission

import (
	"math"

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

// need is what somebody needs to be granted a permit, besides what the demand
// says already.
type need struct {
	limit.Usage
	// noWait says that it is refused rather than queued.
	noWait bool
	// rateOnly says that it takes tokens only.
	rateOnly bool
	// single says that it is no entry, and so never part of a batch.
	single bool
	lock   string
	job    string
	// seq is its place in line; what does not wait comes after all that does.
	seq uint64
}

// notWaiting is the seq of what does not wait. That of an entry is 0: no waiter of its own
// demand holds it.
const notWaiting = math.MaxUint64

func (a *Acquire) need() need {
	return need{single: true, Usage: a.usage(), noWait: a.MaxWait == 0, rateOnly: a.RateOnly, lock: a.LockKey, job: a.DedupeKey, seq: notWaiting}
}

func (w *waiter) need() need {
	n := need{single: true, Usage: w.Usage, rateOnly: w.rateOnly, job: w.jobKey, seq: w.seq}
	if w.lock != nil {
		n.lock = w.lock.name.key
	}
	return n
}

// fits reports whether the flow may be granted that now: slots, reserves, buckets, caps, keys
// and pauses, all together.
func (s *State) fits(f *flow, n need, now Instant) bool {
	t, l := f.tenant, f.lane
	if t.paused() || l.paused || l.yielding || n.single && l.batch.Only {
		return false
	}
	if !n.rateOnly && (f.capReason() != ReasonNone || !l.slotFor(f.kind()) || n.noWait && t.slotsReserved()) {
		return false
	}
	if !f.hasTokens(&n.Usage, now) || t.pool.buckets.Selective() != 0 && len(f.reservers(&n, now)) > 0 {
		return false
	}
	live, done := t.duplicate(n.job, now)
	return !live && !done && !t.lockBusy(n.lock, n.seq) && f.shortWaiter(n.seq, now) == nil
}

// capReason returns which cap of its tenant keeps the demand from one more slot.
func (f *flow) capReason() Reason {
	if f.tenant.atCap() {
		return TenantCap
	}
	if f.tenant.laneFull(f.lane) {
		return LaneCap
	}
	return ReasonNone
}
