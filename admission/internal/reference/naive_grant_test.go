package reference

import (
	"time"

	"github.com/admitd/admit/admission"
)

// serve grants the first waiter of a source.
func (n *naive) serve(p *naivePool, turn naiveTurn) {
	w := n.queue(turn.d, turn.source)[0]
	if n.headOf(p, turn.d, dueSource) != nil && !turn.d.passedOver {
		n.arrive(turn.d)
		turn.d.passedOver = true
	}
	turn.d.tokensDue[turn.source] = 0
	res := &admission.AcquireResult{}
	n.end(w, res)
	res.Decision = n.permit(p, turn, w.op)
}

// permit grants an Acquire.
func (n *naive) permit(p *naivePool, turn naiveTurn, op *admission.Acquire) admission.Decision {
	permit := n.grant(p, turn, wantOf(op))
	permit.uncounted = op.RateOnly
	d := n.hand(p, op, permit, admission.Decision{Borrowed: turn.class == borrowing})
	if op.DedupeKey != "" && d.Permit.State == admission.PermitLive { // whoever waits to do the same is told
		for _, w := range n.waitersOf(p, func(w *naiveWaiter) bool {
			return w.op.Tenant == op.Tenant && w.op.DedupeKey == op.DedupeKey
		}) {
			n.endShed(w)
		}
	}
	if !op.RateOnly { // its keys may have changed which waiter is first
		n.noteTokensDue(p, turn.d)
	}
	return d
}

// hand gives a permit to who asked for it, and remembers for which request.
func (n *naive) hand(p *naivePool, op *admission.Acquire, permit *naivePermit, d admission.Decision) admission.Decision {
	permit.token.Nonce, permit.ttl = op.Nonce, orElse(op.TTL, p.policy.PermitTTL)
	permit.expires = n.leaseNow().Add(permit.ttl)
	n.limitHold(permit, op.MaxHold)
	permit.lockKey, permit.dedupeKey = op.LockKey, op.DedupeKey
	d.Permit = n.holder(permit)
	if op.RateOnly && !op.Settle {
		n.permits = deleteIf(n.permits, func(other *naivePermit) bool { return other == permit })
		n.touch(p, p.tenant(op.Tenant))
		d.Permit.State, d.Permit.ExpiresIn, d.Permit.Token = admission.PermitSpent, 0, admission.Token{}
		d.Permit.AtMaxHold = false
	}
	if op.RequestID != "" {
		n.keep(naiveRequest{
			pool: p, tenant: op.Tenant, id: op.RequestID, body: bodyOf(op), at: n.t, permit: d.Permit,
		})
	}
	return d
}

// rotate puts the route that was served behind the others.
func (d *naiveDemand) rotate(route string) {
	d.ring = append(deleteIf(d.ring, func(name string) bool { return name == route }), route)
}

// grant makes a permit, takes the tokens and moves the tag on.
func (n *naive) grant(p *naivePool, turn naiveTurn, want naiveWant) *naivePermit {
	service := p.service(turn, want)
	permit := n.issue(p, turn, want.cost)
	permit.borrowed, permit.want = turn.class == borrowing, want
	if unit := p.policy.Fairness.Unit; unit != admission.UnitTime || !want.rateOnly {
		permit.unit, permit.service = unit, service
	}
	for i, policy := range p.policy.Buckets {
		if !want.needs(policy) {
			continue
		}
		b, amount := permit.bucket(i), want.tokens(policy)
		b.take(p.bucketTerms(i, permit.tenant), n.t, amount)
		if terms := p.bucketTerms(i, permit.tenant); !policy.PerPermit || time.Duration(terms.refill)*100*time.Microsecond <= terms.period {
			b.lows[permit.fence] = b.missing
		}
		permit.charged = append(permit.charged, naiveCharge{b, policy.Name, amount, !policy.PerPermit, policy.Meter, b.window})
		n.markUseIn(p, i, turn.d, turn.class, amount, true)
	}
	n.countKeys(p)
	n.charge(p, turn, service)
	return permit
}

// issue makes a permit.
func (n *naive) issue(p *naivePool, turn naiveTurn, cost int64) *naivePermit {
	n.grants++
	n.granted++
	permit := &naivePermit{
		token: admission.Token{Index: n.index, Position: n.granted}, fence: n.grants,
		pool: p, tenant: turn.d.tenant.id, lane: turn.d.lane, track: turn.d.track, cost: cost, granted: n.t,
	}
	turn.d.used = true
	n.permits = append(n.permits, permit)
	n.meet(p, turn.d.tenant)
	return permit
}
