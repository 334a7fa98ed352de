package admission

import "time"

// renew extends permits, each on its own.
func (s *State) renew(op *Renew) *RenewResult {
	res := &RenewResult{Renewals: make([]Renewal, len(op.Tokens))}
	for i, token := range op.Tokens {
		ref := s.permits.lookup(token)
		res.Renewals[i] = s.renewOne(ref, token, op.TTL)
		if res.Pool == "" {
			res.Pool, res.Tenant = s.permits.ownerOf(ref.permit, token)
		}
	}
	return res
}

// renewOne extends one permit: of a batch, with whichever part is named. A share is never
// extended: tokens that are held do not refill.
func (s *State) renewOne(ref permitRef, token Token, ttl time.Duration) Renewal {
	p := ref.permit
	switch {
	case p == nil && s.permits.released(token) != nil:
		return Renewal{Result: LeaseAlreadyReleased}
	case p == nil || p.expires <= s.lease():
		return Renewal{Result: LeaseLost}
	case ref.cancelled() || p.shareAsked > 0:
		return Renewal{Result: LeaseCancelled}
	}
	if ttl == 0 {
		ttl = p.ttl
	}
	p = s.billRenewal(p)
	if until := s.lease().Add(ttl); until > p.expires {
		s.permits.removeExpiry(p)
		p = s.permits.writePermit(p)
		p.expires = until
		s.permits.addExpiry(p)
	}
	return Renewal{Result: LeaseRenewed, ExpiresIn: p.expires.Sub(s.lease())}
}

// ownerOf returns the pool and the tenant of a permit that is live or ended recently.
func (pt *permitTable) ownerOf(p *permitRow, token Token) (pool, tenant string) {
	if p != nil {
		return p.flow.tenant.pool.name, p.flow.tenant.id
	}
	if e := pt.endedPermit(token); e != nil {
		return e.pool.name, e.tenant
	}
	return "", ""
}

// release gives a permit back: its tokens are settled, a refusing provider's
// bucket pauses, its entry goes on as the outcome says, and its slot is free.
func (s *State) release(op *Release) *ReleaseResult {
	ref := s.permits.lookup(op.Token)
	p := ref.permit
	res := &ReleaseResult{Result: LeaseLost}
	res.Pool, res.Tenant = s.permits.ownerOf(p, op.Token)
	if p == nil {
		if s.permits.released(op.Token) != nil {
			res.Result = LeaseAlreadyReleased
		}
		return res
	}
	if op.Outcome == OutcomeThrottled {
		if res.BucketIgnored, res.Err = s.throttle(ref, op); res.Err != nil {
			return res
		}
	}
	s.endLoan(p)
	if op.ActualCost != Absent || op.ActualCosts != "" {
		res.BucketIgnored = s.settleCost(p, op) || res.BucketIgnored
	}
	if op.Observed != "" {
		res.BucketIgnored = s.observe(p, op) || res.BucketIgnored
	}
	res.Result = LeaseReleased
	if ref.cancelled() {
		res.Result = LeaseCancelled
	} else if ref.entry() != "" {
		s.finishClaim(ref, op.Outcome, !op.Miss, s.w)
	}
	s.endRef(ref, res.Result == LeaseReleased && op.Outcome == OutcomeDone)
	s.permits.remember(ref, false)
	return res
}

func (op *Release) requiredLevel() (FeatureLevel, string) {
	switch {
	case op.TenantOnly:
		return Level2, "tenant_only"
	case op.ActualCosts != "":
		return Level2, "actual_costs"
	case op.Observed != "":
		return Level2, "observed"
	}
	return Level1, ""
}

func (c *counters) tenantOnly(op *Release) bool {
	return op.TenantOnly && c.featureLevel.has(tenantOnlyReleases)
}

// MaxExpiries bounds the permits that end by themselves in one log entry; the
// next goes on. Until then they still count, which only admits less.
const MaxExpiries = 1000

// expire ends permits whose time is up, oldest first. The attempt is spent; what
// comes of the entry counts from when the permit ended.
func (s *State) expire(p *pool, budget int) int {
	for budget > 0 {
		next, ok := p.expiries.Min()
		if !ok || next.at > s.lease() {
			break
		}
		budget -= s.expirePermit(s.permits.get(next.permit))
	}
	return budget
}
