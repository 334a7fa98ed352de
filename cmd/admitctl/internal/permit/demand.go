package permit

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) demandCommand() *cobra.Command {
	cmd := cli.Group(&cobra.Command{
		Use:     "demand",
		Short:   "Report the backlog of an external queue",
		Example: "  admitctl demand report email --tenant acme --backlog 12",
	})
	cmd.AddCommand(a.reportCommand())
	return cmd
}

func (a *app) reportCommand() *cobra.Command {
	var d client.Demand
	cmd := &cobra.Command{
		Use:   "report POOL --tenant TENANT --backlog COUNT",
		Short: "Report a tenant's backlog in an external queue",
		Long: `Report a tenant's backlog in an external queue. Until the report expires, free
slots that the tenant is entitled to are reserved for it, and lower lanes yield
to it.`,
		Example: "  admitctl demand report email --tenant acme --category otp --backlog 12 --ttl 30s",
		Args:    cobra.ExactArgs(1),
	}
	flags := cmd.Flags()
	flags.StringVar(&d.Tenant, "tenant", "", "tenant ID (required)")
	flags.StringVar(&d.Category, "category", "", "work category, which the policy maps to a lane")
	flags.Int64Var(&d.Backlog, "backlog", 0, "number of queued jobs; 0 clears an earlier report (required)")
	flags.DurationVar(&d.TTL, "ttl", 0, "time until the report expires, up to 60s (default 5s)")
	cli.Required(cmd, "tenant", "backlog")
	cmd.RunE = a.Calls(func(ctx context.Context, c *client.Client, cmd *cobra.Command, args []string) error {
		d.Pool = args[0]
		if cmd.Flags().Changed("ttl") && d.TTL == 0 {
			return &cli.UsageError{Problem: "--ttl: expected up to 60s, got 0s"}
		}
		shedding, err := c.ReportDemand(ctx, d)
		if err != nil {
			return err
		}
		return a.Print(&admitv1.ReportDemandResponse{Shedding: shedding}, func(io.Writer) {})
	})
	return cmd
}
