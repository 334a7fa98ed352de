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
		Short: "Take an entry out of the index, whatever its state",
		Long: `Take an entry out of the index: it is not done any more, nor does it come back. A
worker that has claimed it learns of that when it renews or releases, and keeps its
slot until then.`,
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
