package due

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// level2Option names an option of req that needs feature level 2, or returns "".
func level2Option(req *admitv1.ScheduleRequest) string {
	for _, e := range req.GetEntries() {
		switch {
		case e.GetDedupe():
			return "dedupe"
		case e.GetRerun():
			return "rerun"
		}
	}
	if req.GetRequestId() != "" {
		return "--request-id"
	}
	return ""
}

// checkLevel fails if the cluster is too old for req. Nodes that know only level 1 would
// accept it and ignore the option.
func checkLevel(ctx context.Context, c *client.Client, req *admitv1.ScheduleRequest) error {
	option := level2Option(req)
	if option == "" {
		return nil
	}
	var resp *admitv1.ListMembersResponse
	err := c.Retry(ctx, 0, func(ctx context.Context) (err error) {
		resp, err = c.Cluster().ListMembers(ctx, &admitv1.ListMembersRequest{})
		return err
	})
	switch code := status.Code(err); {
	case code == codes.Unimplemented, code == codes.PermissionDenied:
		return nil // a sidecar, or a caller that may only schedule
	case err != nil:
		return err
	case resp.GetFeatureLevel() < 2:
		return fmt.Errorf(`%s needs feature level 2: restart every node with the new admitd, then run "admitctl cluster upgrade" (UPGRADE_REQUIRED)`, option)
	}
	return nil
}
