package reference

import (
	"math/big"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// sharesOf are the live shares of a pool, oldest first.
func (n *naive) sharesOf(p *naivePool) []*naivePermit {
	return deleteIf(n.permits, func(permit *naivePermit) bool { return permit.pool != p || permit.asked == 0 })
}

// lentOf is what a permit holds of a bucket.
func (p *naivePermit) lentOf(b *naiveBucket) int64 {
	for _, c := range p.charged {
		if p.asked > 0 && c.bucket == b {
			return c.amount
		}
	}
	return 0
}

// endLoan has the tokens of a share count as spent.
func (n *naive) endLoan(p *naivePermit) {
	for i := range p.pool.policy.Buckets {
		if amount := p.lentOf(p.bucket(i)); amount > 0 {
			p.bucket(i).endLoan(p.pool.bucketTerms(i, p.tenant), n.t, amount)
		}
	}
}

// leaseShare decides a LeaseShare when all else of the entry is decided.
func (n *naive) leaseShare(op *admission.LeaseShare, got *admission.LeaseShareResult) *admission.LeaseShareResult {
	res := &admission.LeaseShareResult{Revision: n.revision}
	p := n.pool(op.Pool)
	if p == nil {
		res.Err = noPool(op.Pool)
		return res
	}
	lane, err := p.laneOf(op.Tenant, op.Category)
	if res.Err = err; err != nil {
		return res
	}
	if !p.lets(op) {
		res.Err = &admission.Error{Reason: admission.NotShared, Meta: []string{"pool", op.Pool}}
		return res
	}
	ttl := p.shareTerms(op, res)
	d := p.tenant(op.Tenant).demand(lane)
	if res.Shed = n.shareHeld(p, op, d, got.Shed); res.Shed != nil {
		return res
	}
	res.Tokens = op.Tokens
	var full []*naiveBucket
	for i, b := range p.policy.Buckets {
		if !lends(op, b) {
			continue
		}
		draw := p.draw(i, d, "", 1, n.t)
		bucket, rate := draw.naiveBucket, draw.rate()
		room := n.shareRoom(p, op, bucket, b.Share.Max)
		res.Tokens = min(res.Tokens, draw.level()-draw.leave, room)
		if room < 1 {
			if res.Shed == nil {
				res.Shed = &admission.Shed{Reason: rate, Lane: lane, RetryAfter: admission.Absent, MaxGrantable: admission.Absent}
			}
			res.Shed.Reason = min(res.Shed.Reason, rate)
			full = append(full, bucket)
		}
	}
	if res.Shed != nil {
		res.Tokens, res.Shed.EarliestExpiry = 0, n.firstEnd(full)
		return res
	}
	if n.contested(p, nil) {
		res.Tokens = min(res.Tokens, max(got.Tokens, 1))
	}
	res.Permit = n.lendOut(p, op, lane, res.Tokens, ttl)
	return res
}

// lendOut makes the share.
func (n *naive) lendOut(p *naivePool, op *admission.LeaseShare, lane string, tokens int64, ttl time.Duration) admission.Permit {
	d := p.demandFor(op.Tenant, lane, itemOf(op.Category))
	permit := n.issue(p, d, tokens)
	permit.uncounted, permit.worker, permit.asked = true, op.Node.ID, op.Tokens
	permit.token.Nonce, permit.ttl, permit.expires = op.Nonce, ttl, n.leaseNow().Add(ttl)
	for i, b := range p.policy.Buckets {
		if !lends(op, b) {
			continue
		}
		bucket := permit.bucket(i)
		bucket.settle(p.bucketTerms(i, op.Tenant), n.t)
		bucket.lent += tokens
		permit.charged = append(permit.charged, naiveCharge{bucket, b.Name, tokens, true, b.Meter, bucket.window, b})
	}
	return n.holder(permit)
}

// firstEnd is the time until the first share of one of the buckets ends.
func (n *naive) firstEnd(of []*naiveBucket) time.Duration {
	first := time.Duration(admission.Absent)
	for _, permit := range n.permits {
		if slices.ContainsFunc(of, func(b *naiveBucket) bool { return permit.lentOf(b) > 0 }) {
			if left := millis(max(0, permit.expires.Sub(n.leaseNow()))); first == admission.Absent || left < first {
				first = left
			}
		}
	}
	return first
}

// lends reports whether a share is of a bucket.
func lends(op *admission.LeaseShare, b admission.BucketPolicy) bool {
	return naiveWant{category: op.Category, only: op.Buckets, rateOnly: true}.needs(b)
}

// lets says whether sidecars may hold tokens for a tenant.
func (p *naivePool) lets(op *admission.LeaseShare) bool {
	for i, b := range p.policy.Buckets {
		if lends(op, b) && (b.Share.Max == 0 || p.bucketTerms(i, op.Tenant).blocked) {
			return false
		}
	}
	return slices.ContainsFunc(p.policy.Buckets, func(b admission.BucketPolicy) bool { return lends(op, b) }) && !p.policy.Shadow
}

// shareTerms fills in what the buckets say of a share, and returns how long it lasts.
func (p *naivePool) shareTerms(op *admission.LeaseShare, res *admission.LeaseShareResult) (ttl time.Duration) {
	var safe *big.Rat
	losses := map[admission.OnLoss]bool{}
	for i, b := range p.policy.Buckets {
		if !lends(op, b) {
			continue
		}
		own, period := orElse(b.Share.TTL, 10*time.Second), p.bucketTerms(i, op.Tenant).period
		idle := orElse(b.Share.IdleReturn, min(2*time.Second, own))
		ttl = min(orElse(ttl, own), own)
		res.IdleReturn = min(orElse(res.IdleReturn, idle), idle)
		losses[orElse(b.Share.OnLoss, admission.OnLossClosed)] = true
		if rate := new(big.Rat).Quo(rat(b.Share.Safe), rat(int64(period))); b.Share.Safe > 0 && (safe == nil || rate.Cmp(safe) < 0) {
			safe, res.Safe, res.SafePeriod = rate, b.Share.Safe, period
		}
	}
	switch {
	case losses[admission.OnLossClosed]:
		res.OnLoss, res.Safe, res.SafePeriod = admission.OnLossClosed, 0, 0
	case losses[admission.OnLossSafe]:
		res.OnLoss = admission.OnLossSafe
	default:
		res.OnLoss = admission.OnLossOpen
	}
	return ttl
}

// shareHeld is why an Acquire of a single token would be refused now, or nothing.
func (n *naive) shareHeld(p *naivePool, op *admission.LeaseShare, d *naiveDemand, got *admission.Shed) *admission.Shed {
	lane := d.lane
	one := &admission.Acquire{Pool: op.Pool, Tenant: op.Tenant, Category: op.Category, Cost: 1, RateOnly: true}
	want := wantOf(one)
	want.only = op.Buckets
	limits := slices.Concat(n.limits(p, op.Tenant, lane, want, n.t), n.memoryLimits(p, one, lane))
	shares := n.sharesOf(p)
	if most := p.policy.Limits.Shares; p.crowdedFor(lane, ownersOf(shares, func(s *naivePermit) string { return s.tenant }), op.Tenant, most) {
		limits = append(limits, naiveLimit{reason: admission.Cardinality, Limit: admission.Limit{
			Name: "limits.shares", Scope: admission.ScopePool, Capacity: most, Used: int64(len(shares)), Asked: 1,
			Reserve: most - p.part(lane, most), RetryAfter: admission.Absent,
		}, frees: func(permit *naivePermit) bool { return permit.pool == p && permit.asked > 0 }})
	}
	if len(blocking(limits)) == 0 && (got == nil || len(got.Blocking) == 0) {
		return nil
	}
	shed := n.shed(lane, limits, n.t)
	shed.RetryAfter = millis(n.back(p, d.tenant, lane, retryAfter(limits)))
	return n.reconcile(p, nil, limits, shed, got)
}

// shareRoom is how many tokens of a bucket a sidecar may hold more: it fills up all that
// hold or want some token by token, from the lowest, until none are left or none wants.
func (n *naive) shareRoom(p *naivePool, op *admission.LeaseShare, b *naiveBucket, most int64) int64 {
	held, wanted, all := map[string]int64{}, map[string]int64{}, int64(0)
	for _, permit := range n.sharesOf(p) { // the latest comes last
		if lent := permit.lentOf(b); lent > 0 {
			held[permit.worker] += lent
			wanted[permit.worker] = permit.asked - permit.cost
			all += lent
		}
	}
	if _, there := held[op.Node.ID]; !there {
		held[op.Node.ID] = 0
	}
	wanted[op.Node.ID] = op.Tokens
	level := int64(0)
	for sum := int64(0); sum < most && level < most; level++ {
		for node := range held {
			if held[node]+wanted[node] > level {
				sum++
			}
		}
	}
	ceiling := int64(0)
	for ceiling*op.Node.Total < most*op.Node.Owned {
		ceiling++
	}
	return min(most-all, min(level, ceiling)-held[op.Node.ID])
}
