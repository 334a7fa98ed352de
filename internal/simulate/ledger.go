package simulate

import (
	"cmp"
	"slices"

	"github.com/admitd/admit/admission"
)

// ledger is one pool as the workload knows it: who wants what, and who holds
// what. It is kept from what was asked and answered, never from what the core
// thinks is fair.
type ledger struct {
	run    *run
	policy *admission.PoolPolicy
	name   string
	lanes  []*lane
	byName map[string]*lane

	tenants map[string]*tenant
	list    []*tenant // in the order in which they came up
	active  int64
	// jobs are those in the index of due work, by key.
	jobs map[string]*job
	// lost are the permits whose holders vanished or will exceed max_hold, by expiry.
	lost []*hold
	// held are the tenants with work that time may make eligible.
	held []*tenant
	// ownBuckets means that the pool has TENANT or KEY buckets.
	ownBuckets bool
	loads      []*load
	// buckets has an element for each bucket of the policy, which is zero unless its scope is POOL.
	buckets     []poolBucket
	bucketIndex map[string]int
	limits      map[string][]limitFrom
	// scarce are the buckets that may be holding work, and everScarce those that have been.
	scarce, everScarce bucketSet
	// mostActive is the peak of active, and claimedAt when a poll last claimed anything.
	mostActive int64
	claimedAt  admission.Instant

	idle idleTime
	// taken counts the tokens that each POOL bucket gave; peaks are the most
	// demands that were held at once for each reason.
	taken []int64
	spans spans
	peaks map[admission.Reason]int64
	// impact is nil unless the report needs it.
	impact *impactMeter
	// overrides are those of the policy, and a replay's runtime overrides.
	overrides map[string]*admission.TenantPolicy
}

// lane is a lane of a ledger.
type lane struct {
	ledger *ledger
	name   string
	rank   int
	policy admission.LanePolicy
	active int64
	// planned are the free slots that ledger.measure has given to the lane.
	planned int64
	tracks  []*track
	// mostTracks is the most tracks in which one tenant has work.
	mostTracks int
	// largest is the most that one of its grants is charged, in the fairness unit.
	largest  float64
	contests [classes]contest
	switches int64
	yielding bool
}

// tenant is a tenant of a ledger.
type tenant struct {
	ledger    *ledger
	id        string
	num       int
	weight    int64
	preferred int64
	maxActive int64 // 0: no cap
	active    int64
	wants     []*want // by rank of lane, nil where there never was one
	// laneMaxActive caps its permits in a lane and all lower ones.
	laneMaxActive map[string]int64
	sources       []*source
	locks         map[string]*lock
	// listed means that it is among ledger.held.
	listed bool
	// The impactMeter keeps these.
	peak     Peak
	refusals []Refusals
}

// want is what a tenant wants in a lane.
type want struct {
	tenant  *tenant
	lane    *lane
	active  int64
	queues  []*queue
	in      *contest // where it contends, or nil
	service service
	steps   steps
	// cycledIn is the last log entry in which it reached the lane's tenant_cycle_limit.
	cycledIn uint64
}

func newLedger(r *run, p *admission.PoolPolicy) *ledger {
	l := &ledger{
		run: r, policy: p, name: p.Name, byName: map[string]*lane{}, tenants: map[string]*tenant{}, limits: map[string][]limitFrom{},
		jobs: map[string]*job{}, taken: make([]int64, len(p.Buckets)), spans: newSpans(len(p.Buckets)), peaks: map[admission.Reason]int64{},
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

// tenant returns the tenant of that id, with its share by the policy.
func (l *ledger) tenant(id string) *tenant {
	if t := l.tenants[id]; t != nil {
		return t
	}
	p := l.settings(id)
	t := &tenant{
		ledger: l, id: id, num: len(l.list), wants: make([]*want, len(l.lanes)),
		weight: max(p.Weight, 1), maxActive: p.MaxActive, laneMaxActive: p.LaneMaxActive,
	}
	if p.PreferredActive != nil {
		t.preferred = *p.PreferredActive
	}
	l.tenants[id] = t
	l.list = append(l.list, t)
	return t
}

// settings returns what the policy, and the plan of its stream, give a tenant.
func (l *ledger) settings(id string) admission.TenantPolicy {
	var own admission.TenantPolicy
	if o := l.overrides[id]; o != nil {
		own = *o
	}
	own.Plan = cmp.Or(l.run.w.plans[poolTenant{l.policy.Name, id}], own.Plan)
	return l.policy.Settings(own)
}

// laneOf returns the lane that a category means for a tenant.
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

func (t *tenant) want(ln *lane) *want {
	if t.wants[ln.rank] == nil {
		t.wants[ln.rank] = &want{tenant: t, lane: ln}
	}
	return t.wants[ln.rank]
}

// room is how many more permits the tenant's caps let it hold in the lane.
func (w *want) room() int64 {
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

// entitled says whether the next permit is within what the tenant prefers.
func (w *want) entitled() bool {
	held := int64(0)
	for _, other := range w.tenant.wants[:w.lane.rank+1] {
		if other != nil {
			held += other.active
		}
	}
	return held < w.tenant.preferred
}

// contest returns the contest of the class that the want's next permit is in.
func (w *want) contest() *contest {
	if w.entitled() {
		return &w.lane.contests[0]
	}
	return &w.lane.contests[1]
}

// take books a permit to a want.
func (w *want) take(n int64) {
	w.active += n
	w.tenant.active += n
	w.lane.active += n
	l := w.tenant.ledger
	l.active += n
	l.mostActive = max(l.mostActive, l.active)
}
