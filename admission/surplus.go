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
	ofPool, counted := map[*pool]uptake{}, map[contender]bool{}
	for _, line := range s.contenders(at, ops) {
		t := line.demand.tenant
		before, own, who := ofPool[t.pool], uptake{}, contender{t.pool, t.id}
		for a := line.first; a != nil; a = a.next {
			if before.permits > 0 && a.outrun(before, own, int64(releases), at) {
				surplus[a.arrival] = true
				continue
			}
			if a.op.LockKey != "" || a.op.DedupeKey != "" {
				continue // another of its tenant's may take that first
			}
			before, own = before.with(a.op), own.with(a.op)
			if a == line.first && !counted[who] {
				ofPool[t.pool] = before
			}
		}
		counted[who] = true
	}
	return surplus
}

// contender is a tenant by name: a new one has no identity before its first grant.
type contender struct {
	pool   *pool
	tenant string
}

// contenders returns the lines that the Acquires would make, those of a pool in fair order.
func (s *State) contenders(at Instant, ops []*Acquire) (lines []*askLine) {
	asks, found, ids := make([]ask, len(ops)), map[lineKey]*askLine{}, map[requestKey]bool{}
	for i, op := range ops {
		a := &asks[i]
		if a.op, a.arrival = op, i; op == nil || !s.hear(a, at) || !s.foreseeable(a.demand.tenant.pool, at) {
			continue
		}
		if id := (requestKey{a.demand.tenant.pool.num, op.Tenant, op.RequestID}); ids[id] {
			continue // a retry takes nothing of its own
		} else if op.RequestID != "" {
			ids[id] = true
		}
		key := lineKey{op.Tenant, a.demand.track}
		if line := found[key]; line != nil {
			line.last.next, line.last = a, a
			continue
		}
		a.line = askLine{demand: a.demand, first: a, last: a, arrived: s.seq}
		a.line.rise()
		found[key], lines = &a.line, append(lines, &a.line)
	}
	slices.SortFunc(lines, func(a, b *askLine) int {
		return cmp.Or(cmp.Compare(a.demand.lane.rank, b.demand.lane.rank), cmp.Compare(a.place.class, b.place.class),
			cmp.Compare(a.place.tag, b.place.tag), cmp.Compare(a.first.arrival, b.first.arrival))
	})
	return lines
}

// foreseeable says whether a pool sheds at all, charges all requests alike, and has no permit
// that is about to expire.
func (s *State) foreseeable(p *pool, at Instant) bool {
	first, any := p.expiries.Min()
	uniform := p.buckets.Meters() == "" && p.bucketCategories == "" && p.buckets.Len(ScopeKey) == 0 && !p.fairness.Protect
	return !p.shadow && uniform && (!any || first.at > at.Add(-s.leaseOffset))
}

// uptake is what some Acquires take together.
type uptake struct{ permits, slots, cost int64 }

func (u uptake) with(op *Acquire) uptake {
	u.permits++
	u.cost += op.Cost
	if !op.RateOnly {
		u.slots++
	}
	return u
}

// tokens returns what they take of a bucket.
func (u uptake) tokens(b *limit.Bucket) int64 {
	if b.PerPermit() {
		return u.permits
	}
	return u.cost
}

// outrun says whether there is no room for the ask after so much was taken of its pool, and
// of its tenant, though some slots were freed.
func (a *ask) outrun(ofPool, ofTenant uptake, freed int64, now Instant) bool {
	t, l := a.demand.tenant, a.demand.lane
	ofPool, ofTenant = ofPool.with(a.op), ofTenant.with(a.op)
	over := func(active, most int64) bool { return !a.op.RateOnly && most > 0 && active-freed > most }
	if over(t.pool.active+ofPool.slots, t.pool.maxActive) || over(t.active+ofTenant.slots, t.share.maxActive) {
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
