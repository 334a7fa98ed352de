package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file creates permits, and keeps the counts of what is in use as permits are added and removed.

// requestTerms are the parts of a request that determine its permit. A waiter keeps them until it is granted.
type requestTerms struct {
	limit.Usage
	ttl, maxHold       time.Duration
	nonce              uint64
	worker             string
	lockKey, dedupeKey string
	// settle keeps a Slotless permit live, so that its release can settle the actual cost.
	settle bool
	// releaseOptional stores the permit as a spent grant instead of a live permit; see permit_spent.go.
	releaseOptional bool
	ifLost          lossCosts
}

func (a *Acquire) terms() requestTerms {
	return requestTerms{a.usage(), a.TTL, a.MaxHold, a.Nonce, a.WorkerID, a.LockKey, a.DedupeKey, a.Settle, a.releaseOptional(), a.ifLost()}
}

// spent reports whether the grant leaves no live permit.
func (r *requestTerms) spent() bool { return (r.Slotless && !r.settle) || r.releaseOptional }

// grantSpec describes the permit to grant. The fields besides requestTerms are set only for the claim of a job.
type grantSpec struct {
	requestTerms
	job        string
	occurrence uint64
	node       string
	batch      bool
	call       *call
	poll       *NextDue
}

// grant takes the tokens, moves the flow back in the fair order, and creates the permit. The caller must have
// checked every limit and removed the flow from the fair queue.
func (s *State) grant(f *flow, spec grantSpec) *permitRow {
	s.registerFlow(f)
	kind := f.kind()
	amount := f.amountOf(&spec.Usage, kind)
	spent := spec.spent()
	if spent {
		f.tenant.pool.recordSpent(f.tenant.id, &spec.Usage, spec.releaseOptional)
		defer s.emitBudgets(s.watchBudgets(f.tenant, spec.Category, spec.Keys))
	}
	s.takeTokens(f, &spec.Usage)
	defer f.noteGranted(kind, spec.poll, s.t)
	s.fair.charge(f, kind, amount, spec.call.passesOtherKinds())
	p := s.permits.newPermit(f, spec)
	s.permits.limitHold(p, spec.maxHold)
	switch unit := f.lane.pool.fairness.Unit; {
	case unit == UnitCost:
		p.billedUnit = unit
	case unit == UnitTime && !spec.Slotless:
		p.billedUnit, p.billed = unit, amount
	}
	p.generation, p.borrowed = f.tenant.pool.buckets.Generation(), kind == borrowing
	if spent {
		p.spent = true
		if spec.releaseOptional {
			s.rememberSpent(p)
		} else {
			p.token = Token{}
		}
		s.noteIdle(f.tenant)
		return p
	}
	if !p.Slotless && f.lane.pool.boundsKeeping() {
		f.lane.pool.busyPeriods.noteGrant(p)
	}
	s.insertPermit(p)
	if !p.Slotless {
		s.featureLevel.reservation().slotGranted(&s.fair, f)
	}
	if s.featureLevel.has(boundedRefunds) {
		s.writeBuckets(f.tenant).OpenRefund(&p.Usage, p.fence)
	}
	s.reserveCharges(p)
	return p
}

// newPermit builds a permit without charging or storing it.
func (pt *permitTable) newPermit(f *flow, spec grantSpec) *permitRow {
	pt.grants++
	pt.positions++
	if !pt.featureLevel.has(permitsKeepCategory) {
		spec.Category = f.lane.pool.namedCategory(spec.Category)
	}
	ttl := cmp.Or(spec.ttl, f.tenant.pool.permitTTL)
	return &permitRow{
		version: pt.version,
		token:   Token{Epoch: pt.epoch, Index: pt.index, Position: pt.positions, Nonce: spec.nonce},
		fence:   int64(pt.epoch)<<fenceBits | pt.grants,
		flow:    f,
		batch:   spec.batch,
		call:    spec.call,
		ifLost:  spec.ifLost,
		granted: pt.t,
		expires: pt.lease().Add(ttl),
		ttl:     ttl, Usage: spec.Usage, job: spec.job, occurrence: spec.occurrence, worker: spec.worker, node: spec.node, lock: spec.lockKey, dedupeKey: spec.dedupeKey,
	}
}

// fenceBits is the number of low bits of a fence (a permit's fencing token) that count grants. The bits above them
// hold the epoch; see Token.
const fenceBits = 48

// takeTokens charges every bucket that applies to the usage, and counts the grant towards the lanes' min_share.
func (s *State) takeTokens(f *flow, u *limit.Usage) {
	f.tenant.markCharged()
	f.tenant.touch(u.Keys)
	f.shareValue(u, valueGranted, s.t)
	for b := range s.writeBuckets(f.tenant).Buckets(limit.AllScopes, u) {
		b.Take(b.Charge())
		s.noteUse(f, &b, b.Charge(), true)
		f.track.shareTokens(&b)
	}
	if u.TakesPoolSlot() {
		f.track.shareSlot(s.t)
	}
}

// insertPermit adds a live permit to the state.
func (s *State) insertPermit(p *permitRow) {
	s.permits.live.Load(permitItem{p.token.key(), p})
	p.board()
	s.permits.addExpiry(p)
	s.lend(p)
	p.count(1)
	s.permits.countOnNode(p, 1)
	t := p.flow.tenant
	s.waiters.takeLock(p)
	s.holdDedupeKey(p)
	s.setIdle(t, 0, false)
}

// removePermit removes a permit from the state. done records its dedupe key as done.
func (s *State) removePermit(p *permitRow, done bool) {
	s.permits.live.Delete(permitItem{permitKey: p.token.key()})
	s.permits.removeExpiry(p)
	s.writeBuckets(p.flow.tenant).CloseRefund(&p.Usage, p.generation, p.fence)
	s.uncount(p)
	t := p.flow.tenant
	s.waiters.freeLock(p)
	s.returnHeld(p, true)
	s.alight(p)
	s.freeDedupeKey(t, p.dedupeKey, done)
	if p.table() == claimTable {
		s.afterClaimEnd(t)
	}
	s.markFreed(p)
	s.noteIdle(t)
}

// uncount takes a permit out of the counts of what is in use, and charges its slot time to the fair queue.
func (s *State) uncount(p *permitRow) {
	s.fair.billEnd(p)
	s.noteSlotEnd(p)
	p.count(-1)
	s.permits.countOnNode(p, -1)
}

// markFreed marks the work that an ended permit may have been blocking, so that the scheduler checks it again.
func (s *State) markFreed(p *permitRow) {
	t := p.flow.tenant
	s.fair.markTenantDirty(t)
	if (p.job != "" || p.batch) && t.pool.pausedByMove() {
		s.fair.requeuePool(t.pool)
	}
}

func (p *permitRow) count(n int64) {
	f := p.flow
	f.lane.permits += n
	f.tenant.permits += n
	p.charge(n)
	if (p.job != "" || p.batch) && !p.Slotless {
		f.track.running += n
	}
	if p.seated() {
		p.countSeated(n)
	}
	if !p.TakesTenantSlot() {
		return
	}
	if p.job != "" || p.batch {
		f.lane.claims += n
		f.track.slotClaims += n
	}
	debt := f.tenant.debt()
	f.tenant.countAsHolder(-1)
	f.active += n
	f.countSlots(n)
	f.tenant.pool.debt += f.tenant.debt() - debt
	f.tenant.countAsHolder(1)
}
