// Package spend reads one caller's budgets and spend in a pool, in the form that the proxy shows them to that caller.
//
// The proxy's credential can read every tenant, so this package copies out only the caller's own figures.
package spend

import (
	"context"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Query names a caller in a pool.
type Query struct {
	Pool, Tenant string
	// Keys are the request keys whose value is the authenticated caller. Leave out keys that a caller can choose,
	// or it could read another caller's figures.
	Keys map[string]string
	// Buckets and Ledger are from the pool's policy. Ledger is nil if it has none.
	Buckets []*admitv1.Bucket
	Ledger  *admitv1.UsageLedger
}

// Report is a caller's figures in one pool.
type Report struct {
	Pool    string   `json:"pool"`
	Budgets []Budget `json:"budgets"`
	Spend   *Spend   `json:"spend,omitempty"`
}

// Read returns the caller's report, or nil if the pool does not admit the tenant. It passes on the cluster's errors
// unchanged.
func Read(ctx context.Context, c *client.Client, q *Query) (*Report, error) {
	_, err := c.Status().GetTenant(ctx, &admitv1.GetTenantRequest{Pool: q.Pool, Tenant: q.Tenant})
	if errinfo.Reason(err) == "UNKNOWN_TENANT" {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	r := &Report{Pool: q.Pool}
	r.Budgets, err = readBudgets(ctx, c, q)
	if err == nil && q.Ledger != nil {
		r.Spend, err = readLedger(ctx, c, q)
	}
	return r, err
}
