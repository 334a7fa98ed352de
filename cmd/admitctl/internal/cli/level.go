package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Need is an option in use and the feature level that it needs. The zero value needs nothing.
type Need struct {
	Level  uint32
	Option string
}

// FlagNeed returns the need of the first of the flags that was given.
func FlagNeed(cmd *cobra.Command, level uint32, flags ...string) Need {
	if i := slices.IndexFunc(flags, cmd.Flags().Changed); i >= 0 {
		return Need{level, "--" + flags[i]}
	}
	return Need{}
}

// Or returns the need with the higher level, or n if they are equal.
func (n Need) Or(other Need) Need {
	if other.Level > n.Level {
		return other
	}
	return n
}

// Check fails if the cluster is too old for the option. Nodes that do not know the
// level would accept the request and ignore the option.
func (n Need) Check(ctx context.Context, c *client.Client) error {
	if n.Level == 0 {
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
	case resp.GetFeatureLevel() < n.Level:
		return fmt.Errorf(`%s needs feature level %d: restart every node with the new admitd, then run "admitctl cluster upgrade" (UPGRADE_REQUIRED)`, n.Option, n.Level)
	}
	return nil
}
