package client

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// AllPools is the pool with which DeleteTenant deletes a tenant from every pool.
const AllPools = "*"

// DeleteOptions are the options of DeleteTenant.
type DeleteOptions struct {
	// DeleteUsage also deletes the tenant's rows of the usage ledger.
	DeleteUsage bool
	// DryRun only counts the rows.
	DryRun bool
	// Wait returns only once the deletion is finished. Never set it in one of the tenant's own jobs or requests, whose
	// end the deletion waits for.
	Wait bool
}

// DeleteTenant deletes all that a pool, or AllPools, holds of a tenant, and returns what each pool held. It asks the
// tenant's running work to stop, and the cluster finishes the deletion once that has ended. DeleteTenant retries transient
// failures, and needs the operator role and a connection to nodes, not to a sidecar.
func (c *Client) DeleteTenant(ctx context.Context, pool, tenant string, options DeleteOptions) ([]*admitv1.TenantData, error) {
	call := func(dryRun bool) (resp *admitv1.DeleteTenantResponse, err error) {
		req := &admitv1.DeleteTenantRequest{Pool: pool, Tenant: tenant, DeleteUsage: options.DeleteUsage, DryRun: dryRun}
		if pool == AllPools {
			req.Pool, req.AllPools = "", true
		}
		err = c.retry(ctx, func(ctx context.Context) (err error) {
			resp, err = c.policy.DeleteTenant(ctx, req)
			return err
		})
		return resp, err
	}
	first, err := call(options.DryRun)
	if status.Code(err) == codes.Unimplemented {
		return nil, fmt.Errorf("a sidecar cannot delete a tenant; connect to the cluster's nodes: %w", err)
	}
	if err != nil || options.DryRun || !options.Wait {
		return first.GetPools(), err
	}
	for latest, pause := first, 20*time.Millisecond; latest.GetDeleting(); pause = min(2*pause, time.Second) {
		err = sleep(ctx, pause)
		if err == nil {
			latest, err = call(true)
		}
		if err != nil {
			return first.GetPools(), fmt.Errorf("wait for the deletion, which goes on: %w", err)
		}
	}
	return first.GetPools(), nil
}
