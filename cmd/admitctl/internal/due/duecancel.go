package due

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) dueCancelCommand() *cobra.Command {
	var tenant, key string
	cmd := &cobra.Command{
		Use:   "cancel POOL --tenant TENANT --key KEY",
		Short: "Cancel an entry in any state",
		Long: `Cancel an entry and its future occurrences. A worker that has claimed it finds
out when it next renews or releases, and keeps its slot until then.`,
		Example: "  admitctl due cancel email --tenant acme --key welcome-2",
		Args:    cobra.ExactArgs(1),
	}
	nameEntry(cmd, &tenant, &key)
	cmd.RunE = a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		resp, err := c.DueWork().Unschedule(ctx, &admitv1.UnscheduleRequest{Pool: args[0], Tenant: tenant, Key: key})
		if err != nil {
			return err
		}
		return a.Print(resp, func(w io.Writer) {
			if resp.GetWasClaimed() {
				fmt.Fprintln(w, "cancelled, but a worker has it")
			} else {
				fmt.Fprintln(w, "cancelled")
			}
		})
	})
	return cmd
}
