package cli

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// RequireLevel2 fails if the cluster is too old for the named option; "" needs no check.
// Nodes that know only level 1 would accept the request and ignore the option.
func RequireLevel2(ctx context.Context, c *client.Client, option string) error {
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
		return nil // a sidecar, or a caller that may not list members
	case err != nil:
		return err
	case resp.GetFeatureLevel() < 2:
		return fmt.Errorf(`%s needs feature level 2: restart every node with the new admitd, then run "admitctl cluster upgrade" (UPGRADE_REQUIRED)`, option)
	}
	return nil
}
