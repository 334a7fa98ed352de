package cli

import (
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// ExplainUnimplemented rewrites an Unimplemented error if --addr is a sidecar, which it detects with ListMembers:
// nodes serve that method and sidecars do not. Other errors are returned unchanged.
func (a *App) ExplainUnimplemented(ctx context.Context, cmd *cobra.Command, err error) error {
	if StatusOf(err).Code() != codes.Unimplemented {
		return err
	}
	c, dialErr := a.Dial()
	if dialErr != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	_, listErr := c.Cluster().ListMembers(ctx, &admitv1.ListMembersRequest{})
	if status.Code(listErr) != codes.Unimplemented {
		return err
	}
	hint := status.Errorf(codes.Unimplemented, "%s does not support %q: set --addr to a node, not a sidecar", a.Addr, cmd.CommandPath())
	return &CodeError{Code: ExitCode(err), Err: hint}
}
