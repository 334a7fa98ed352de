package admission

import (
	"math"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// A share is tokens that a sidecar holds, to grant from without asking. It is a permit
// that holds no slot: it charged what it is, lives on the lease clock, and is released or
// expires. It is decided with the Takes, after all else of its entry, takes no turn and
// moves nobody's tag. While it lives its tokens are lent: they do not refill. So what a
// bucket granted and what sidecars hold of it is never more than its capacity, and what
// they really spent keeps the bucket's law in any span, however late they spent it.

// shareTerms are what a share's buckets say of it together.
type shareTerms struct {
	ttl, idleReturn time.Duration
	onLoss          OnLoss
	safe            int64
	safePeriod      time.Duration
}

// checkShare decides a LeaseShare, changing nothing, and returns whose it is.
func (s *State) checkShare(op *LeaseShare, at Instant) (*flow, shareTerms, *LeaseShareResult) {
	res := &LeaseShareResult{Revision: s.revision}
	p := s.pools.byName(op.Pool)
	if p == nil {
		res.Err = poolNotFound(op.Pool)
		return nil, shareTerms{}, res
	}
	t := p.tenant(op.Tenant)
	l, err := t.laneFor(op.Category)
	if err != nil {
		res.Err = err
		return nil, shareTerms{}, res
	}
	f := t.flowOn(l.trackOf(op.Category))
	var room [4]limit.Bucket
	buckets := room[:0]
	for b := range t.buckets(at).Buckets(limit.PoolScope|limit.TenantScope, &limit.Usage{Category: op.Category}) {
		buckets = append(buckets, b)
	}
	if res.Err = t.unshared(buckets); res.Err != nil {
		return f, shareTerms{}, res
	}
	terms := termsOf(buckets)
	res.IdleReturn, res.OnLoss, res.Safe, res.SafePeriod = terms.idleReturn, terms.onLoss, terms.safe, terms.safePeriod
	c := s.checkOneToken(op, f, at)
	if c.reason == ReasonNone {
		res.Tokens = s.shareSize(c, op, buckets)
	}
	if c.reason != ReasonNone {
		res.Tokens, res.Shed = 0, c.shed()
	}
	return f, terms, res
}

// unshared says why sidecars may hold no tokens for the tenant, or nothing.
func (t *tenant) unshared(buckets []limit.Bucket) *Error {
	switch {
	case t.pool.shadow:
		return notShared(t.pool.name, "the pool only watches")
	case len(buckets) == 0:
		return notShared(t.pool.name, "the pool has no bucket")
	}
	for i := range buckets {
		if b := &buckets[i]; b.Share() == nil {
			return notShared(t.pool.name, "bucket "+b.Name()+" has no share, or is blocked")
		}
	}
	return nil
}

// checkOneToken examines an Acquire that would take a single token.
func (s *State) checkOneToken(op *LeaseShare, f *flow, at Instant) *limitCheck {
	one := &Acquire{Pool: op.Pool, Tenant: op.Tenant, Category: op.Category, Cost: 1, RateOnly: true, Settle: true}
	p := f.tenant.pool
	holder, reserved := s.fair.reservation(p, at)
	var c limitCheck
	s.checkAcquire(&c, &pendingAcquire{op: one, flow: f}, at, holder, reserved && f.goesAfter(one.need(), holder))
	shares := f.lane.memoryLimit("limits.shares", ScopePool, p.limits.Shares, int64(p.shares.Len()))
	first := logtime.Never
	if next, ok := p.shares.Min(); ok {
		first = next.at
	}
	c.consultHeld(onlyIf(shares.full(), Cardinality), shares, first)
	return &c
}

// asked is the number of tokens that it asks for.
func (op *LeaseShare) asked() int64 { return min(max(op.Tokens, 1), MaxTokens) }

// shareSize returns how many more tokens of every bucket the sidecar may hold. If that is none,
// the check gets a reason and no limit: other sidecars hold them.
func (s *State) shareSize(c *limitCheck, op *LeaseShare, buckets []limit.Bucket) int64 {
	n, t := op.asked(), c.flow.tenant
	for i := range buckets {
		b := &buckets[i]
		part := s.permits.shareAllowance(op.Node, op.asked(), b, t.sharesOf(b))
		if n = min(n, b.Available()-c.flow.lane.leave(b), part); part < 1 {
			c.reason, c.readyAt = firstReason(c.reason, rateReasonOf(b)), logtime.Never
			c.expires = min(c.expires, s.permits.firstShare(t, b))
		}
	}
	return n
}

// termsOf returns the strictest of what the buckets say.
func termsOf(buckets []limit.Bucket) shareTerms {
	terms := shareTerms{ttl: math.MaxInt64, idleReturn: math.MaxInt64, onLoss: OnLossOpen}
	for i := range buckets {
		period, own := buckets[i].Numbers().Period, buckets[i].Share()
		terms.ttl, terms.idleReturn = min(terms.ttl, own.TTL), min(terms.idleReturn, own.IdleReturn)
		if own.OnLoss == OnLossClosed || terms.onLoss == OnLossOpen {
			terms.onLoss = own.OnLoss
		}
		if own.OnLoss == OnLossSafe && (terms.safe == 0 || slower(own.Safe, period, terms.safe, terms.safePeriod)) {
			terms.safe, terms.safePeriod = own.Safe, period
		}
	}
	if terms.onLoss != OnLossSafe {
		terms.safe, terms.safePeriod = 0, 0
	}
	return terms
}

// leaseShare decides a LeaseShare and charges it.
func (s *State) leaseShare(op *LeaseShare) *LeaseShareResult {
	f, terms, res := s.checkShare(op, s.t)
	if res.Err != nil || res.Shed != nil {
		return res
	}
	s.registerFlow(f)
	u := limit.Usage{Cost: res.Tokens, Category: op.Category}
	s.takeTokens(f, &u)
	p := s.permits.newPermit(f, grantSpec{Usage: u, ttl: terms.ttl, nonce: op.Nonce, worker: op.Node.ID})
	p.generation, p.uncounted, p.shareAsked = f.tenant.pool.buckets.Generation(), true, op.asked()
	s.insertPermit(p)
	res.Permit = s.permits.view(p, s.t)
	s.fair.requeueTenant(f.tenant)
	return res
}

// DecideLease returns what a LeaseShare would come to at an instant, changing nothing,
// and whether that stands: then nothing would change, and nothing needs to be logged for
// it.
func (s *State) DecideLease(at Instant, op *LeaseShare) (r *LeaseShareResult, stands bool) {
	at = max(at, s.t)
	f, _, res := s.checkShare(op, at)
	switch {
	case res.Err != nil:
		return res, true
	case res.Shed == nil, f.tenant.pool.yieldStale(at, s.w.Add(at.Sub(s.t))):
		return res, false
	case res.Shed.Reason == Cardinality && f.tenant.pool.idleBy(at):
		return res, false // an entry would find room first
	}
	return res, true
}
