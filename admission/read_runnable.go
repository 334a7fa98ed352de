package admission

import (
	"math"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/slots"
)

// This file counts the jobs that could start now, for autoscalers. The fair queue cannot supply that number,
// because it checks a job's limits only when a poll asks for the job. So this file simulates the grants instead:
// it tallies the slots, locks and tokens that each job would take, higher lanes first, without changing the state.

// LaneJobs is how many workers a lane can keep busy. A running batch counts as one job. Due jobs are counted in
// batches only in a lane with batch.only or batch.shared. A shared call counts for the first of its tenants.
type LaneJobs struct {
	Lane    string
	Running int64
	// Startable counts the due jobs that the limits would let start together. It is a lower bound if the count reached
	// runnableTenants or runnableSteps.
	Startable int64
	// ByTenant breaks Startable down by tenant.
	ByTenant map[string]int64
}

const (
	// runnableTenants bounds how many tenants are sampled from each index for one lane. For the fair queues it is
	// divided among the lane's tracks, and each gets at least runnableTenantsEach.
	runnableTenants     = 500
	runnableTenantsEach = 8
	// runnableSteps bounds how many queues, or jobs with costs, are examined in one lane. It is divided among the
	// lane's flows, and each gets at least runnableStepsEach.
	runnableSteps     = 4000
	runnableStepsEach = 4
)

// Runnable returns the jobs of each of a pool's lanes, by rank.
func (s *State) Runnable(at Instant, pool string) []LaneJobs {
	p := s.pools.byName(pool)
	if p == nil {
		return nil
	}
	r := s.simulateGrants(p, at)
	jobs := make([]LaneJobs, len(p.lanes))
	for _, l := range p.lanes {
		jobs[l.rank] = LaneJobs{Lane: l.name, Running: l.claims, ByTenant: map[string]int64{}}
		if l.mayStartJobs() && p.caps.Room(&r.poolSlots, l.rank) > 0 {
			flows, refilled := l.flowsWithDueWork(r.now)
			r.startFlows(&jobs[l.rank], flows, refilled, runnableSteps)
		}
		if l.mayStartJobs() && l.needsShareWorker(&jobs[l.rank]) {
			flows, refilled := l.flowsWithDueWork(r.now)
			s.simulateNextTurn(p, at).startFlows(&jobs[l.rank], flows, refilled, runnableSteps)
		}
	}
	return jobs
}

// needsShareWorker reports whether a lane with a min_share, in which no job could start at once, would get a turn for one
// more worker. Higher lanes take whatever is free, so an autoscaler would otherwise never give the lane its workers.
func (l *lane) needsShareWorker(jobs *LaneJobs) bool {
	return l.minShare != nil && jobs.Startable == 0 && (jobs.Running == 0 || l.owed())
}

func (s *State) simulateNextTurn(p *pool, at Instant) *simulatedGrants {
	r := s.simulateGrants(p, at)
	r.nextTurn = true
	return r
}

func (s *State) simulateGrants(p *pool, at Instant) *simulatedGrants {
	return &simulatedGrants{due: &s.due, now: max(at, s.t), tokens: map[simulatedLimit]int64{}, tenantSlots: map[*tenant]*slots.Counts{}, poolSlots: p.active.Clone()}
}

func (l *lane) mayStartJobs() bool {
	return l.jobs > 0 && !l.paused && l.pool.move == NotMoving && !l.yielding
}

// startFlows simulates grants for flows of one lane in about that many steps, and adds them to jobs.
func (r *simulatedGrants) startFlows(jobs *LaneJobs, flows []*flow, refilled map[*flow][]*queue, steps int) {
	r.seats, r.ownSeats = map[limit.Mask]int64{}, map[*tenant]int64{}
	for _, f := range flows {
		r.steps = max(steps/len(flows), runnableStepsEach)
		r.calls = 0
		n := r.startFlow(f, refilled[f])
		if f.lane.batch.Shared {
			n = r.calls
		}
		if n > 0 && r.nextTurn {
			jobs.Startable, jobs.ByTenant[f.tenant.id] = 1, 1
			return
		}
		if n > 0 {
			jobs.Startable += n
			jobs.ByTenant[f.tenant.id] += n
		}
	}
}

// flowsWithDueWork returns the lane's flows that may have startable jobs. In a pool with many tenants it samples
// them: the first in each track's fair queue, those whose wakeup time has passed, and some of the rest. refilled
// has each flow's job queues that were waiting for a KEY bucket or a lock and are due to be checked again.
func (l *lane) flowsWithDueWork(now Instant) (flows []*flow, refilled map[*flow][]*queue) {
	refilled = map[*flow][]*queue{}
	seen, left := map[*tenant]bool{}, 0
	add := func(t *tenant) bool {
		for _, f := range t.flows {
			if !seen[t] && f.lane == l && f.due+f.parkedDue > 0 {
				flows = append(flows, f)
			}
		}
		seen[t] = true
		left--
		return left > 0
	}
	for _, tr := range l.busy { // sample each track, because one track's POOL bucket may block thousands of tenants
		left = max(runnableTenants/len(l.busy), runnableTenantsEach)
		for k := range tr.classes {
			tr.classes[k].Scan(fromJobs, func(at position) bool { return add(at.Flow.tenant) })
		}
	}
	left = runnableTenants
	collection.Scan(l.pool.wakeups, func(w wakeup) bool { return w.at <= now && add(w.flow.tenant) })
	left = runnableTenants
	collection.Scan(l.pool.keyTimers, func(k queueTimer) bool {
		if k.at > now {
			return false
		}
		f := k.queue.route.flow
		refilled[f] = append(refilled[f], k.queue)
		return add(f.tenant)
	})
	left = runnableTenants
	collection.Scan(l.pool.wanting, func(k wantKey) bool { return add(k.tenant) })
	return flows, refilled
}

// simulatedGrants simulates grants: it tallies the slots, locks and tokens that the jobs counted so far would take.
type simulatedGrants struct {
	// nextTurn looks for one job that lacks only what its rivals compete for; see poolHasRival. keys
	// are those of the job that is being examined.
	nextTurn    bool
	keys        Keys
	due         *dueIndex
	now         Instant
	poolSlots   slots.Counts
	tenantSlots map[*tenant]*slots.Counts
	tokens      map[simulatedLimit]int64
	// steps is how many more queues or jobs may be examined for the current flow.
	steps int
	// seats is the room that is left in the current lane's shared calls, by their buckets. calls counts the calls that the
	// current flow has opened.
	seats map[limit.Mask]int64
	calls int64
	// ownSeats is the room that is left in the lane's calls for which each tenant has taken a slot.
	ownSeats map[*tenant]int64
}

// simulatedLimit identifies a bucket in simulatedGrants.tokens, or a lock if bucket is empty. tenant is nil for a POOL bucket.
type simulatedLimit struct {
	tenant        *tenant
	bucket, value string
}

func (r *simulatedGrants) startFlow(f *flow, refilled []*queue) (started int64) {
	t := f.tenant
	if w := r.due.w.Add(r.now.Sub(r.due.t)); t.paused() || f.claimsHeld() || f.lingers() || f.track.lingersUntil(w) > w {
		return 0
	}
	if r.tenantSlots[t] == nil {
		r.tenantSlots[t] = new(t.active.Clone())
	}
	start := func(queues, except []*queue, misses int) {
		for _, q := range queues {
			r.steps--
			if r.steps < 0 || misses <= 0 || r.slotsFor(f) <= 0 {
				return
			}
			if !q.keys.follows && !slices.Contains(except, q) {
				n := r.startQueue(q)
				started += n
				if n == 0 {
					misses--
				}
			}
		}
	}
	for i := 0; i < len(f.heads) && r.steps > 0 && r.slotsFor(f) > 0; i++ {
		start(f.heads[i].ready, nil, max(r.steps/(len(f.heads)-i), 1)) // one route's blocked backlog must not hide the others
	}
	r.steps = max(r.steps, 0) + len(refilled)
	start(refilled, nil, r.steps)
	start(f.parkedQueues, refilled, r.steps) // their keys may have become free since the last poll
	return started
}

func (r *simulatedGrants) slotsFor(f *flow) int64 {
	t := f.tenant
	if f.lane.jobRole() == limit.Opens { // its jobs take none
		return math.MaxInt64
	}
	own := t.config.caps.Room(r.tenantSlots[t], f.lane.rank)
	if r.nextTurn && own <= 0 && f.tenantHasRival(anyTrack) {
		own = 1
	}
	if f.lane.batch.Shared { // seat checks the pool's slots
		return min(max(own, 0), MaxSlots)*f.lane.batch.Size + r.ownSeats[t]
	}
	return min(own, r.poolSlotsFor(f))
}

func (r *simulatedGrants) poolSlotsFor(f *flow) int64 {
	room := f.lane.pool.caps.Room(&r.poolSlots, f.lane.rank)
	if r.nextTurn && room <= 0 && f.poolHasRival(anyTrack) {
		return 1
	}
	return room
}

// startQueue simulates grants for a queue's due jobs, and returns how many fit. It handles them all in one step, unless
// their costs can differ.
func (r *simulatedGrants) startQueue(q *queue) (started int64) {
	f, due := q.route.flow, max(q.counted, 1)
	if b := f.lane.batch; b.Only && !b.Shared && !q.keyed() {
		due = (due + b.Size - 1) / b.Size
	}
	if f.lane.pool.costlyJobs == 0 || f.lane.jobsPerPermit() > 1 {
		return r.start(f, q.first, due)
	}
	for next := range r.due.queued.from(q.front, q.key(q.head)) {
		n := r.start(f, r.due.jobs.job(next.ref), 1)
		started, r.steps = started+n, r.steps-1
		if n == 0 || started >= due || r.steps <= 0 {
			break
		}
	}
	return started
}

// start simulates grants for up to n jobs with the same needs as e, and returns how many fit.
func (r *simulatedGrants) start(f *flow, e *dueJob, n int64) int64 {
	t, u := f.tenant, e.usage()
	r.keys = u.Keys
	if f.lane.batch.Shared {
		u.Role = limit.Rides
	}
	n = min(n, r.slotsFor(f))
	lock := simulatedLimit{tenant: t, value: e.terms().lock}
	if lock.value != "" {
		n = min(n, t.pool.lockMax-t.lockHolders(lock.value)-r.tokens[lock])
	}
	for b := range f.buckets(r.now).Buckets(limit.AllScopes, &u) {
		n = min(n, r.fitting(f, &b))
	}
	if n > 0 && f.lane.batch.Shared {
		n = r.seat(f, e.category, n)
	}
	if n <= 0 {
		return 0
	}
	for b := range t.buckets(r.now).Buckets(limit.AllScopes, &u) {
		r.tokens[simulatedLimitOf(t, &b)] += n * b.Charge()
	}
	if lock.value != "" {
		r.tokens[lock] += n
	}
	if u.TakesTenantSlot() {
		r.poolSlots.Add(f.lane.rank, n)
		r.tenantSlots[t].Add(f.lane.rank, n)
	}
	if f.lane.jobRole() == limit.OpensSeated {
		calls := f.lane.callsFor(max(n-r.ownSeats[t], 0))
		r.tenantSlots[t].Add(f.lane.rank, calls)
		r.ownSeats[t] += calls*f.lane.batch.Size - n
	}
	return n
}

// seat simulates the shared calls for up to n more jobs of a category, and returns how many jobs fit in them.
func (r *simulatedGrants) seat(f *flow, category string, n int64) int64 {
	l, u := f.lane, callUsage(category)
	buckets := l.pool.buckets.PerCall(category)
	calls := min(l.callsFor(max(n-r.seats[buckets], 0)), r.poolSlotsFor(f))
	for b := range l.buckets(r.now).Buckets(limit.PoolScope, &u) {
		calls = min(calls, r.fitting(f, &b))
	}
	calls = max(calls, 0)
	for b := range l.buckets(r.now).Buckets(limit.PoolScope, &u) {
		r.tokens[simulatedLimitOf(nil, &b)] += calls
	}
	r.poolSlots.Add(l.rank, calls)
	r.calls += calls
	seats := r.seats[buckets] + calls*l.batch.Size
	r.seats[buckets] = max(seats-n, 0)
	return min(n, seats)
}

// fitting returns how many more jobs with this charge fit in the bucket, after the grants simulated so far.
func (r *simulatedGrants) fitting(f *flow, b *limit.Bucket) int64 {
	switch leave := f.lane.leave(b); {
	case b.Charge() == 0:
		return math.MaxInt64
	case r.nextTurn && r.contested(f, b):
		return 1
	case !b.Gives(b.Charge(), leave) || f.jobKeysFull(b):
		return 0
	default:
		return (b.Available() - leave - r.tokens[simulatedLimitOf(f.tenant, b)]) / b.Charge()
	}
}

func simulatedLimitOf(t *tenant, b *limit.Bucket) simulatedLimit {
	if b.Scope() == ScopePool {
		return simulatedLimit{bucket: b.Name()}
	}
	return simulatedLimit{t, b.Name(), b.Value()}
}

// RunningJobs counts a pool's claims by worker ID. A batch counts as one. Unlike LaneJobs.Running, it includes
// overdue claims, which hold no slot.
func (im *Image) RunningJobs(pool string) map[string]int64 {
	running, counted := map[string]int64{}, map[*call]bool{}
	collection.Scan(im.permits, func(i permitItem) bool {
		if p := i.row; p.flow.tenant.pool.name == pool && (p.job != "" || p.batch) && !counted[p.call] {
			running[p.worker]++
			counted[p.call] = p.call != nil
		}
		return true
	})
	return running
}
