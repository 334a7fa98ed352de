package convert

import (
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// maxOverrideBytes bounds a request that sets runtime overrides.
const maxOverrideBytes = 256 << 10

func ReadApplyPolicy(in *admitv1.ApplyPolicyRequest) (admission.ApplyPolicy, error) {
	c := NewChecker()
	op := admission.ApplyPolicy{
		ExpectedRevision: c.revision("expected_revision", in.ExpectedRevision),
		Drain:            in.GetDrain(),
		Force:            in.GetForce(),
	}
	if in.GetPolicy() == nil {
		c.Fail("policy", "is required")
	}
	if problem := policy.Oversize(in.GetPolicy()); problem != "" {
		c.Fail("policy", "%s", problem)
	}
	if err := c.Err(); err != nil {
		return op, err
	}
	p, violations := policy.Validate(in.GetPolicy())
	if len(violations) > 0 {
		return op, &FieldError{Reason: admission.PolicyInvalid, Violations: violations}
	}
	op.Policy = p
	return op, nil
}

// ReadPutTenants validates the request's size and IDs. The engine checks the
// settings, which depend on the current policy.
func ReadPutTenants(in *admitv1.PutTenantsRequest) (*admission.PutTenants, error) {
	c := NewChecker()
	op := &admission.PutTenants{Pool: c.name("pool", in.GetPool())}
	if n := proto.Size(in); n > maxOverrideBytes {
		c.Fail("rows", "have %d bytes, at most %d are allowed", n, maxOverrideBytes)
	}
	if !c.Count("rows", len(in.GetRows()), admission.MaxTenantRows) {
		return nil, c.Err()
	}
	op.Rows = make([]admission.TenantPut, len(in.GetRows()))
	for i, row := range in.GetRows() {
		put := &op.Rows[i]
		put.Remove = row.GetRemove()
		put.Tenant.ID = c.In("rows", i).tenant("tenant.id", row.GetTenant().GetId())
		if !put.Remove {
			put.Tenant = policy.TenantFromProto(row.GetTenant())
		}
	}
	return op, c.Err()
}

// target is what Pause and Resume have in common.
type target interface {
	GetPool() string
	GetTenant() string
	GetLane() string
	GetBucket() string
	GetGroup() *admitv1.GroupTarget
}

func ReadPause(in *admitv1.PauseRequest) (admission.Pause, error) {
	var kind admission.TargetKind
	switch in.GetTarget().(type) {
	case *admitv1.PauseRequest_Tenant:
		kind = admission.TargetTenant
	case *admitv1.PauseRequest_Lane:
		kind = admission.TargetLane
	case *admitv1.PauseRequest_Bucket:
		kind = admission.TargetBucket
	case *admitv1.PauseRequest_Group:
		kind = admission.TargetGroup
	}
	return readTarget(in, kind)
}

func ReadResume(in *admitv1.ResumeRequest) (admission.Pause, error) {
	var kind admission.TargetKind
	switch in.GetTarget().(type) {
	case *admitv1.ResumeRequest_Tenant:
		kind = admission.TargetTenant
	case *admitv1.ResumeRequest_Lane:
		kind = admission.TargetLane
	case *admitv1.ResumeRequest_Bucket:
		kind = admission.TargetBucket
	case *admitv1.ResumeRequest_Group:
		kind = admission.TargetGroup
	case *admitv1.ResumeRequest_Key:
		return readResumeKey(in.GetPool(), in.GetKey())
	}
	op, err := readTarget(in, kind)
	op.Resume = true
	return op, err
}

func readTarget(in target, kind admission.TargetKind) (admission.Pause, error) {
	c := NewChecker()
	op := admission.Pause{Pool: c.name("pool", in.GetPool()), Kind: kind}
	switch kind {
	case admission.TargetTenant:
		op.Name = c.tenant("tenant", in.GetTenant())
	case admission.TargetLane:
		op.Name = c.name("lane", in.GetLane())
	case admission.TargetBucket:
		op.Name = c.name("bucket", in.GetBucket())
	case admission.TargetGroup:
		op.Tenant = c.tenant("group.tenant", in.GetGroup().GetTenant())
		op.Name = c.label("group.group", in.GetGroup().GetGroup())
	default:
		c.Fail("target", "is required: a tenant, a lane, a bucket or a group")
	}
	return op, c.Err()
}

func ReadGetTenant(in *admitv1.GetTenantRequest) (pool, tenant string, err error) {
	c := NewChecker()
	return c.name("pool", in.GetPool()), c.tenant("tenant", in.GetTenant()), c.Err()
}

// TenantListing is a validated request for a page of tenants.
type TenantListing struct {
	admission.TenantFilter
	Size int
}

func ReadListTenants(in *admitv1.ListTenantsRequest) (TenantListing, error) {
	c := NewChecker()
	l := TenantListing{
		TenantFilter: admission.TenantFilter{Pool: c.name("pool", in.GetPool()), Search: in.GetSearch(), Plan: in.GetPlan()},
		Size:         c.orDefault("page_size", in.GetPageSize(), MaxItems, defaultPage),
	}
	if l.Plan != "" {
		c.name("plan", l.Plan)
	}
	if len(l.Search) > maxTenantSearch {
		c.Fail("search", "has %d bytes, but a tenant's ID has at most %d", len(l.Search), maxTenantSearch)
	}
	l.After = c.tenantPage("page_token", in.GetPageToken(), l.Pool)
	return l, c.Err()
}

func ReadLaneHistory(in *admitv1.LaneHistoryRequest) (pool string, err error) {
	c := NewChecker()
	return c.name("pool", in.GetPool()), c.Err()
}

func ReadGetPool(in *admitv1.GetPoolRequest) (pool string, err error) {
	c := NewChecker()
	return c.name("pool", in.GetPool()), c.Err()
}

func ReadQueueHealth(in *admitv1.QueueHealthRequest) (pool string, err error) {
	c := NewChecker()
	return c.optional(c.name, "pool", in.GetPool()), c.Err()
}

// ReadUpdateTenant validates the request. The engine checks the settings' values,
// which depend on the policy.
func ReadUpdateTenant(in *admitv1.UpdateTenantRequest) (*admission.UpdateTenant, error) {
	c := NewChecker()
	pool, id := c.name("pool", in.GetPool()), c.tenant("tenant.id", in.GetTenant().GetId())
	if n := proto.Size(in); n > maxOverrideBytes {
		c.Fail("tenant", "has %d bytes, at most %d are allowed", n, maxOverrideBytes)
	}
	if len(in.GetClear()) == 0 {
		if proto.Equal(in.GetTenant(), &admitv1.Tenant{Id: id}) {
			c.Fail("tenant", "has no settings; set or clear at least one")
		}
	} else if c.Count("clear", len(in.GetClear()), admission.MaxTenantKeys) {
		for _, setting := range in.GetClear() {
			c.asciiID("clear", admission.OverriddenBucket(setting)) // a key's value can be any text
		}
	}
	if err := c.Err(); err != nil {
		return nil, err
	}
	return &admission.UpdateTenant{Pool: pool, Tenant: policy.TenantFromProto(in.GetTenant()), Clear: in.GetClear()}, nil
}

const maxTenantSearch = 128
