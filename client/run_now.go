package client

import (
	"context"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// RunNow makes a delayed, retrying or recurring job due at once. If the job is running already, nothing changes and
// running is true. A job that has finished, was cancelled or is dead is NOT_FOUND.
//
// A call whose outcome is unknown is not retried, because a recurring job could run once more.
func (c *Client) RunNow(ctx context.Context, pool, tenant, key string) (running bool, err error) {
	var resp *admitv1.RunNowResponse
	err = c.retryAs(ctx, retryPlan{waitsUntil: time.Now(), unrepeatable: true}, func(ctx context.Context) (err error) {
		resp, err = c.dueWork.RunNow(ctx, &admitv1.RunNowRequest{Pool: pool, Tenant: tenant, Key: key})
		return err
	})
	return resp.GetRunning(), err
}
