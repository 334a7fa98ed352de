// Package usage has the commands that report what tenants have used: usage, budgets and ledger.
package usage

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	outputCSV = "csv"
	pageSize  = 10_000
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{a.usageCommand(), a.budgetsCommand(), a.ledgerCommand()}
}

func (a *app) usageCommand() *cobra.Command {
	req := &admitv1.GetUsageRequest{PageSize: pageSize}
	cmd := &cobra.Command{
		Use:   "usage POOL",
		Short: "Report what tenants have used, by day, model or another key",
		Long: `Add up a pool's usage ledger, by default for each tenant in this month. The
pool's policy needs "usage". A permit counts on the day that it ends, and
refused requests do not count. Money is in currency units. The ESTIMATED columns
have the part that nobody has confirmed, as after a crash; "admitctl ledger
correct" replaces it.`,
		Example: `  admitctl usage email --tenant acme --by day,category
  admitctl usage email --from 2027-01 --to 2027-03 --by month,tenant -o csv`,
		Args: cobra.ExactArgs(1),
	}
	flags := cmd.Flags()
	flags.StringVar(&req.Tenant, "tenant", "", "filter by tenant")
	flags.StringVar(&req.FromDate, "from", "", "first day or month, such as 2027-01-31 or 2027-01 (default: the month of --to)")
	flags.StringVar(&req.ToDate, "to", "", "last day or month, included (default: today)")
	flags.StringSliceVar(&req.By, "by", []string{"tenant"}, "group by day, month, tenant, category or keys of the policy's usage.by")
	flags.VarP(&cli.OutputFlag{Format: &a.Output, Extra: []string{outputCSV}}, "output", "o", "output format: text, json, yaml or csv")
	cli.Complete(cmd, "output", append(slices.Clone(cli.OutputFormats), outputCSV)...)
	cmd.RunE = a.Calls(func(_ context.Context, c *client.Client, cmd *cobra.Command, args []string) error {
		req.Pool = args[0]
		for i := range req.By {
			req.By[i] = strings.TrimSpace(req.By[i])
		}
		return a.report(cmd.Context(), c, req)
	})
	return cmd
}
