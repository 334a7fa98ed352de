package client

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// SetPlan puts a tenant on one of the pool's plans, or on the default plan if plan is empty.
// The tenant keeps its usage and its own settings. SetPlan retries transient failures, and
// needs the billing or admin role and a connection to nodes, not to a sidecar.
func (c *Client) SetPlan(ctx context.Context, pool, tenant, plan string) error {
	req := &admitv1.UpdateTenantRequest{Pool: pool, Tenant: &admitv1.Tenant{Id: tenant, Plan: plan}}
	if plan == "" {
		req.Clear = []string{"plan"}
	}
	err := c.retry(ctx, func(ctx context.Context) error {
		_, err := c.policy.UpdateTenant(ctx, req)
		return err
	})
	if status.Code(err) == codes.Unimplemented {
		return fmt.Errorf("a sidecar cannot set a plan; connect to the cluster's nodes: %w", err)
	}
	return err
}
