package tenant

import (
	"context"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// withLanes adds the pool's lanes to an error about an unknown lane. It returns any other
// error unchanged.
func withLanes(ctx context.Context, c *client.Client, pool string, err error) error {
	st := status.Convert(err).Proto()
	for _, detail := range st.GetDetails() {
		var bad errdetails.BadRequest
		if detail.UnmarshalTo(&bad) != nil {
			continue
		}
		for _, v := range bad.GetFieldViolations() {
			if !strings.Contains(v.GetDescription(), "a lane of this pool") {
				continue
			}
			lanes := laneNames(ctx, c, pool)
			v.Description += "; use one of " + strings.Join(lanes, ", ")
			if len(lanes) == 0 || detail.MarshalFrom(&bad) != nil {
				return err
			}
			return status.ErrorProto(st)
		}
	}
	return err
}

// laneNames returns the lanes of a pool, or none if it cannot read them.
func laneNames(ctx context.Context, c *client.Client, pool string) (names []string) {
	resp, _ := c.Status().QueueHealth(ctx, &admitv1.QueueHealthRequest{Pool: pool})
	for _, p := range resp.GetPools() {
		for _, l := range p.GetLanes() {
			names = append(names, l.GetLane())
		}
	}
	return names
}
