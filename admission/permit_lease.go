package admission

import (
	"cmp"
	"slices"
	"time"
)

// This file renews, releases and expires permits.

// renew extends each of the permits independently, and the other jobs of their shared calls.
func (s *State) renew(op *Renew) *RenewResult {
	res := &RenewResult{Renewals: make([]Renewal, len(op.Tokens))}
	var calls []*call
	for i, token := range op.Tokens {
		ref := s.permits.lookup(token)
		res.Renewals[i] = s.renewOne(ref, token, op)
		if res.Pool == "" {
			res.Pool, res.Tenant = s.permits.ownerOf(ref.permit, token)
		}
		if p := ref.permit; p != nil && p.call != nil && res.Renewals[i].Result != LeaseLost && !slices.Contains(calls, p.call) {
			calls = append(calls, p.call)
		}
	}
	for _, c := range calls {
		s.renewCall(c, op)
	}
	return res
}

// renewOne extends one permit. Renewing any part of a batch extends the whole permit. A token lease is never
// extended, because its tokens do not refill until it ends.
func (s *State) renewOne(ref permitRef, token Token, op *Renew) Renewal {
	p := ref.permit
	switch {
	case p == nil && s.permits.released(token) != nil:
		return Renewal{Result: LeaseAlreadyReleased}
	case p == nil:
		return Renewal{Result: LeaseLost, Loss: s.permits.lossOf(token)}
	case p.expires <= s.lease():
		return Renewal{Result: LeaseLost, Loss: p.lossAtExpiry()}
	case op.UntilReleased && p.shareAsked == 0:
		return s.renewUntilReleased(ref, op)
	case p.pastMaxHold(s.lease()): // an earlier renewal with UntilReleased extended it past max_hold
		return Renewal{Result: LeaseLost, Loss: LossMaxHold}
	case ref.cancelled() || p.shareAsked > 0:
		return Renewal{Result: LeaseCancelled}
	}
	p = s.extend(p, op)
	return Renewal{Result: LeaseRenewed, ExpiresIn: p.capToMaxHold(p.expires).Sub(s.lease()), AtMaxHold: p.atMaxHold()}
}

// extend applies a renewal to a live permit, and returns its row.
func (s *State) extend(p *permitRow, op *Renew) *permitRow {
	p = s.billRenewal(p)
	p = s.permits.updateLoss(p, op)
	if op.lowers() {
		p = s.lower(p, op)
	}
	until := s.lease().Add(cmp.Or(op.TTL, p.ttl))
	if !op.UntilReleased {
		until = p.capToMaxHold(until)
	}
	if until > p.expires {
		s.permits.removeExpiry(p)
		p = s.permits.writePermit(p)
		p.expires = until
		s.permits.addExpiry(p)
	}
	return p
}

// release ends a permit: it pauses the buckets of a provider that throttled, settles the cost, applies the outcome to
// the claimed job, and frees the slot.
func (s *State) release(op *Release) *ReleaseResult {
	ref := s.permits.lookup(op.Token)
	p := ref.permit
	res := &ReleaseResult{Result: LeaseLost}
	res.Pool, res.Tenant = s.permits.ownerOf(p, op.Token)
	if p == nil {
		if e := s.permits.endedPermit(op.Token); e.releasable(s.t) {
			return s.releaseSpent(e, op)
		}
		res.Loss = s.permits.lossOf(op.Token)
		if s.permits.released(op.Token) != nil {
			res.Result = LeaseAlreadyReleased
		}
		res.SettledLate = s.settleEnded(op)
		res.BucketIgnored = res.SettledLate && s.permits.endedPermit(op.Token).pool.checkMeters(op.ActualCosts) != nil
		return res
	}
	op = s.ifWorkerGone(p, op)
	granted, category := ref.asGranted(), s.categoryOf(ref)
	called := granted.withCall()
	if op.Outcome == OutcomeThrottled {
		res.BucketIgnored, res.Err = s.throttle(called, op)
		if res.Err != nil {
			return res
		}
	}
	if op.Outcome == OutcomeDone && p.shareAsked == 0 && s.featureLevel.has(shortSharedBackoff) {
		s.endBackoff(called.permit)
	}
	keyOverloaded := p.flow.tenant.pool.buckets.HasAdaptive() && s.adapt(ref, op)
	s.recordRelease(ref, op)
	defer s.emitBudgets(s.watchBudgets(p.flow.tenant, p.Category, p.Keys))
	s.featureLevel.reservation().releasing(s, ref)
	s.endLoan(p)
	res.BucketIgnored = s.settle(granted, op) || res.BucketIgnored
	s.settleCall(p, op)
	if op.Observed != "" {
		res.BucketIgnored = s.observe(called.permit, op) || res.BucketIgnored
	}
	res.Result = LeaseReleased
	if ref.cancelled() {
		res.Result = LeaseCancelled
	}
	s.reportEnd(p, op.ending(ref.cancelled()))
	s.endAttempt(ref, op, keyOverloaded)
	s.awaitRetry(ref, op)
	s.endRef(ref, res.Result == LeaseReleased && op.Outcome == OutcomeDone)
	s.remember(ref, category, op, 0)
	return res
}

func (c *counters) tenantOnly(op *Release) bool {
	return op.TenantOnly && c.featureLevel.has(tenantOnlyReleases)
}

// MaxExpiries bounds the permits that time out in one log entry; the rest carries over. Until then they still
// count as live, which can only reduce admissions.
const MaxExpiries = 1000

// ExpiryBudget bounds one pool's expiries in a log entry, given the time since the last entry and the number of
// operations. When log entries are frequent, each expires only a few permits, so a mass expiry delays no call for
// long. One more is allowed for each operation, so that expiry keeps up with new grants.
func (l FeatureLevel) ExpiryBudget(elapsed time.Duration, ops int) int {
	const least, interval = 16, 200 * time.Microsecond
	if !l.has(pacedExpiry) {
		return MaxExpiries
	}
	return int(min(least+int64(ops)+int64(elapsed/interval), MaxExpiries))
}

// expire ends expired permits, earliest first, and returns how many, counting each part of a batch. An expired claim
// uses up an attempt, and its job's next run is timed from the expiry, not from this sweep.
func (s *State) expire(p *pool, budget int) (ended int) {
	for ended < budget {
		next, ok := p.expiries.Min()
		if !ok || next.at > s.lease() {
			break
		}
		permit := s.permits.get(next.permit)
		ended += s.expirePermit(permit, permit.lossAtExpiry())
	}
	return ended
}

// endRef ends a permit, or one part of a batch permit. A batch permit ends with its last part. done records the
// permit's dedupe key as done.
func (s *State) endRef(ref permitRef, done bool) {
	ref.permit.flow.tenant.pool.seen.Grants.End(ref.token().requestTablePermit())
	s.spendCharges(ref)
	if ref.job() != "" {
		s.due.runEnded(ref)
	}
	if ref.part != nil {
		s.permits.parts.Delete(partItem{permitKey: ref.part.token.key()})
		ref.permit.flow.tenant.chargePart(ref.part.job, -1)
		if s.permits.firstPart(ref.permit) != nil {
			s.returnHeld(ref.permit, false)
			s.permits.indexStopping(ref.permit)
			s.fair.markTenantDirty(ref.permit.flow.tenant) // the release may have changed its buckets
			return
		}
	}
	s.removePermit(ref.permit, done)
}

// expirePermit expires a permit with all its parts. It returns the number of parts, or 1 if it is not a
// batch.
func (s *State) expirePermit(p *permitRow, why LossReason) int {
	ended := Attempt{Outcome: OutcomeExpired, EndedAt: s.w.Add(-max(s.lease().Sub(p.expires), 0)), FailureCode: why.failureCode()}
	p.flow.tenant.pool.expired++
	defer s.emitBudgets(s.watchBudgets(p.flow.tenant, p.Category, p.Keys))
	s.endLoan(p)
	n := 0
	for ref := (permitRef{permit: p}); ; n++ {
		if p.batch {
			ref.part = s.permits.firstPart(p)
		}
		category := s.categoryOf(ref)
		s.reportEnd(p, why.ending())
		s.chargeLost(ref)
		s.emitExpired(ref, ended.FailureCode)
		if !ref.cancelled() && ref.job() != "" {
			s.finishClaim(ref, ended, claimEnd{})
		}
		s.endRef(ref, false)
		if s.featureLevel.has(rememberExpiredPermits) {
			s.remember(ref, category, nil, why)
		}
		if s.permits.get(p.token.key()) == nil {
			return n + 1
		}
	}
}
