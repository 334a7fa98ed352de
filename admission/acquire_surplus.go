package admission

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
)

// Surplus says of Acquires that would each be granted alone, and are to share an entry with
// so many releases, which would find nothing left: those before them in fair order take the
// slots or tokens that there are. It changes nothing, and passes over nil.
//
// It is a forecast that spares the log, not a decision. It counts only on who is sure to come
// before: the first ask of each tenant that stands before, and the earlier ones of the same
// line. It does not know of tokens that the entry gives back, nor of a policy in it: for those
// the surplus is as if it had come one entry later.
func (s *State) Surplus(at Instant, ops []*Acquire, releases int) []bool {
	at = max(at, s.t)
	surplus := make([]bool, len(ops))
	ofPool, counted := map[*pool]usageTotal{}, map[tenantName]bool{}
	for _, pq := range s.pendingQueuesOf(at, ops) {
		t := pq.flow.tenant
		before, own, who := ofPool[t.pool], usageTotal{}, tenantName{t.pool, t.id}
		for a := pq.first; a != nil; a = a.next {
			if before.permits > 0 && a.crowdedOut(before, own, int64(releases), at) {
				surplus[a.arrival] = true
				continue
			}
			if a.op.LockKey != "" || a.op.DedupeKey != "" {
				continue // another of its tenant's may take that first
			}
			before, own = before.with(a.op), own.with(a.op)
			if a == pq.first && !counted[who] {
				ofPool[t.pool] = before
			}
		}
		counted[who] = true
	}
	return surplus
}

// tenantName is a tenant by name: a new one has no identity before its first grant.
type tenantName struct {
	pool   *pool
	tenant string
}

// pendingQueuesOf returns the lines that the Acquires would make, those of a pool in fair order.
func (s *State) pendingQueuesOf(at Instant, ops []*Acquire) (queues []*pendingQueue) {
	acquires, found, ids := make([]pendingAcquire, len(ops)), map[flowName]*pendingQueue{}, map[requestKey]bool{}
	for i, op := range ops {
		a := &acquires[i]
		if a.op, a.arrival = op, i; op == nil || !s.prepareAcquire(a, at) || !s.predictable(a.flow.tenant.pool, at) {
			continue
		}
		if id := (requestKey{a.flow.tenant.pool.num, op.Tenant, op.RequestID}); ids[id] {
			continue // a retry takes nothing of its own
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
		return cmp.Or(cmp.Compare(a.flow.lane.rank, b.flow.lane.rank), cmp.Compare(a.key.class, b.key.class),
			cmp.Compare(a.key.tag, b.key.tag), cmp.Compare(a.first.arrival, b.first.arrival))
	})
	return queues
}

// predictable says whether a pool sheds at all, charges all requests alike, and has no permit
// that is about to expire.
func (s *State) predictable(p *pool, at Instant) bool {
	first, ok := p.expiries.Min()
	uniform := p.buckets.Meters() == "" && p.bucketCategories == "" && p.buckets.Len(ScopeKey) == 0 && !p.fairness.Protect
	return !p.shadow && uniform && (!ok || first.at > at.Add(-s.leaseOffset))
}

// usageTotal is what some Acquires take together.
type usageTotal struct{ permits, slots, cost int64 }

func (u usageTotal) with(op *Acquire) usageTotal {
	u.permits++
	u.cost += op.Cost
	if !op.RateOnly {
		u.slots++
	}
	return u
}

// tokens returns what they take of a bucket.
func (u usageTotal) tokens(b *limit.Bucket) int64 {
	if b.PerPermit() {
		return u.permits
	}
	return u.cost
}

// crowdedOut says whether there is no room for the ask after so much was taken of its pool, and
// of its tenant, though some slots were freed.
func (a *pendingAcquire) crowdedOut(ofPool, ofTenant usageTotal, freed int64, now Instant) bool {
	t, l := a.flow.tenant, a.flow.lane
	ofPool, ofTenant = ofPool.with(a.op), ofTenant.with(a.op)
	over := func(active, most int64) bool { return !a.op.RateOnly && most > 0 && active-freed > most }
	if over(t.pool.active+ofPool.slots, t.pool.maxActive) || over(t.active+ofTenant.slots, t.config.maxActive) {
		return true
	}
	for b := range t.buckets(now).All(limit.AllScopes) {
		taken := ofPool
		if b.Scope() == ScopeTenant {
			taken = ofTenant
		}
		if b.Available()-l.leave(&b) < taken.tokens(&b) {
			return true
		}
	}
	return false
}
