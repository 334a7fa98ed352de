package steps_test

import (
	"fmt"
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
}

const (
	tenant = "t0"
	ample  = 1_000_000_000
)

func loads() (all []load) {
	add := func(name string, g growth, s shape) {
		all = append(all, load{name + "/polls", g, false, "", s}, load{name + "/tenant-polls", g, false, tenant, s}, load{name + "/waiters", g, true, "", s})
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

	oneTenant := func(int) admission.Acquire { return admission.Acquire{Tenant: tenant} }
	ownTenant := func(i int) admission.Acquire { return admission.Acquire{Tenant: fmt.Sprint("t", i)} }
	ownKey := func(i int) admission.Acquire {
		return admission.Acquire{Tenant: tenant, Keys: admission.NewKeys(map[string]string{"user": fmt.Sprint(i)})}
	}
	add("backlog/shared-POOL", logarithmic, shape{limit: shared(admission.ScopePool), job: oneTenant, copies: 1})
	add("parked-keys/empty", logarithmic, shape{limit: daily(admission.ScopeKey, "user"), job: ownKey, copies: 1, spent: true})
	add("tenants/pool-cap", logarithmic, shape{limit: poolCap, job: ownTenant, copies: 1})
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

func shared(scope admission.Scope) func(*admission.PoolPolicy, int) {
	return withBucket(admission.BucketPolicy{Name: "shared", Scope: scope, Capacity: 2, Refill: 1, Period: 20 * time.Second})
}

func daily(scope admission.Scope, key string) func(*admission.PoolPolicy, int) {
	return withBucket(admission.BucketPolicy{Name: "daily", Scope: scope, Key: key, Capacity: 1, Refill: 1, Period: 24 * time.Hour})
}

func withBucket(b admission.BucketPolicy) func(*admission.PoolPolicy, int) {
	return func(p *admission.PoolPolicy, _ int) { p.Buckets = append(p.Buckets, b) }
}
