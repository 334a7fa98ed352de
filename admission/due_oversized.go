package admission

import (
	"maps"

	"github.com/admitd/admit/admission/internal/limit"
)

// A job is oversized if its cost exceeds what a bucket could grant even when full. Schedule refuses such a job
// (unless it is ordered, with stop_at_dead_letter), but a later policy or override can make a queued job oversized.
// pool.oversized indexes those jobs until they are dead-lettered.

// oversizedKey returns a job's key in pool.oversized, whose time is when to dead-letter it. Each occurrence
// of a recurring job is dead-lettered only when it comes due, so the job runs again once it fits. Any other
// job is dead-lettered at once.
func (e *dueJob) oversizedKey() jobDeadline {
	if e.recur != nil {
		return jobDeadline{e.due, e.seq, e.ref}
	}
	return jobDeadline{1, e.seq, e.ref}
}

// oversized reports whether a job is to be dead-lettered for its cost.
func (x *dueIndex) oversized(e *dueJob) bool {
	u := e.usage()
	return x.featureLevel.has(deadLetterOversized) && e.terms().costly() && !e.flow().tenant.flowOn(e.track()).grantable(&u, x.t)
}

// indexSize updates pool.oversized for a job with costs that is queued, or no longer is.
func (x *dueIndex) indexSize(e *dueJob, queued bool) {
	t := e.flow().tenant
	t.highestCost = max(t.highestCost, e.terms().cost, 1)
	for _, cost := range e.terms().costs.All() {
		t.highestCost = max(t.highestCost, cost)
	}
	if queued && x.oversized(e) {
		t.pool.oversized.Set(e.oversizedKey())
	} else if t.pool.oversized.Len() > 0 {
		t.pool.oversized.Delete(e.oversizedKey())
	}
}

// reviewSizes updates pool.oversized after a policy change. It scans the tenant's jobs only if the result may differ.
func (x *dueIndex) reviewSizes(t *tenant) {
	if (t.highestCost > 0 && t.keyedJobs > 0) || x.mayBeOversized(t) {
		x.scanSizes(t)
	}
}

// reviewOverride is reviewSizes after a change to one tenant's override or plan. It scans the tenant's jobs only if
// the change affects the tenant's buckets or a key's capacity, or may move the jobs to another lane by changing the
// tenant's lane or admitting a tenant that was refused. If a key's capacity changes and the tenant has jobs with
// keys, it also starts a sweep, which wakes those that wait for keys. edited means that was is of an earlier edition.
func (s *State) reviewOverride(t *tenant, was *tenantConfig, edited bool) {
	moved := was.lane != t.config.lane || (t.pool.refuseUnknown && was.source != t.config.source)
	resized := t.keyedJobs > 0 && !was.numbers.SameKeys(t.config.numbers)
	if ((edited || moved || !maps.Equal(was.buckets, t.config.buckets)) && s.due.mayBeOversized(t)) ||
		(resized && t.pool.buckets.LowersKeyBelow(was.numbers, t.config.numbers, t.highestCost)) {
		s.due.scanSizes(t)
	}
	if resized {
		s.sweepTenant(t)
	}
}

// mayBeOversized is a cheap test of whether the tenant's jobs need a scan. It is false if the pool has no
// oversized jobs and the tenant's highest cost fits every POOL and TENANT bucket.
func (x *dueIndex) mayBeOversized(t *tenant) bool {
	return t.highestCost > 0 && (t.pool.oversized.Len() > 0 || !t.fitsEverywhere(t.highestCost, x.t))
}

func (x *dueIndex) scanSizes(t *tenant) {
	for v := range x.jobs.from(jobName{tenant: t.num}) {
		if v.tenant != t {
			return
		}
		if v.queuedWith(flagCostly) {
			x.indexSize(v.job(), true)
		}
	}
}

// fitsEverywhere reports whether every POOL and TENANT bucket of the tenant could grant this cost when full,
// even in the lowest lane.
func (t *tenant) fitsEverywhere(cost int64, now Instant) bool {
	lowest := t.pool.lanes[len(t.pool.lanes)-1]
	for b := range t.buckets(now).All(limit.PoolScope | limit.TenantScope) {
		n := cost
		if b.PerPermit() {
			n = 1
		}
		if b.TooSmall(n, lowest.reserved(&b)) {
			return false
		}
	}
	return true
}

// nextOversized returns the first job in pool.oversized. It returns none while the pool's sweep is updating that index,
// because a restored state would already have all of them.
func (p *pool) nextOversized() (jobDeadline, bool) {
	if p.sweep.Running && p.featureLevel.has(editInSteps) {
		return jobDeadline{}, false
	}
	return p.oversized.Min()
}

// oversizedLimit bounds the oversized jobs that one log entry dead-letters in a pool. The rest carries over.
const oversizedLimit = 1000

// deadLetterOversized dead-letters the oversized jobs whose time has come; see oversizedKey.
func (s *State) deadLetterOversized(p *pool) {
	for range oversizedLimit {
		next, ok := p.nextOversized()
		if !ok || next.at > s.w {
			return
		}
		s.deadLetterQueued(s.due.jobs.job(next.ref), OutcomeNeverGrantable, s.w)
	}
}
