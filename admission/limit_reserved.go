package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// Callers often reserve their maximum in a budget and settle for far less. So a waiter that lacks only what live
// permits have reserved in a window or one_shot bucket is parked without a time, until a refund wakes it or too much is spent.

// reserves reports whether the permit's charges count as reserved. Such buckets lease no token shares.
func (p *permitRow) reserves() bool {
	pool := p.flow.lane.pool
	return pool.buckets.HasFixed() && p.shareAsked == 0 && pool.featureLevel.has(waitForRefunds)
}

// reserveCharges counts a new permit's charges as reserved.
func (s *State) reserveCharges(p *permitRow) {
	if p.reserves() {
		p.flow.tenant.buckets(s.t).Reserve(&p.Usage, p.generation, 1, 1)
	}
}

// spendCharges undoes reserveCharges for a permit or a part that is about to end. What it has not refunded is spent.
func (s *State) spendCharges(ref permitRef) {
	p, permits := ref.permit, int64(0)
	if !p.reserves() {
		return
	}
	if s.permits.isLast(ref) {
		permits = -1
	}
	t := p.flow.tenant
	t.buckets(s.t).Reserve(&p.Usage, p.generation, -1, permits)
	t.markCharged()
	t.touch(p.Keys)
}

// countReserved fills the empty sums after a policy change, an upgrade or a restore.
func (s *State) countReserved(p *pool) {
	if !p.buckets.HasFixed() {
		return
	}
	collection.Scan(p.expiries, func(e expiry) bool {
		if permit := s.permits.get(e.permit); permit.reserves() {
			u := permit.Usage
			u.Cost = s.permits.unsettledCost(permit)
			permit.flow.tenant.buckets(s.t).Reserve(&u, permit.generation, 1, 1)
		}
		return true
	})
}

// awaitsRefund reports whether a waiter with this parking belongs in pool.refundWaiters.
func (p parking) awaitsRefund() bool { return p.Bucket != "" && p.until == logtime.Never }

// endRefundWaits sheds the waiters that need more than is unspent of a bucket, or has them wait for its boundary.
func (k *waker) endRefundWaits(on parkedOn, unspent int64) {
	for {
		next, ok := collection.AtOrAfter(k.pool.refundWaiters, parkedKey{parkedOn: on, need: unspent + 1})
		if !ok || next.parkedOn != on || !k.spend(next) {
			return
		}
		k.s.parkWaiter(next.waiter)
	}
}
