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

func (a *app) consumersCommand() *cobra.Command {
	req := &admitv1.ListConsumersRequest{}
	cmd := &cobra.Command{
		Use:   "consumers POOL",
		Short: "List consumers and their lag",
		Long: `List consumers. OFFSET is the last event that a consumer has committed. LAG counts
the pool's events after it, of any type and tenant. A consumer is "expired" if the
next event that it needs is no longer retained.`,
		Example: "  admitctl events consumers email",
		Args:    cobra.ExactArgs(1),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
			req.Pool = args[0]
			var resp *admitv1.ListConsumersResponse
			err := c.Retry(ctx, 0, func(ctx context.Context) (err error) {
				resp, err = c.Events().ListConsumers(ctx, req)
				return err
			})
			if err != nil {
				return err
			}
			return a.Print(resp, func(w io.Writer) { consumerTable(w, resp) })
		}),
	}
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "filter by tenant")
	return cmd
}

func consumerTable(w io.Writer, resp *admitv1.ListConsumersResponse) {
	cli.Table(w, "CONSUMER TENANT OFFSET LAG STATE", func(row func(...any)) {
		for _, c := range resp.GetConsumers() {
			next, state := c.GetOffset()+1, ""
			if next < resp.GetFirstOffset() {
				state = "expired"
			}
			row(c.GetName(), c.GetTenant(), c.GetOffset(), resp.GetNextOffset()-next, state)
		}
	})
}

func (a *app) deleteConsumerCommand() *cobra.Command {
	req := &admitv1.DeleteConsumerRequest{}
	cmd := &cobra.Command{
		Use:   "delete-consumer POOL CONSUMER",
		Short: "Delete a consumer's offset",
		Long: `Delete a consumer's offset. If the name is used again, it starts at the oldest
retained event. Stop the consumer first, or its next commit creates it again.`,
		Example: "  admitctl events delete-consumer email audit",
		Args:    cobra.ExactArgs(2),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
			req.Pool, req.Consumer = args[0], args[1]
			var resp *admitv1.DeleteConsumerResponse
			err := c.Retry(ctx, 0, func(ctx context.Context) (err error) {
				resp, err = c.Events().DeleteConsumer(ctx, req)
				return err
			})
			if err != nil {
				return err
			}
			return a.Print(resp, func(w io.Writer) {
				if resp.GetDeleted() {
					fmt.Fprintln(w, "deleted")
				} else {
					fmt.Fprintln(w, "no such consumer; a tenant's consumer needs --tenant")
				}
			})
		}),
	}
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "the consumer's tenant; default: a consumer of the whole pool")
	cli.RefuseEmpty(cmd, "delete a consumer of the whole pool", "tenant")
	return cmd
}
