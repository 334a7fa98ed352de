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

// endRef ends what was held, with its job done or not. The permit ends with its
// last part.
func (s *State) endRef(ref permitRef, done bool) {
	if ref.part != nil {
		s.permits.parts.Delete(partItem{permitKey: ref.part.token.key()})
		if s.permits.firstPart(ref.permit) != nil {
			s.fair.markTenantDirty(ref.permit.flow.tenant) // what was told may have moved its buckets
			return
		}
	}
	s.removePermit(ref.permit, done)
}

// expirePermit ends a permit by itself, with all its parts, and returns how many entries
// it held.
func (s *State) expirePermit(p *permitRow) int {
	ended := s.w.Add(-s.lease().Sub(p.expires))
	p.flow.tenant.pool.expired++
	s.endLoan(p)
	n := 0
	for ref := (permitRef{permit: p}); ; n++ {
		if p.batch {
			ref.part = s.permits.firstPart(p)
		}
		s.emitExpired(ref)
		if !ref.cancelled() && ref.entry() != "" {
			s.finishClaim(ref, OutcomeExpired, false, ended)
		}
		s.endRef(ref, false)
		if s.featureLevel.has(rememberExpiredPermits) {
			s.permits.remember(ref, true)
		}
		if s.permits.get(p.token.key()) == nil {
			return n + 1
		}
	}
}

// endedRow is a released or expired permit, remembered so that a late call learns of it.
type endedRow struct {
	token   Token
	pool    *pool
	tenant  string
	at      Instant
	seq     uint64
	expired bool
}

// endedItem keys an ended permit in State.ended.
type endedItem struct {
	permitKey
	row *endedRow
}

func endedLess(a, b endedItem) bool { return a.less(b.permitKey) }

// remember keeps a permit that just ended.
func (pt *permitTable) remember(ref permitRef, expired bool) {
	pt.seq++
	t := ref.permit.flow.tenant
	pool := t.pool
	pt.insertEnded(&endedRow{token: ref.token(), pool: pool, tenant: t.id, at: pt.t, seq: pt.seq, expired: expired})
	for int64(pool.ended.Len()) > pool.limits.EndedPermits {
		pt.forgetEnded(pool)
	}
}

func (pt *permitTable) insertEnded(e *endedRow) {
	pt.ended.Set(endedItem{e.token.key(), e})
	e.pool.ended.Push(e)
}

func (pt *permitTable) forgetEnded(p *pool) {
	pt.ended.Delete(endedItem{permitKey: p.ended.Pop().token.key()})
}

// released returns the released permit that the token names, or nil.
func (pt *permitTable) released(t Token) *endedRow {
	if e := pt.endedPermit(t); e != nil && !e.expired {
		return e
	}
	return nil
}

// endedPermit returns the released or expired permit that the token names, or nil.
func (pt *permitTable) endedPermit(t Token) *endedRow {
	found, _ := pt.ended.Get(endedItem{permitKey: t.key()})
	if found.row == nil || found.row.token != t {
		return nil
	}
	return found.row
}
