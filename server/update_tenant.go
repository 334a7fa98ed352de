package server

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (s *policyService) UpdateTenant(ctx context.Context, in *admitv1.UpdateTenantRequest) (*admitv1.UpdateTenantResponse, error) {
	op, err := readUpdateTenant(in)
	if err != nil {
		return nil, err
	}
	answer, res, err := do[*admission.PutTenantsResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, res.Err
	}
	if res.Changed > 0 {
		s.log.InfoContext(ctx, "updated tenant", "pool", op.Pool)
	}
	return &admitv1.UpdateTenantResponse{Changed: res.Changed > 0, Decided: writePlace(answer.Place)}, nil
}

// readUpdateTenant leaves the values to the core, because they depend on the policy.
func readUpdateTenant(in *admitv1.UpdateTenantRequest) (*admission.UpdateTenant, error) {
	c := newChecker()
	pool, id := c.name("pool", in.GetPool()), c.identity("tenant.id", in.GetTenant().GetId())
	if n := proto.Size(in); n > maxPolicyBytes {
		c.fail("tenant", "has %d bytes, at most %d are allowed", n, maxPolicyBytes)
	}
	if len(in.GetClear()) == 0 {
		if proto.Equal(in.GetTenant(), &admitv1.Tenant{Id: id}) {
			c.fail("tenant", "names no setting; set or clear at least one")
		}
	} else if c.count("clear", len(in.GetClear()), admission.MaxTenantKeys) {
		for _, setting := range in.GetClear() {
			c.identity("clear", setting)
		}
	}
	if err := c.err(); err != nil {
		return nil, err
	}
	return &admission.UpdateTenant{Pool: pool, Tenant: policy.TenantFromProto(in.GetTenant()), Clear: in.GetClear()}, nil
}
