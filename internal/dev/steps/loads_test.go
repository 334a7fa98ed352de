package steps_test

import (
	"fmt"
	"strconv"
	"time"

	"github.com/admitd/admit/admission"
)

// load is a pool with queued work, at any size.
type load struct {
	name   string
	growth growth
	// With waiters the work is queued Acquires, and otherwise due entries. pollTenant is the tenant that polls name.
	waiters    bool
	pollTenant string
	shape
}

type shape struct {
	// limit adds the limits, and job returns the i-th of the jobs that differ.
	limit func(p *admission.PoolPolicy, size int)
	job   func(i int) admission.Acquire
	// copies of each job are queued. With spent, one more has emptied its buckets before.
	copies int
	spent  bool
	// With timesOut, all waits end together before the boundary.
	timesOut bool
	// With behindLongPermit, another tenant has held a token for ten minutes, and ends its permit at the last.
	behindLongPermit bool
	// With batches, polls ask for them.
	batches bool
	// With polledFirst, polls have parked the jobs before the load is measured, which takes several log entries.
	polledFirst bool
}

const (
	tenant = "t0"
	ample  = 1_000_000_000
)

func loads() (all []load) {
	add := func(name string, g growth, s shape) {
		if !s.timesOut {
			all = append(all, load{name + "/polls", g, false, "", s}, load{name + "/tenant-polls", g, false, tenant, s})
		}
		all = append(all, load{name + "/waiters", g, true, "", s})
	}
	for _, own := range []struct {
		name  string
		scope admission.Scope
	}{{"categories/POOL", admission.ScopePool}, {"categories/TENANT", admission.ScopeTenant}} {
		add(own.name+"-ample", linear, categories(own.scope, ample))
		add(own.name+"-empty", linear, categories(own.scope, 1))
		add(own.name+"-ample-tenant-cap", linear, categories(own.scope, ample, tenantCap))
		add(own.name+"-empty-tenant-cap", linear, categories(own.scope, 1, tenantCap))
	}
	add("categories/pool-cap", linear, categories(admission.ScopePool, ample, poolCap))
	add("categories/shared-POOL", linear, categories(admission.ScopePool, ample, shared(admission.ScopePool)))
	add("categories/shared-TENANT", linear, categories(admission.ScopePool, ample, shared(admission.ScopeTenant)))
	models := func(limits ...func(*admission.PoolPolicy, int)) shape {
		return categories(admission.ScopePool, ample, limits...)
	}
	for _, v := range []struct {
		name  string
		value func(int) string
	}{{"categories/one", func(int) string { return "u" }}, {"categories/own", strconv.Itoa}} {
		key := func(op *admission.Acquire, i int) { op.Keys = admission.NewKeys(map[string]string{"user": v.value(i)}) }
		add(v.name+"-KEY-ample", linear, models(perKey(ample)).with(key))
		add(v.name+"-KEY-empty", linear, models(perKey(1)).with(key))
		add(v.name+"-KEY-concurrent", linear, models(concurrent(admission.ScopeKey, "user")).with(key))
		add(v.name+"-KEY-timeouts", linear, models(perKey(1)).with(key).timingOut())
		add(v.name+"-lock", linear, models().with(func(op *admission.Acquire, i int) { op.LockKey = v.value(i) }))
	}
	add("categories/all-tenants-KEY", linear, models(sharedHost).with(onOneHost))
	costly := func(op *admission.Acquire, _ int) { op.Cost = 2 }
	add("categories/concurrent-POOL", linear, models(concurrent(admission.ScopePool, "")))
	add("categories/concurrent-TENANT", linear, models(concurrent(admission.ScopeTenant, "")))
	add("categories/stepped-aside", linear, models(gpus).with(costly).behindPermit())
	add("categories/yield", linear, models(poolCap, meteredYield))
	add("categories/protect", linear, categories(admission.ScopePool, 1, protect))
	add("categories/protect-shared", linear, models(shared(admission.ScopePool), protect))
	add("categories/cycle-limit", linear, models(cycleLimit))
	add("categories/DAY-POOL", linear, models(poolCap, scarceDay(admission.ScopePool)).with(costly))
	add("categories/DAY-TENANT", linear, models(poolCap, scarceDay(admission.ScopeTenant)).with(costly))
	add("categories/timeouts-POOL", linear, models(shared(admission.ScopePool)).timingOut())
	add("categories/timeouts-TENANT", linear, models(shared(admission.ScopeTenant), tenantCap).timingOut())

	oneTenant := func(int) admission.Acquire { return admission.Acquire{Tenant: tenant} }
	ownTenant := func(i int) admission.Acquire { return admission.Acquire{Tenant: fmt.Sprint("t", i)} }
	ownKey := func(i int) admission.Acquire {
		return admission.Acquire{Tenant: tenant, Keys: admission.NewKeys(map[string]string{"user": fmt.Sprint(i)})}
	}
	add("backlog/shared-POOL", logarithmic, shape{limit: shared(admission.ScopePool), job: oneTenant, copies: 1})
	add("parked-keys/empty", logarithmic, shape{limit: daily(admission.ScopeKey, "user"), job: ownKey, copies: 1, spent: true})
	add("unread-keys/one-host", logarithmic, shape{limit: concurrent(admission.ScopeKey, "host"), job: ownKey, copies: 1}.with(onOneHost))
	add("tenants/stepped-aside", logarithmic, shape{limit: gpus, job: ownTenant, copies: 1}.with(costly).behindPermit())
	oneKey := func(int) admission.Acquire { return ownKey(0) }
	add("backlog/one-KEY", logarithmic, shape{limit: daily(admission.ScopeKey, "user"), job: oneKey, copies: 1})
	add("backlog/timeouts", logarithmic, shape{limit: poolCap, job: oneTenant, copies: 1}.timingOut())
	add("backlog/all-tenants-KEY", logarithmic, shape{limit: sharedHost, job: oneTenant, copies: 1}.with(onOneHost))
	add("tenants/all-tenants-KEY", logarithmic, shape{limit: sharedHost, job: ownTenant, copies: 1, polledFirst: true}.with(onOneHost))
	add("tenants/pool-cap", logarithmic, shape{limit: poolCap, job: ownTenant, copies: 1})
	add("tenants/shared-calls", logarithmic, shape{limit: sharedCalls, job: ownTenant, copies: 1, batches: true})
	add("tenants/empty", logarithmic, shape{limit: daily(admission.ScopeTenant, ""), job: ownTenant, copies: 1, spent: true})
	return all
}

// categories is one tenant's work in many categories, each with a bucket of its own. Empty ones refill together.
func categories(scope admission.Scope, capacity int64, others ...func(*admission.PoolPolicy, int)) shape {
	job := func(i int) admission.Acquire { return admission.Acquire{Tenant: tenant, Category: fmt.Sprint("c", i)} }
	return shape{job: job, copies: 2, spent: capacity == 1, limit: func(p *admission.PoolPolicy, size int) {
		for i := range size {
			name := job(i).Category
			p.Categories[name] = "default"
			p.Buckets = append(p.Buckets, admission.BucketPolicy{
				Name: name, Scope: scope, Capacity: capacity, Refill: capacity, Period: 50 * time.Second, Categories: admission.NewNames([]string{name}),
			})
		}
		for _, add := range others {
			add(p, size)
		}
	}}
}

func tenantCap(p *admission.PoolPolicy, _ int) { p.Defaults.MaxActive = 2 }
func poolCap(p *admission.PoolPolicy, _ int)   { p.MaxActive = 2 }

func sharedCalls(p *admission.PoolPolicy, _ int) {
	p.MaxActive = 2
	p.Lanes = []admission.LanePolicy{{Name: "default", Batch: admission.BatchPolicy{Size: 100, Shared: true, Linger: time.Second}}}
}

func shared(scope admission.Scope) func(*admission.PoolPolicy, int) {
	return withBucket(admission.BucketPolicy{Name: "shared", Scope: scope, Capacity: 2, Refill: 1, Period: 20 * time.Second})
}

func daily(scope admission.Scope, key string) func(*admission.PoolPolicy, int) {
	return withBucket(admission.BucketPolicy{Name: "daily", Scope: scope, Key: key, Capacity: 1, Refill: 1, Period: 24 * time.Hour})
}

func withBucket(b admission.BucketPolicy) func(*admission.PoolPolicy, int) {
	return func(p *admission.PoolPolicy, _ int) { p.Buckets = append(p.Buckets, b) }
}

// with edits each job.
func (s shape) with(edit func(op *admission.Acquire, i int)) shape {
	plain := s.job
	s.job = func(i int) admission.Acquire {
		op := plain(i)
		edit(&op, i)
		return op
	}
	return s
}

func (s shape) timingOut() shape {
	s.timesOut = true
	return s
}

func (s shape) behindPermit() shape {
	s.behindLongPermit = true
	return s
}

func gpus(p *admission.PoolPolicy, _ int) {
	p.Buckets = append(p.Buckets, admission.BucketPolicy{Name: "gpus", Scope: admission.ScopePool, Capacity: 2, Concurrent: true})
}

func onOneHost(op *admission.Acquire, i int) {
	op.Keys = admission.NewKeys(map[string]string{"host": "h", "user": strconv.Itoa(i)})
}

func sharedHost(p *admission.PoolPolicy, _ int) {
	p.Buckets = append(p.Buckets, admission.BucketPolicy{
		Name: "host", Scope: admission.ScopeKey, Key: "host", AllTenants: true, Capacity: 2, Refill: 1, Period: 20 * time.Second,
	})
}

func perKey(capacity int64) func(*admission.PoolPolicy, int) {
	return withBucket(admission.BucketPolicy{Name: "user", Scope: admission.ScopeKey, Key: "user", Capacity: capacity, Refill: capacity, Period: 50 * time.Second})
}

func concurrent(scope admission.Scope, key string) func(*admission.PoolPolicy, int) {
	return withBucket(admission.BucketPolicy{Name: "running", Scope: scope, Key: key, Capacity: 1, Concurrent: true})
}

// scarceDay has a token left after three jobs that cost 2.
func scarceDay(scope admission.Scope) func(*admission.PoolPolicy, int) {
	return withBucket(admission.BucketPolicy{Name: "day", Scope: scope, Capacity: 7, Calendar: admission.Calendar{Window: admission.WindowDay}})
}

func protect(p *admission.PoolPolicy, _ int) { p.Fairness.Protect = true }

func cycleLimit(p *admission.PoolPolicy, _ int) {
	p.Lanes = []admission.LanePolicy{{Name: "default", TenantCycleLimit: 1}}
}

func meteredYield(p *admission.PoolPolicy, size int) {
	p.Lanes = []admission.LanePolicy{{Name: "default"}, {Name: "low", Yield: &admission.YieldPolicy{Above: int64(size), Resume: admission.Absent}}}
	p.Buckets = append(p.Buckets, admission.BucketPolicy{
		Name: "tokens", Scope: admission.ScopePool, Meter: "tokens", Capacity: ample, Refill: ample, Period: time.Second,
	})
}
