package client

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Schedule adds or updates up to 1000 jobs and retries transient failures. It generates a request
// ID if req has none, so a retry does not repeat a finished job. Check the status of each result:
// a job can be shed or fail while the call succeeds.
func (c *Client) Schedule(ctx context.Context, req *admitv1.ScheduleRequest) (resp *admitv1.ScheduleResponse, err error) {
	detection := min(keepaliveTime+keepaliveTimeout, c.retryFor)
	withID := req
	if req.GetRequestId() == "" {
		withID = &admitv1.ScheduleRequest{RequestId: c.NewRetryID(detection)}
		proto.Merge(withID, req)
	}
	// No per-try timeout: a busy cluster serves large batches last. A health check or keepalive detects a frozen node
	// instead. The time that takes (detection) is added to the retry period, so that time is left to retry.
	plan := retryPlan{waitsUntil: time.Now().Add(detection), untimed: true}
	err = c.retryAs(ctx, plan, func(ctx context.Context) (err error) {
		resp, err = c.dueWork.Schedule(ctx, withID)
		return err
	})
	return resp, err
}
