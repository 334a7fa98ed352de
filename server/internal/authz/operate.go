package authz

import (
	"slices"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// operation checks the requests with which an operator acts on many jobs, a permit or a tenant.
// It denies any other.
func (c *check) operation(req any) {
	switch r := req.(type) {
	case *admitv1.RedriveRequest:
		c.deadFilter(r.GetPool(), &r.Filter)
	case *admitv1.PurgeDeadRequest:
		c.deadFilter(r.GetPool(), &r.Filter)
	case *admitv1.CancelEntriesRequest:
		c.jobFilter(r, &r.Tenant)
	case *admitv1.RunEntriesNowRequest:
		c.jobFilter(r, &r.Tenant)
	case *admitv1.PauseRequest:
		c.target(r)
	case *admitv1.ResumeRequest:
		if r.GetKey() != nil {
			c.keyValue(r.GetPool(), r.GetKey())
		} else {
			c.target(r)
		}
	case *admitv1.RevokePermitsRequest:
		c.revoke(r)
	case *admitv1.DeleteTenantRequest:
		if r.GetAllPools() && len(c.Pools) > 0 {
			c.deny("all_pools", "reaches beyond the pools of this credential; name one pool")
		}
		c.read(r.GetPool(), r.GetTenant())
	default:
		c.deny("", "this request cannot be limited to a scope; use a credential without one")
	}
}

// beyondTenant denies a field that affects other tenants, if the credential has a tenant scope.
func (c *check) beyondTenant(field string) {
	if len(c.Tenants) > 0 {
		c.deny(field, "reaches beyond a tenant; use a credential without a tenant scope")
	}
}

func (c *check) deadFilter(pool string, filter **admitv1.DeadFilter) {
	if *filter == nil {
		*filter = &admitv1.DeadFilter{}
	}
	c.filter(pool, &(*filter).Tenant)
}

type jobFilter interface {
	GetPool() string
	GetCategory() string
	GetGroup() string
	GetKeyPrefix() string
}

// jobFilter fills in the tenant only beside another filter. A request without any is a mistake that the handler
// refuses, and must not come to mean all of the tenant's jobs.
func (c *check) jobFilter(r jobFilter, tenant *string) {
	if r.GetCategory()+r.GetGroup()+r.GetKeyPrefix() != "" {
		c.filter(r.GetPool(), tenant)
	}
	c.write(r.GetPool(), *tenant, r.GetCategory())
}

type target interface {
	GetPool() string
	GetTenant() string
	GetLane() string
	GetBucket() string
	GetGroup() *admitv1.GroupTarget
}

func (c *check) target(r target) {
	c.within("pool", c.Pools, r.GetPool())
	switch {
	case r.GetLane() != "":
		c.beyondTenant("lane")
	case r.GetBucket() != "":
		c.beyondTenant("bucket")
	case r.GetGroup() != nil:
		c.within("group.tenant", c.Tenants, r.GetGroup().GetTenant())
	default:
		c.within("tenant", c.Tenants, r.GetTenant())
	}
}

// keyValue checks the value of a KEY bucket. With all_tenants it is everybody's, whichever tenant the request names.
func (c *check) keyValue(pool string, key *admitv1.KeyTarget) {
	c.within("pool", c.Pools, pool)
	if c.err != nil || len(c.Tenants) == 0 {
		return
	}
	shared := false
	c.err = c.View(c.ctx, false, func(st *admission.State) { shared = st.HasAllTenants(pool, key.GetBucket()) })
	if shared {
		c.beyondTenant("key.bucket")
	}
	c.within("key.tenant", c.Tenants, key.GetTenant())
}

// revoke denies a fence of another tenant, and one that is not granted yet, which could become another tenant's.
func (c *check) revoke(r *admitv1.RevokePermitsRequest) {
	c.within("pool", c.Pools, r.GetPool())
	if r.GetWorkerId() != "" {
		c.beyondTenant("worker_id")
	}
	if c.err != nil || len(c.Tenants) == 0 {
		return
	}
	foreign := false
	c.err = c.View(c.ctx, false, func(st *admission.State) {
		tenant := st.FenceOwner(r.GetPool(), r.GetFence())
		foreign = r.GetFence() > st.LastFence() || (tenant != "" && !c.Tenants.Allows(tenant))
	})
	if foreign {
		c.deny("fence", "is not of a permit in the scope of this credential")
	}
}

// dryRun limits the dry run of a policy to the credential's pools. It adds the others as they are, so that the result
// says nothing of them.
func (c *check) dryRun(r *admitv1.ApplyPolicyRequest) {
	each(c, "policy.pools", r.GetPolicy().GetPools(), func(p *admitv1.Pool) { c.within("name", c.Pools, p.GetName()) })
	if c.err != nil || r.Policy == nil {
		return
	}
	var current admission.Policy
	c.err = c.View(c.ctx, false, func(st *admission.State) { current, _, _ = st.Policy() })
	others := slices.DeleteFunc(policy.ToProto(current).GetPools(), func(p *admitv1.Pool) bool { return c.Pools.Allows(p.GetName()) })
	r.Policy.Pools = append(r.Policy.Pools, others...)
}
