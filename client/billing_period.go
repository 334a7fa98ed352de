package client

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// BillingPeriod is a tenant's billing period in a one_shot TENANT bucket.
type BillingPeriod struct {
	Bucket string
	// Start is when the period began, exactly the same in every call for it.
	Start time.Time
	// TopUp is the total of the period's top-ups, in tokens or in millionths of a currency unit.
	TopUp int64
	// Refunded is the part of TopUp that you have refunded, as a total. It is taken off the capacity again.
	Refunded int64
}

// SetBillingPeriod refills a tenant's bucket if the period is new, and adds the top-up to its capacity until the next
// period. A repeated or outdated call changes nothing. SetBillingPeriod retries transient failures, and needs the
// billing or admin role and a connection to nodes, not to a sidecar.
func (c *Client) SetBillingPeriod(ctx context.Context, pool, tenant string, period BillingPeriod) error {
	req := &admitv1.SetBillingPeriodRequest{
		Pool: pool, Tenant: tenant, Bucket: period.Bucket, Start: timestamppb.New(period.Start), TopUp: period.TopUp, Refunded: period.Refunded,
	}
	err := c.retry(ctx, func(ctx context.Context) error {
		_, err := c.policy.SetBillingPeriod(ctx, req)
		return err
	})
	if status.Code(err) == codes.Unimplemented {
		return fmt.Errorf("a sidecar cannot set a billing period; connect to the cluster's nodes: %w", err)
	}
	return err
}
