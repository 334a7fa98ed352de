package reference

import (
	"cmp"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// What is remembered of calls and permits that are over is remembered so long.
const naiveWindow = 10 * time.Minute

// naivePermit is a live permit. It expires on the lease clock, which stands
// still while nobody leads.
type naivePermit struct {
	token     admission.Token
	fence     int64
	pool      *naivePool
	tenant    string
	lane      string
	granted   admission.Instant
	expires   admission.Instant
	ttl       time.Duration
	cost      int64
	charged   []naiveCharge
	entry     *naiveEntry // nil with Acquire
	cancelled bool
	worker    string
	// lastInstant is the end of its max_hold, or 0. failure is the code with which it ends.
	lastInstant       admission.Instant
	revoked           bool
	failure           string
	overdue, lostSlot bool
	bill              naiveBill
	costIfLost        int64
	costsIfLost       admission.Amounts

	batch     bool         // for several entries; nobody has its token
	whole     *naivePermit // the batch that it is a part of, or nil
	call      *naivePermit // the shared call that it rides in, or nil
	lockKey   string
	dedupeKey string
	uncounted bool // holds no slot
	borrowed  bool
	node      string
	asked     int64 // of a share that the worker holds: how many tokens it wanted

	want naiveWant
	// surplus is what each rate has kept beyond the last bill.
	surplus map[string]int64
}

// naiveCharge is what a permit took from a bucket. Only an estimated cost is
// settled.
type naiveCharge struct {
	bucket    *naiveBucket
	name      string
	amount    int64
	estimated bool
	// meter, window and policy are the bucket's at the grant.
	meter  string
	window int
	policy admission.BucketPolicy
}

// over reports whether the window that the permit was charged in has ended. Lent tokens outlast it.
func (p *naivePermit) over(c naiveCharge) bool { return c.window != c.bucket.window && p.asked == 0 }

type naiveEnded struct {
	token  admission.Token
	pool   *naivePool
	tenant string
	at     admission.Instant
	result admission.LeaseResult // of a late Renew or Release
	loss   admission.LossReason
	permit *naivePermit
}

func (n *naive) leaseNow() admission.Instant { return n.t.Add(-n.offset) }

func (n *naive) live(token admission.Token) *naivePermit {
	for _, p := range n.permits {
		if p.token == token && !p.batch {
			return p
		}
	}
	return nil
}

// forgetOld forgets what is over for too long.
func (n *naive) forgetOld(p *naivePool) {
	old := func(at admission.Instant) bool { return n.t.Sub(at) >= naiveWindow }
	n.ended = deleteIf(n.ended, func(e naiveEnded) bool { return e.pool == p && old(e.at) })
	n.forgetRequests(p)
	kept := n.doneOf(p, n.t)
	n.done = deleteIf(n.done, func(d naiveDone) bool { return d.pool == p && !slices.Contains(kept, d) })
}

// remember remembers a permit that ended, and forgets the oldest of the tenant
// with the most in the older half if that is one too many.
func (n *naive) remember(p *naivePermit, result admission.LeaseResult) {
	n.dropPermits(p)
	ended := naiveEnded{p.token, p.pool, p.tenant, n.t, result, 0, p}
	if result == admission.LeaseLost {
		ended.loss, _ = p.loss()
	}
	n.ended = append(n.ended, ended)
	for {
		own := deleteIf(n.ended, func(e naiveEnded) bool { return e.pool != p.pool })
		if int64(len(own)) <= p.pool.policy.Limits.EndedPermits {
			return
		}
		own = own[:len(own)-int(p.pool.policy.Limits.EndedPermits/2)]
		i := evictable(ownersOf(own, func(e naiveEnded) string { return e.tenant }), func(int) bool { return true })
		n.ended = deleteIf(n.ended, func(e naiveEnded) bool { return e == own[i] })
	}
}

// over finds a permit that ended and is still remembered.
func (n *naive) over(token admission.Token) (naiveEnded, bool) {
	i := slices.IndexFunc(n.ended, func(e naiveEnded) bool { return e.token == token })
	if i < 0 {
		return naiveEnded{}, false
	}
	return n.ended[i], true
}

func (n *naive) renew(op *admission.Renew) *admission.RenewResult {
	res := &admission.RenewResult{}
	var calls []*naivePermit
	defer func() { n.renewCalls(calls, op) }()
	for _, token := range op.Tokens {
		renewal := admission.Renewal{Result: admission.LeaseLost}
		pool, tenant := "", ""
		if p := n.live(token); p != nil {
			pool, tenant = p.pool.policy.Name, p.tenant
			if renewal = n.renewOne(p, op); renewal.Result == admission.LeaseRenewed && p.whole == nil {
				n.lower(p, op)
				p.costIfLost, p.costsIfLost = cmp.Or(op.CostIfLost, p.costIfLost), cmp.Or(op.CostsIfLost, p.costsIfLost)
			}
			if p.call != nil && renewal.Result != admission.LeaseLost {
				calls = append(calls, p.call)
			}
		} else if e, ok := n.over(token); ok {
			pool, tenant = e.pool.policy.Name, e.tenant
			renewal.Result, renewal.Loss = e.result, e.loss
		}
		if res.Pool == "" {
			res.Pool, res.Tenant = pool, tenant
		}
		res.Renewals = append(res.Renewals, renewal)
	}
	return res
}

func (n *naive) renewOne(p *naivePermit, op *admission.Renew) admission.Renewal {
	now, last := n.leaseNow(), orElse(p.lastInstant, never)
	if op.UntilReleased {
		last = never
	}
	if why, _ := p.loss(); now >= min(p.expires, last) {
		return admission.Renewal{Result: admission.LeaseLost, Loss: why}
	}
	if p.cancelled && !op.UntilReleased || p.asked > 0 {
		return admission.Renewal{Result: admission.LeaseCancelled}
	}
	until := max(p.expires, min(now.Add(orElse(op.TTL, p.ttl)), last))
	for _, other := range n.permits {
		if other == p || p.whole != nil && (other == p.whole || other.whole == p.whole) {
			other.expires = until
		}
	}
	if op.UntilReleased {
		return p.keptRenewal(now)
	}
	return admission.Renewal{Result: admission.LeaseRenewed, ExpiresIn: min(p.expires, last).Sub(now), AtMaxHold: p.atMaxHold()}
}

func (n *naive) release(op *admission.Release) *admission.ReleaseResult {
	p := n.live(op.Token)
	if p == nil {
		if e, ok := n.over(op.Token); ok {
			settled := n.settleLate(e, op)
			return &admission.ReleaseResult{
				Result: e.result, Pool: e.pool.policy.Name, Tenant: e.tenant, Loss: e.loss,
				SettledLate: settled, BucketIgnored: settled && e.pool.unknownMeter(op.ActualCosts) != nil,
			}
		}
		return &admission.ReleaseResult{Result: admission.LeaseLost}
	}
	if gone := *op; op.FailureCode == "sidecar.worker_gone" && op.Outcome == admission.OutcomeFailed && op.ActualCost == admission.Absent &&
		op.ActualCosts == "" && (p.costIfLost != 0 || p.costsIfLost != "") {
		gone.ActualCost, gone.ActualCosts, gone.TenantOnly = cmp.Or(p.costIfLost, admission.Absent), p.costsIfLost, true
		op = &gone
	}
	var throttled []int
	ignored := false
	tenantOnly := op.TenantOnly
	narrowest, adaptive := p.withCall().throttledAdaptive(op)
	if op.Outcome == admission.OutcomeThrottled && !adaptive {
		throttled = p.throttled(op.Bucket)
		if tenantOnly {
			throttled = deleteIf(throttled, func(i int) bool { return sharedByAll(p.pool.policy.Buckets[i]) })
		}
		ignored = op.Bucket != "" && len(throttled) == 0
	}
	throttled = deleteIf(throttled, func(i int) bool {
		c, _ := p.chargeIn(i)
		return p.over(c)
	})
	if op.Outcome == admission.OutcomeThrottled && adaptive {
		throttled = narrowest
	}
	for _, i := range throttled {
		terms := p.pool.termsFor(i, p.tenant, p.want.keys)
		p.pausedBy(i).throttle(terms, n.t, op.RetryAfter, p.pool.policy.MaxPause)
	}
	for i, b := range p.pool.policy.Buckets {
		if op.Outcome == admission.OutcomeDone && p.asked == 0 && b.Scope == admission.ScopePool && len(p.throttled(b.Name)) > 0 {
			p.bucket(i).endBackoff(p.pool.downTo(p.lane))
		}
	}
	if !p.orWhole().overdue {
		n.adapt(p, op)
		if p.call != nil && len(n.running(p.call)) == 1 {
			n.adapt(p.call, op)
		}
	}
	n.countKeys(p.pool)
	n.endLoan(p)
	ignored = n.settlePermit(p, op, tenantOnly) || ignored
	ignored = n.observe(p, op.Observed, tenantOnly) || ignored
	p.bill = billOf(op)
	n.remember(p, admission.LeaseAlreadyReleased)
	if p.whole != nil {
		n.endWhole(p)
	}
	if op.Stopped == admission.StopMaxHold && !slices.Contains(n.permits, p.orWhole()) {
		p.pool.expired++
	}
	if op.Outcome == admission.OutcomeDone {
		n.finish(p)
	}
	res := &admission.ReleaseResult{Result: admission.LeaseReleased, Pool: p.pool.policy.Name, Tenant: p.tenant, BucketIgnored: ignored}
	switch {
	case p.cancelled:
		res.Result = admission.LeaseCancelled
		if p.entry != nil && finishes(op) {
			n.finishCancelled(p.pool, p.entry)
		}
	case p.entry != nil && op.Stopped != 0 && op.Stopped != admission.StopMaxHold:
		n.report(p.pool, p.entry, &admission.Release{Outcome: admission.OutcomeThrottled}) // without its delay
		p.pool.rehome(p.entry)
	case p.entry != nil && op.Stopped == admission.StopMaxHold:
		p.entry.doublings, p.entry.throttled, p.failure = 0, 0, "admit.max_hold"
		n.fail(p.pool, p.entry, admission.OutcomeExpired, n.w)
		p.pool.rehome(p.entry)
	case p.entry != nil:
		if op.Outcome != admission.OutcomeThrottled {
			p.entry.doublings, p.entry.throttled = 0, 0
		} else {
			n.throttleEntry(p, throttled, op.RetryAfter)
		}
		p.failure = op.FailureCode
		p.pool.followPolicy(p.entry)
		n.report(p.pool, p.entry, op)
		p.pool.rehome(p.entry)
	}
	n.touch(p.pool, p.pool.tenant(p.tenant))
	return res
}

// bucket is the pool's i-th bucket, that of the permit's tenant if each has one.
func (p *naivePermit) bucket(i int) *naiveBucket {
	return p.pool.bucketFor(i, p.tenant, p.want.keys)
}

// throttled lists the buckets that a THROTTLED means, among those the permit charged.
func (p *naivePermit) throttled(name string) (found []int) {
	for i, b := range p.pool.policy.Buckets {
		meant := name == "" && b.Scope == admission.ScopePool && !b.Concurrent || name == b.Name
		if meant && slices.ContainsFunc(p.charged, func(c naiveCharge) bool { return c.bucket == p.bucket(i) }) {
			found = append(found, i)
		}
	}
	return found
}

// The most permits that one entry expires.
const naiveSweep = 1000

func (n *naive) expire(perPool int) {
	now := n.leaseNow()
	due := deleteIf(n.permits, func(p *naivePermit) bool { return p.expires > now })
	pool := func(p *naivePermit) int {
		return slices.IndexFunc(n.pools, func(o *naivePool) bool { return o == p.pool })
	}
	slices.SortStableFunc(due, func(a, b *naivePermit) int { return cmp.Or(pool(a)-pool(b), cmp.Compare(a.expires, b.expires)) })
	taken, later := map[*naivePool]int{}, map[*naivePermit]bool{}
	for _, p := range due { // a batch expires whole, and counts as its parts
		later[p] = taken[p.pool] >= perPool
		if !p.batch {
			taken[p.pool]++
		}
	}
	due = deleteIf(due, func(p *naivePermit) bool { return later[cmp.Or(p.whole, p)] })
	n.lose(due[:min(len(due), naiveSweep)])
	for _, p := range n.pools {
		n.endGraces(p, perPool)
	}
}

// lose ends permits that have run out.
func (n *naive) lose(due []*naivePermit) {
	now := n.leaseNow()
	for _, p := range due {
		n.endLoan(p)
		n.settleLost(p)
		p.spendCall()
		n.dropPermits(p)
		if p.whole == nil {
			p.pool.expired++
		}
		if !p.batch {
			n.remember(p, admission.LeaseLost)
		}
		if p.entry != nil && !p.cancelled {
			p.entry.doublings, p.entry.throttled = 0, 0
			_, p.failure = p.loss()
			n.fail(p.pool, p.entry, admission.OutcomeExpired, n.w.Add(-now.Sub(p.expires)))
			p.pool.rehome(p.entry)
		}
		n.touch(p.pool, p.pool.tenant(p.tenant))
	}
}
