package simulate

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission"
)

// ledger is the simulator's own accounting of one pool: who has demand, and who holds permits. It
// is built from requests and responses, and not from the engine's fair queues, so that it can
// check the engine's fairness independently.
type ledger struct {
	run    *run
	policy *admission.PoolPolicy
	name   string
	lanes  []*lane
	byName map[string]*lane

	tenants map[string]*tenant
	list    []*tenant // in order of creation
	active  int64
	// jobs has the unfinished scheduled jobs, by key.
	jobs map[string]*job
	// lost has the permits that will expire, because their holder crashed or will exceed max_hold.
	// It is sorted by expiry.
	lost []*hold
	// held lists the tenants with blocked work that may become eligible as time passes.
	held []*tenant
	// ownBuckets means that the pool has TENANT or KEY buckets.
	ownBuckets bool
	loads      []*load
	// buckets has an element for each bucket of the policy. Its BucketHealth is zero unless the scope is POOL.
	buckets     []poolBucket
	bucketIndex map[string]int
	limits      map[string][]limitFrom
	// scarce has the POOL buckets that may be delaying work now, and everScarce those that were
	// scarce at any time.
	scarce, everScarce bucketSet
	// mostActive is the peak of active, and claimedAt when a poll last claimed anything.
	mostActive int64
	claimedAt  admission.Instant

	idle idleTime
	// taken counts the tokens taken from each POOL bucket. peaks has, for each reason,
	// the most (tenant, track) pairs that were held back at once.
	taken []int64
	spans rateCheck
	peaks map[admission.Reason]int64
	// impact is nil unless the report needs it.
	impact *impactMeter
	// overrides has the tenant overrides of the policy, and a replay's runtime overrides.
	overrides map[string]*admission.TenantPolicy
}

// lane is the ledger's state for one lane.
type lane struct {
	ledger *ledger
	name   string
	rank   int
	policy admission.LanePolicy
	active int64
	// planned counts the free slots that ledger.measure has assigned to the lane's work.
	planned int64
	tracks  []*track
	// mostTracks is the most tracks in which one tenant has work.
	mostTracks int
	// largest is the largest charge for one grant in the lane so far, in the fairness unit.
	largest  float64
	contests [classes]contest
	switches int64
	yielding bool
}

// tenant is the ledger's state for one tenant.
type tenant struct {
	ledger    *ledger
	id        string
	num       int
	weight    int64
	preferred int64
	maxActive int64 // 0: no cap
	active    int64
	wants     []*tenantLane // by lane rank; nil for a lane in which it has no source
	// laneMaxActive caps its permits in a lane and all lower ones.
	laneMaxActive map[string]int64
	sources       []*source
	locks         map[string]*lock
	// listed is true while the tenant is in ledger.held.
	listed bool
	// peak and refusals are updated by the impactMeter.
	peak     Peak
	refusals []Refusals
}

// tenantLane is one tenant's work in one lane.
type tenantLane struct {
	tenant  *tenant
	lane    *lane
	active  int64
	queues  []*queue
	in      *contest // the tenants that it competes with, or nil if it has no eligible work
	service service
	steps   steps
	// cycledIn is the index of the last log entry in which it reached the lane's tenant_cycle_limit.
	cycledIn uint64
}

func newLedger(r *run, p *admission.PoolPolicy) *ledger {
	l := &ledger{
		run: r, policy: p, name: p.Name, byName: map[string]*lane{}, tenants: map[string]*tenant{}, limits: map[string][]limitFrom{},
		jobs: map[string]*job{}, taken: make([]int64, len(p.Buckets)), spans: rateCheck{tanks: map[tankID]*tank{}}, peaks: map[admission.Reason]int64{},
	}
	l.buckets, l.bucketIndex = make([]poolBucket, len(p.Buckets)), map[string]int{}
	for i, b := range p.Buckets {
		l.bucketIndex[b.Name] = i
		l.ownBuckets = l.ownBuckets || b.Scope != admission.ScopePool
	}
	for rank, name := range lanesOf(p) {
		ln := &lane{ledger: l, name: name, rank: rank}
		ln.contests[1].class = 1
		if len(p.Lanes) > 0 {
			ln.policy = p.Lanes[rank]
		}
		l.lanes = append(l.lanes, ln)
		l.byName[name] = ln
	}
	l.overrides = map[string]*admission.TenantPolicy{}
	for i := range p.Overrides {
		l.overrides[p.Overrides[i].ID] = &p.Overrides[i]
	}
	if r.w.Charts || r.w.replay != nil {
		l.impact = newImpactMeter(l)
	}
	return l
}

// tenant returns the tenant with that ID. On first use it creates the tenant with its effective
// settings.
func (l *ledger) tenant(id string) *tenant {
	if t := l.tenants[id]; t != nil {
		return t
	}
	p := l.settings(id)
	t := &tenant{
		ledger: l, id: id, num: len(l.list), wants: make([]*tenantLane, len(l.lanes)),
		weight: max(p.Weight, 1), maxActive: p.MaxActive, laneMaxActive: p.LaneMaxActive,
	}
	if p.PreferredActive != nil {
		t.preferred = *p.PreferredActive
	}
	l.tenants[id] = t
	l.list = append(l.list, t)
	return t
}

// settings returns a tenant's effective settings, including its override and any plan that its
// stream assigns.
func (l *ledger) settings(id string) admission.TenantPolicy {
	var own admission.TenantPolicy
	if o := l.overrides[id]; o != nil {
		own = *o
	}
	own.Plan = cmp.Or(l.run.w.plans[poolTenant{l.policy.Name, id}], own.Plan)
	return l.policy.Settings(own)
}

// laneOf returns the lane of a tenant's requests in a category, which may be empty.
func (l *ledger) laneOf(tenant, category string) *lane {
	if category != "" {
		return l.byName[l.policy.Categories[category]]
	}
	name := l.settings(tenant).Lane
	if name == "" {
		return l.lanes[len(l.lanes)-1]
	}
	return l.byName[name]
}

func (t *tenant) want(ln *lane) *tenantLane {
	if t.wants[ln.rank] == nil {
		t.wants[ln.rank] = &tenantLane{tenant: t, lane: ln}
	}
	return t.wants[ln.rank]
}

// room is how many more permits the tenant's caps let it hold in the lane.
func (w *tenantLane) room() int64 {
	t, room := w.tenant, int64(1<<53)
	if t.maxActive > 0 {
		room = t.maxActive - t.active
	}
	held := int64(0)
	for _, ln := range slices.Backward(t.ledger.lanes) {
		if below := t.wants[ln.rank]; below != nil {
			held += below.active
		}
		if most := t.laneMaxActive[ln.name]; most > 0 && ln.rank <= w.lane.rank {
			room = min(room, most-held)
		}
	}
	return max(room, 0)
}

// entitled reports whether the tenant is below its preferred_active, counting its permits in this
// lane and higher ones.
func (w *tenantLane) entitled() bool {
	held := int64(0)
	for _, other := range w.tenant.wants[:w.lane.rank+1] {
		if other != nil {
			held += other.active
		}
	}
	return held < w.tenant.preferred
}

// contest returns the set of tenants with which this tenant competes for its next permit in the lane: the entitled
// ones or the borrowing ones.
func (w *tenantLane) contest() *contest {
	if w.entitled() {
		return &w.lane.contests[0]
	}
	return &w.lane.contests[1]
}

// take adds n, which may be negative, to the live permit counts of the tenantLane, its tenant, its lane
// and the pool.
func (w *tenantLane) take(n int64) {
	w.takeOwn(n)
	w.lane.take(n)
}

// takeOwn is take without the lane and the pool.
func (w *tenantLane) takeOwn(n int64) {
	w.active += n
	w.tenant.active += n
}

// take adds n, which may be negative, to the slots that are held in the lane and the pool.
func (ln *lane) take(n int64) {
	ln.active += n
	l := ln.ledger
	l.active += n
	l.mostActive = max(l.mostActive, l.active)
}
