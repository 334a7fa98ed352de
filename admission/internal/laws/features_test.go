package laws

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// feature is something that any world may have, because every law holds with it. add leaves the world as
// it is if the feature does not suit the streams.
type feature struct {
	name  string
	oneIn int
	add   func(*world, *rand.Rand)
}

var features = []feature{
	{"unit", 2, addUnit},
	{"protect", 3, func(w *world, _ *rand.Rand) { w.pool.Fairness.Protect = !w.leases() }},
	{"weights", 2, addWeights},
	{"entitlement", 5, addEntitlement},
	{"reserve", 4, addReserve},
	{"concurrent slots", 2, addConcurrentSlots},
	{slotsOfValue, 3, addSharedSlots},
	{"adaptive slots", 2, addAdaptiveSlots},
	{"yield", 3, addYield},
	{"min_share", 3, addMinShare},
	{"entry keys", 4, addKeys},
	{"batch", 2, addBatch},
	{"cycle limit", 5, func(w *world, r *rand.Rand) { w.lane(pick(r, high, low)).TenantCycleLimit = pick[int64](r, 1, 2) }},
	{"account throttling", 3, func(w *world, r *rand.Rand) { w.lane(pick(r, high, low)).AccountThrottling = true }},
	{"lane cap", 8, func(w *world, _ *rand.Rand) {
		if tenant := w.streams[0].tenant; !w.capped(tenant) {
			w.override(tenant).LaneMaxActive = map[string]int64{low: manySlots}
		}
	}},
	{"idle shared value", 4, addIdleValue},
	{"locks", 5, addLocks},
	{"rate only", 4, addRateOnly},
	{"routes", 3, addRoutes},
	{"default lane", 6, addDefaultLane},
	{"kinds", 3, addKinds},
	{"bucket overrides", 6, addBucketOverrides},
	{"known tenants", 8, addKnownTenants},
	{"plans", 4, addPlans},
	{"failures", 6, addFailures},
	{"edit", 4, func(w *world, r *rand.Rand) {
		if !w.leases() {
			w.addLater(r, pick(r, idleLimits...))
		}
	}},
	{"restore", 3, func(w *world, r *rand.Rand) {
		w.steps = append(w.steps, step{midRun(r), "restore from a snapshot", (*leader).restore})
	}},
}

// addFeatures draws the features of a world that has its streams and polls.
func (w *world) addFeatures() {
	for _, f := range features {
		w.option(f.name, f.oneIn, func(r *rand.Rand) { f.add(w, r) })
	}
	if !w.leases() {
		for _, limit := range idleLimits {
			w.option(limit.name, 6, func(r *rand.Rand) { limit.add(r, &w.pool) })
		}
	}
}

// leases reports whether a stream leases tokens. Every bucket must then allow that, and protect does not.
func (w *world) leases() bool { return w.anyStream(func(s *stream) bool { return s.mode == lease }) }

// addSidecar sometimes adds a stream that leases the scarce tokens.
func (w *world) addSidecar(lane string) {
	if b := w.bucket(); w.IntN(8) == 0 && b != nil && !b.AllTenants && !b.PerPermit && !b.Sliding && b.Meter == "" {
		b.Share = admission.TokenShare{Max: capacity / 4, TTL: 5 * time.Second, IdleReturn: time.Second, OnLoss: admission.OnLossSafe, Safe: 1}
		w.addStream("sidecar", lane, []mode{lease}, smallSizes)
	}
}

func addUnit(w *world, r *rand.Rand) {
	w.pool.Fairness.Unit = pick(r, admission.UnitCost, admission.UnitCost, admission.UnitTime)
	if w.pool.Fairness.Unit == admission.UnitTime && w.pool.MaxActive == 0 {
		w.pool.MaxActive = manySlots
	}
}

func addWeights(w *world, r *rand.Rand) {
	w.pool.Defaults.Weight = pick[int64](r, 1, 2)
	for _, s := range w.streams {
		w.override(s.tenant).Weight = pick[int64](r, 0, 1, 3)
	}
}

// addEntitlement entitles all tenants, or only those of the low lane, unless the law entitles one itself.
func addEntitlement(w *world, r *rand.Rand) {
	for _, o := range w.pool.Overrides {
		if o.PreferredActive != nil {
			return
		}
	}
	if r.IntN(2) == 0 {
		w.pool.Defaults.PreferredActive = new(int64(manySlots))
		return
	}
	for _, s := range w.streams {
		if o := w.override(s.tenant); s.lane == low {
			o.PreferredActive = new(cmp.Or(o.MaxActive, manySlots))
		}
	}
}

// addReserve makes the low lane leave slots or tokens, but not so many that a request no longer fits.
func addReserve(w *world, r *rand.Rand) {
	switch b := w.bucket(); {
	case b == nil:
		w.lane(low).LeaveSlots = pick[int64](r, 1, 2)
	case b.Scope == admission.ScopePool:
		leave := int64(capacity / 4)
		for _, s := range w.streams {
			leave = min(leave, capacity-w.tokens(s))
		}
		w.lane(low).LeaveTokens = map[string]int64{scarce: leave}
	}
}

// addConcurrentSlots replaces the pool's scarce slots by a concurrent bucket that means the same.
func addConcurrentSlots(w *world, _ *rand.Rand) {
	if w.bucket() != nil || w.lane(low).LeaveSlots > 0 {
		return
	}
	w.pool.MaxActive = manySlots
	w.pool.Buckets = append(w.pool.Buckets, admission.BucketPolicy{Name: "slots", Scope: admission.ScopePool, Capacity: slots, Concurrent: true, PerPermit: true})
}

// addAdaptiveSlots lets that bucket grow. The releases of a world report overload, so it must not.
func addAdaptiveSlots(w *world, _ *rand.Rand) {
	for i := range w.pool.Buckets {
		if b := &w.pool.Buckets[i]; b.Name == "slots" && !b.AllTenants {
			b.AdaptiveMin, b.Capacity = slots, manySlots
		}
	}
}

// addYield makes the low lane yield to the smallest backlog.
func addYield(w *world, r *rand.Rand) {
	w.lane(low).Yield = pick(r,
		&admission.YieldPolicy{Above: 2, Resume: 1},
		&admission.YieldPolicy{Above: admission.Absent, Resume: admission.Absent, AboveAge: 4 * time.Second, ResumeAge: 2 * time.Second})
}

// addMinShare gives the low lane a share, unless the pool has protect.
func addMinShare(w *world, r *rand.Rand) {
	if !w.pool.Fairness.Protect {
		w.lane(low).MinShare = pick[int64](r, 10, 30)
	}
}

// addBatch gives batches to a lane whose due entries have no costs.
func addBatch(w *world, r *rand.Rand) {
	for _, lane := range []string{high, low} {
		hasCosts := func(s *stream) bool {
			return s.lane == lane && s.mode == due && (s.cost != 1 || s.costs != nil || s.hasKeys())
		}
		single := func(s *stream) bool { return s.lane == lane && (s.mode != due || s.calledOnce) }
		if !w.anyStream(hasCosts) {
			w.lane(lane).Batch = admission.BatchPolicy{Size: 3, Only: !w.anyStream(single) && r.IntN(2) == 0, Linger: pick(r, 0, time.Second)}
			// A shared call uses no tenant's PERMIT tokens or slot time, so the laws can divide only what its jobs cost.
			w.lane(lane).Batch.Shared = w.chargesCost() && w.pool.Fairness.Unit != admission.UnitTime && r.IntN(2) == 0
		}
	}
	for i := range w.polls {
		w.polls[i].Batch, w.polls[i].MaxItems = true, 4
	}
	for i := range w.timerPolls {
		w.timerPolls[i].op.Batch = true
	}
}

// addLocks makes every Acquire, and every due entry outside a batch, hold a lock that has room for all, unless the law uses a lock itself.
func addLocks(w *world, _ *rand.Rand) {
	if w.anyStream(func(s *stream) bool { return s.lock != "" }) {
		return
	}
	w.pool.LockMaxActive = manySlots
	for _, s := range w.streams {
		if s.mode == wait || s.mode == try || s.mode == due && w.lane(s.lane).Batch.Size == 0 {
			s.lock = "roomy"
		}
	}
}

// addRateOnly makes some Acquires take no slot. That would change what they count as under TIME, and
// would free them from their tenant's cap or a concurrent bucket.
func addRateOnly(w *world, r *rand.Rand) {
	if w.bucket() == nil || w.pool.Fairness.Unit == admission.UnitTime {
		return
	}
	for _, s := range w.streams {
		s.rateOnly = (s.mode == wait || s.mode == try) && s.lock == "" && !w.capped(s.tenant) && r.IntN(2) == 0 && !s.calledOnce
	}
}

func addRoutes(w *world, _ *rand.Rand) {
	for _, s := range w.streams {
		if s.mode == due {
			s.route = s.name
		}
	}
}

// addDefaultLane makes the first stream reach its lane without a category.
func addDefaultLane(w *world, r *rand.Rand) {
	if b, s := w.bucket(), w.streams[0]; b == nil || b.Categories == "" {
		*pick(r, &w.pool.Defaults.Lane, &w.override(s.tenant).Lane), s.category = s.lane, ""
	}
}

// addKinds gives each category of due entries its own workers: every poll becomes one for each category that it served.
// Another kind has jobs, but no workers.
func addKinds(w *world, r *rand.Rand) {
	if len(w.timerPolls) > 0 || w.anyStream(func(s *stream) bool { return s.mode == due && s.category == "" }) {
		return
	}
	const deadKind = "dead"
	var polls []admission.NextDue
	names := []string{deadKind}
	for _, op := range w.polls {
		var kinds []string
		for _, s := range w.streams {
			if s.mode == due && cmp.Or(op.Tenant, s.tenant) == s.tenant && (op.Lanes == nil || slices.Contains(op.Lanes, s.lane)) && !slices.Contains(kinds, s.category) {
				op.Categories, kinds = []string{s.category}, append(kinds, s.category)
				polls = append(polls, op)
			}
		}
		names = append(names, kinds...)
	}
	beside := pick(r, w.streams...)
	w.pool.Categories[deadKind] = beside.lane
	w.polls, w.pool.WorkerCategories = polls, admission.NewNames(names)
	w.steps = append(w.steps, step{midRun(r), "schedule jobs of " + beside.tenant + " that no worker runs", func(l *leader) {
		op := &admission.Schedule{Pool: poolName}
		for _, key := range []string{"dead1", "dead2", "dead3"} {
			op.Jobs = append(op.Jobs, admission.JobSpec{Tenant: beside.tenant, Key: key, Category: deadKind, Relative: true})
		}
		l.log(op)
	}})
}

// addBucketOverrides adds a tiny TENANT bucket, which overrides make huge for every tenant that has work.
func addBucketOverrides(w *world, _ *rand.Rand) {
	if w.leases() {
		return
	}
	const name = idlePrefix + "overridden"
	w.pool.Buckets = append(w.pool.Buckets, admission.BucketPolicy{Name: name, Scope: admission.ScopeTenant, Capacity: 1, Refill: 1, Period: time.Hour})
	w.overrideBucket("absent", name, admission.BucketOverride{Blocked: true})
	for _, s := range w.streams {
		w.overrideBucket(s.tenant, name, admission.BucketOverride{Capacity: manyTokens, Refill: manyTokens, Period: time.Second})
	}
}

// addPlans adds a tiny TENANT bucket, and two plans that make it huge and otherwise repeat the defaults. While the work
// runs, a tenant changes its plan, and a plan is edited.
func addPlans(w *world, r *rand.Rand) {
	if w.leases() {
		return
	}
	const name = idlePrefix + "planned"
	w.pool.Buckets = append(w.pool.Buckets, admission.BucketPolicy{Name: name, Scope: admission.ScopeTenant, Capacity: 1, Refill: 1, Period: time.Hour})
	d := w.pool.Defaults
	plan := func(tokens int64) admission.TenantPolicy {
		return admission.TenantPolicy{
			Weight: cmp.Or(d.Weight, 1), PreferredActive: cmp.Or(d.PreferredActive, new(int64)), Lane: cmp.Or(d.Lane, low),
			MaxActive: manySlots, LaneMaxActive: map[string]int64{low: manySlots},
			Buckets: map[string]admission.BucketOverride{name: {Capacity: tokens, Refill: tokens, Period: time.Second}},
		}
	}
	closed := admission.TenantPolicy{Buckets: map[string]admission.BucketOverride{name: {Blocked: true}}}
	w.pool.Plans, w.pool.DefaultPlan = map[string]admission.TenantPolicy{"free": plan(manyTokens), "pro": plan(2 * manyTokens), "closed": closed}, "free"
	w.override("absent").Plan = "closed"
	tenant := pick(r, w.streams...).tenant
	w.steps = append(w.steps, step{midRun(r), "put tenant " + tenant + " on plan pro", func(l *leader) {
		op := &admission.UpdateTenant{Pool: poolName, Tenant: admission.TenantPolicy{ID: tenant, Plan: "pro"}}
		l.must(l.log(op).(*admission.PutTenantsResult).Err)
	}}, step{midRun(r), "edit plan free", func(l *leader) {
		l.edit(func(p *admission.PoolPolicy) {
			p.Plans = maps.Clone(p.Plans)
			p.Plans["free"] = plan(3 * manyTokens)
		})
	}})
}

func (w *world) overrideBucket(tenant, bucket string, with admission.BucketOverride) {
	o := w.override(tenant)
	if o.Buckets == nil {
		o.Buckets = map[string]admission.BucketOverride{}
	}
	o.Buckets[bucket] = with
}

func addKnownTenants(w *world, _ *rand.Rand) {
	w.pool.RefuseUnknown = true
	for _, s := range w.streams {
		w.override(s.tenant)
	}
}

// addFailures makes the first stream's work fail, so that its entries are retried, die, cause events and are recorded.
func addFailures(w *world, r *rand.Rand) {
	w.streams[0].outcome = admission.OutcomeFailed
	w.pool.Retry = admission.RetryPolicy{MaxAttempts: 2, Base: time.Second, Max: time.Second}
	if r.IntN(2) == 0 { // its workers crash behind a sidecar, which spreads the third attempts
		w.streams[0].failureCode, w.pool.Retry.MaxAttempts = "sidecar.worker_gone", 3
	}
	if r.IntN(2) == 0 {
		w.lane(pick(r, high, low)).Retry = admission.RetryPolicy{MaxAttempts: 3, Base: 500 * time.Millisecond, Max: 800 * time.Millisecond}
	}
	if tenant := w.streams[0].tenant; r.IntN(2) == 0 {
		w.steps = append(w.steps, step{midRun(r), "run the retries now", func(l *leader) { l.log(&admission.RunNow{Pool: poolName, Tenant: tenant}) }})
	}
	w.pool.Events = admission.EventsPolicy{Enabled: true, MaxCount: 10, MaxAge: time.Minute}
	w.pool.FinishedJobs, w.pool.JobURL = admission.FinishedJobsPolicy{Enabled: true, MaxCount: 10, MaxAge: time.Minute}, "https://logs.example/{key}"
	w.pool.Usage = admission.UsagePolicy{Enabled: true, Retention: 24 * time.Hour, By: "user,", TimeZone: "Asia/Tokyo", RowsPerDay: 2, Meters: "money,", MetricsTenants: 1}
	w.pool.PermitTTL, w.pool.DeadRetention = 5*time.Second, time.Minute
}
