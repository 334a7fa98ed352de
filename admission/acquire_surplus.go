package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/slots"
)

// Surplus predicts which of ops would be shed because the Acquires ahead of them in fair order take all the slots
// or tokens. It assumes that they share one log entry, together with the given number of releases. Each of ops
// must be grantable on its own; nil elements are skipped. It does not change the state.
//
// The prediction keeps hopeless requests out of the log. It counts only requests that are certain to go
// first: the first request of each tenant ahead, and the earlier requests of the same flow. It ignores
// refunds and policy changes in the log entry, as if they came one log entry later.
func (s *State) Surplus(at Instant, ops []*Acquire, releases int) []bool {
	at = max(at, s.t)
	surplus := make([]bool, len(ops))
	ofPool, counted := map[*pool]usageTotal{}, map[tenantName]bool{}
	for _, pq := range s.pendingQueuesOf(at, ops) {
		t := pq.flow.tenant
		before, own, name := ofPool[t.pool], usageTotal{}, tenantName{t.pool, t.id}
		for a := pq.first; a != nil; a = a.next {
			if before.permits > 0 && a.crowdedOut(before, own, int64(releases), at) {
				surplus[a.arrival] = true
				continue
			}
			if a.op.LockKey != "" || a.op.DedupeKey != "" {
				continue // another request of the tenant may take the key first
			}
			before, own = before.plusAcquire(a.op), own.plusAcquire(a.op)
			if a == pq.first && !counted[name] {
				ofPool[t.pool] = before
			}
		}
		counted[name] = true
	}
	return surplus
}

// tenantName identifies a tenant by ID, because a new tenant has no stable pointer before it is registered.
type tenantName struct {
	pool   *pool
	tenant string
}

// pendingQueuesOf returns the pending queues that the Acquires would form. Each pool's are in fair order.
func (s *State) pendingQueuesOf(at Instant, ops []*Acquire) (queues []*pendingQueue) {
	acquires, found, ids := make([]pendingAcquire, len(ops)), map[flowName]*pendingQueue{}, map[requestKey]bool{}
	for i, op := range ops {
		a := &acquires[i]
		a.op, a.arrival = op, i
		if op == nil || !s.prepareAcquire(a, at) || !s.predictable(a.flow.tenant.pool, at) {
			continue
		}
		if id := (requestKey{a.flow.tenant.pool.num, op.Tenant, op.RequestID}); ids[id] {
			continue // a retry takes no extra capacity
		} else if op.RequestID != "" {
			ids[id] = true
		}
		key := flowName{op.Tenant, a.flow.track}
		if pq := found[key]; pq != nil {
			pq.last.next, pq.last = a, a
			continue
		}
		a.queue = pendingQueue{flow: a.flow, first: a, last: a, arrived: s.seq}
		a.queue.updateKey()
		found[key], queues = &a.queue, append(queues, &a.queue)
	}
	slices.SortFunc(queues, func(a, b *pendingQueue) int {
		return cmp.Or(cmp.Compare(a.flow.lane.rank, b.flow.lane.rank), cmp.Compare(a.key.turn, b.key.turn),
			cmp.Compare(a.key.tag, b.key.tag), cmp.Compare(a.first.arrival, b.first.arrival))
	})
	return queues
}

// predictable reports whether Surplus can predict the pool: it has no rollout, uses neither shadow mode nor fairness.protect,
// has no min_share, no KEY bucket, no worker_categories and no bucket with a meter or categories, and has no permit that
// expires by that instant.
func (s *State) predictable(p *pool, at Instant) bool {
	first, ok := p.expiries.Min()
	uniform := p.buckets.Meters() == "" && p.bucketCategories == "" && p.workerCategories == "" && p.buckets.Len(ScopeKey) == 0 && !p.fairness.Protect
	return !p.shadow && p.sharing == nil && !p.rollsOut() && uniform && (!ok || first.at > at.Add(-s.leaseOffset))
}

// usageTotal is the combined usage of several Acquires. slotCost is the cost of those that take a slot.
type usageTotal struct{ permits, slots, cost, slotCost int64 }

func (u usageTotal) plusAcquire(op *Acquire) usageTotal {
	u.permits++
	u.cost += op.Cost
	if !op.RateOnly {
		u.slots++
		u.slotCost += op.Cost
	}
	return u
}

// tokens returns the total charge in a bucket.
func (u usageTotal) tokens(b *limit.Bucket) int64 {
	if b.Concurrent() {
		u.permits, u.cost = u.slots, u.slotCost
	}
	if b.PerPermit() {
		return u.permits
	}
	return u.cost
}

// crowdedOut reports whether the request no longer fits once the requests ahead have taken ofPool from its
// pool and ofTenant from its tenant. freed is the number of slots that the same log entry releases.
func (a *pendingAcquire) crowdedOut(ofPool, ofTenant usageTotal, freed int64, now Instant) bool {
	ofPool, ofTenant = ofPool.plusAcquire(a.op), ofTenant.plusAcquire(a.op)
	var l limitList
	l.start(a.flow, &need{Usage: a.op.usage()}, tenantSlots|poolSlots|poolTokens|tenantTokens, now)
	for l.next() {
		b, taken := l.bucket(), ofPool
		if l.kind == tenantSlots || (b != nil && b.Scope() == ScopeTenant) {
			taken = ofTenant
		}
		switch {
		case b == nil:
			if l.cap.Kind == slots.MaxActive && l.room()+freed < taken.slots { // the totals do not tell lanes apart
				return true
			}
		case l.perishable() && freed > 0: // a release may return any amount
		case l.room() < taken.tokens(b):
			return true
		}
	}
	return false
}
