package authz

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1alpha"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/auth/access"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
	"github.com/admitd/admit/server/internal/convert"
)

// Scopes checks requests against the scopes of a credential.
type Scopes struct {
	// View runs fn on this node's state. Unless stale, the node first catches up with the leader.
	View func(ctx context.Context, stale bool, fn func(*admission.State)) error
}

// Check returns a *DeniedError if any part of req is out of scope. Otherwise it narrows
// what req leaves open, such as an empty tenant filter, to the scope.
func (s *Scopes) Check(ctx context.Context, p *access.Permissions, req any) error {
	if !p.Scoped() {
		return nil
	}
	c := check{Scopes: s, Permissions: p, ctx: ctx}
	c.request(req)
	return c.err
}

// check is one request being checked. It keeps the first error.
type check struct {
	*Scopes
	*access.Permissions
	ctx context.Context
	err error
}

func (c *check) request(req any) {
	switch r := req.(type) {
	case *admitv1.AcquireRequest:
		c.write(r.GetPool(), r.GetTenant(), r.GetCategory())
	case *admitv1.BatchAcquireRequest:
		each(c, "requests", r.GetRequests(), func(item *admitv1.AcquireRequest) { c.request(item) })
	case *admitv1.RenewRequest:
		c.permits("tokens", r.GetTokens()...)
	case *admitv1.ReleaseRequest:
		c.permits("token", r.GetToken())
		r.TenantOnly = r.TenantOnly || (len(c.Tenants) > 0 && !c.PoolFeedback)
	case *admitv1.BatchReleaseRequest:
		each(c, "requests", r.GetRequests(), func(item *admitv1.ReleaseRequest) { c.request(item) })
	case *admitv1.NextDueRequest:
		c.filter(r.GetPool(), &r.Tenant)
		c.claims(r)
		c.isolate(&r.RequestId, r.GetTenant())
	case *admitv1.ReportDemandRequest:
		c.write(r.GetPool(), r.GetTenant(), r.GetCategory())
	case *admitv1alpha1.LeaseShareRequest:
		c.write(r.GetPool(), r.GetTenant(), r.GetCategory())
	case *admitv1alpha1.LeaseRuleShareRequest:
		c.request(r.GetLease())
		c.anyCategory("buckets")
	case *admitv1alpha1.CheckRuleSharesRequest:
		each(c, "requests", r.GetRequests(), func(item *admitv1alpha1.LeaseRuleShareRequest) { c.request(item) })
	case *admitv1alpha1.GetRulesRequest:
		c.domain(r.GetDomain())
		c.anyCategory("domain")
	case *admitv1.ScheduleRequest:
		c.schedule(r)
	case *admitv1.UnscheduleRequest:
		c.read(r.GetPool(), r.GetTenant())
		c.entries("key", r.GetPool(), &admitv1.EntrySpec{Tenant: r.GetTenant(), Key: r.GetKey()})
	case *admitv1.RunNowRequest:
		c.request(&admitv1.UnscheduleRequest{Pool: r.GetPool(), Tenant: r.GetTenant(), Key: r.GetKey()})
	case *ratelimitv3.RateLimitRequest:
		c.domain(r.GetDomain())
		c.anyCategory("descriptors")

	case *admitv1.UpdateTenantRequest:
		c.read(r.GetPool(), r.GetTenant().GetId())
	case *admitv1.SetBillingPeriodRequest:
		c.read(r.GetPool(), r.GetTenant())

	case *admitv1.PublishRequest:
		c.within("pool", c.Pools, r.GetPool())
		each(c, "events", r.GetEvents(), func(e *admitv1.EventSpec) { c.within("tenant", c.Tenants, e.GetTenant()) })
	case *admitv1.WatchEventsRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.ListEventsRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.CommitOffsetRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.ListConsumersRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.DeleteConsumerRequest:
		c.filter(r.GetPool(), &r.Tenant)

	case *admitv1.GetEntryRequest:
		c.read(r.GetPool(), r.GetTenant())
	case *admitv1.GetTenantRequest:
		c.read(r.GetPool(), r.GetTenant())
	case *admitv1.ExplainRequest:
		if r.GetPermit() != "" {
			c.permits("permit", r.GetPermit())
		} else {
			c.read(r.GetPool(), r.GetTenant())
		}
	case *admitv1.ListEntriesRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.ListDeadRequest:
		c.deadFilter(r.GetPool(), &r.Filter)
	case *admitv1.ListFinishedRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.GetUsageRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.ListBudgetsRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.ListPermitsRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.ListGroupsRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.ListPausedGroupsRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.ListPausedKeysRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.GetSheddingRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.WatchSheddingRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.TopShedRequest:
		c.filter(r.GetPool(), &r.Tenant)
	case *admitv1.LaneHistoryRequest:
		c.within("pool", c.Pools, r.GetPool())
	case *admitv1.ListTenantsRequest:
		c.within("pool", c.Pools, r.GetPool())
	case *admitv1.ListWorkersRequest:
		c.within("pool", c.Pools, r.GetPool())
	case *admitv1.GetPoolRequest:
		c.within("pool", c.Pools, r.GetPool())
	case *admitv1.QueueHealthRequest:
		if r.GetPool() != "" { // otherwise Redact drops the other pools
			c.within("pool", c.Pools, r.GetPool())
		}

	case *admitv1.ApplyPolicyRequest: // CheckCall has allowed only a dry run
		c.dryRun(r)
	case *admitv1.GetPolicyRequest, *admitv1.ListRevisionsRequest: // Redact drops the other pools
	case *admitv1.SessionRequest: // the session checks each call, so that one denial does not end it
	case *admitv1.ListMembersRequest, *grpc_reflection_v1.ServerReflectionRequest:
	//lint:ignore SA1019 the server still serves this version
	case *grpc_reflection_v1alpha.ServerReflectionRequest:
	default:
		c.operation(req)
	}
}

// each checks the items of a list, and puts the position into the error's field.
func each[T any](c *check, field string, items []T, fn func(T)) {
	if len(items) > convert.MaxItems {
		items = items[:convert.MaxItems+1] // the handler rejects the request for its size
	}
	for i, item := range items {
		if c.err != nil {
			return
		}
		fn(item)
		if denied, ok := c.err.(*DeniedError); ok {
			denied.Field = fmt.Sprintf("%s[%d].%s", field, i, denied.Field)
		}
	}
}

func (c *check) deny(field, message string) {
	if c.err == nil {
		c.err = &DeniedError{Field: field, Message: message}
	}
}

func (c *check) within(field string, scope access.Scope, value string) {
	if c.err == nil && !scope.Allows(value) {
		c.err = outOfScope(field, scope)
	}
}

func outOfScope(field string, scope access.Scope) *DeniedError {
	return &DeniedError{Field: field, Message: "is outside the scope of this credential; set it to " + strings.Join(scope, " or ")}
}

// anyCategory denies a request that can match any category, as Envoy's can, if the credential
// has a category scope.
func (c *check) anyCategory(field string) {
	if len(c.Categories) > 0 {
		c.deny(field, "can match any category; use a credential without a category scope")
	}
}

// domain checks the pool that serves an Envoy domain. An unknown domain counts as a pool's name.
func (c *check) domain(domain string) {
	if len(c.Pools) == 0 {
		return
	}
	pool := domain
	c.lookUp(func(st *admission.State) (conclusive bool) {
		policy, _, _ := st.Policy()
		pool = domain
		for i := range policy.Pools {
			if p := &policy.Pools[i]; p.EnvoyDomain() == domain {
				pool = p.Name
				return c.Pools.Allows(pool)
			}
		}
		return false
	})
	c.within("domain", c.Pools, pool)
}

func (c *check) read(pool, tenant string) {
	c.within("pool", c.Pools, pool)
	c.within("tenant", c.Tenants, tenant)
}

// write checks a request's pool, tenant and category. Under a category scope an empty category is denied, because
// it selects the tenant's default lane, which the scope may not cover.
func (c *check) write(pool, tenant, category string) {
	c.read(pool, tenant)
	c.within("category", c.Categories, category)
}

// filter checks a pool and an optional tenant filter. An empty filter is set to the tenant in
// scope, if there is exactly one.
func (c *check) filter(pool string, tenant *string) {
	if *tenant == "" && len(c.Tenants) == 1 {
		*tenant = c.Tenants[0]
	}
	c.read(pool, *tenant)
}

func (c *check) schedule(r *admitv1.ScheduleRequest) {
	c.within("pool", c.Pools, r.GetPool())
	each(c, "entries", r.GetEntries(), func(e *admitv1.EntrySpec) { c.write(r.GetPool(), e.GetTenant(), e.GetCategory()) })
	c.entries("entries", r.GetPool(), r.GetEntries()...)
	if len(r.GetEntries()) > 0 {
		c.isolate(&r.RequestId, r.GetEntries()[0].GetTenant())
	}
}

// isolate replaces a request ID with a hash of the tenant and the ID, if the credential has a tenant scope. All
// tenants of a pool share the request IDs of NextDue and Schedule, so one tenant could otherwise detect or occupy
// another's.
func (c *check) isolate(id *string, tenant string) {
	if len(c.Tenants) > 0 && *id != "" {
		sum := sha256.Sum256([]byte(tenant + "\x00" + *id))
		*id = base64.RawURLEncoding.EncodeToString(sum[:18])
	}
}

// lookUp runs fn on this node's possibly stale state. If that is not conclusive, it catches up
// with the leader and runs fn again.
func (c *check) lookUp(fn func(*admission.State) (conclusive bool)) {
	if c.err != nil {
		return
	}
	conclusive := false
	_ = c.View(c.ctx, true, func(st *admission.State) { conclusive = fn(st) }) // a failed read is not conclusive
	if !conclusive {
		c.err = c.View(c.ctx, false, func(st *admission.State) { fn(st) })
	}
}
