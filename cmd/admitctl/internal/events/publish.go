package events

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) publishCommand() *cobra.Command {
	spec := &admitv1.EventSpec{}
	cmd := &cobra.Command{
		Use:     "publish POOL --type TYPE",
		Short:   "Publish an event and print its offset",
		Example: "  admitctl events publish email --type campaign.sent --tenant acme --key june",
		Args:    cobra.ExactArgs(1),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
			resp, err := c.Publish(ctx, &admitv1.PublishRequest{Pool: args[0], Events: []*admitv1.EventSpec{spec}})
			if err != nil {
				return err
			}
			result := resp.GetResults()[0]
			if failure := result.GetError(); failure != nil {
				return fmt.Errorf("%s (%s)", failure.GetMessage(), failure.GetReason())
			}
			if result.GetDuplicate() && spec.GetId() != "" {
				a.Say("ID %q was already published", spec.GetId())
			}
			return a.Print(result, func(w io.Writer) { fmt.Fprintln(w, result.GetOffset()) })
		}),
	}
	flags := cmd.Flags()
	flags.StringVar(&spec.Type, "type", "", "event type, such as order.paid")
	flags.StringVar(&spec.Tenant, "tenant", "", "the event's tenant; default: an event of the whole pool")
	flags.StringVar(&spec.Key, "key", "", "what the event is about, such as an order number")
	flags.StringVar(&spec.Id, "id", "", "idempotency key: a retained ID is not published again; default: random")
	cli.Required(cmd, "type")
	return cmd
}
