package usage

import (
	"context"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) ledgerCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "ledger", Short: "Correct the usage ledger"}
	cmd.AddCommand(a.correctCommand())
	return cli.Group(cmd)
}

func (a *app) correctCommand() *cobra.Command {
	req := &admitv1.CorrectUsageRequest{}
	cmd := &cobra.Command{
		Use:   "correct POOL",
		Short: "Add to or take from one row of the ledger, together with its budgets",
		Long: `Add amounts, which may be negative, to one row of the usage ledger. The budgets
that still count that usage change too. Usage from before a "bucket reset" no
longer counts. A budget whose window began during or after the row's day, such
as an HOUR window, stays as it is, and the command says so. The amounts that you
name are then no longer shown as estimated.

A row has a day, a tenant, a category and the keys of the policy's usage.by. Give
as many as it takes to select one. The call is never retried: if its outcome is
unknown, check the row with "admitctl usage" before you repeat it.`,
		Example: "  admitctl ledger correct email --day 2027-01-31 --tenant acme --keys model=large --money -0.69",
		Args:    cobra.ExactArgs(1),
	}
	flags := cmd.Flags()
	flags.StringVar(&req.Date, "day", "", "the row's day, such as 2027-01-31")
	flags.StringVar(&req.Tenant, "tenant", "", "the row's tenant")
	flags.StringVar(&req.Category, "category", "", "the row's category")
	flags.StringToStringVar(&req.Keys, "keys", nil, "the row's keys, as `KEY=VALUE,...`")
	flags.Int64Var(&req.Cost, "cost", 0, "what to add to its cost")
	flags.StringToInt64Var(&req.Meters, "meters", nil, "what to add to its meters, as `METER=N,...`")
	cli.AddMoneyFlag(cmd, "money", "meters", "what to add to its money")
	cmd.MarkFlagsOneRequired("money", "meters", "cost")
	cli.Required(cmd, "day", "tenant")
	cmd.RunE = a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		req.Pool = args[0]
		resp, err := c.Usage().CorrectUsage(ctx, req)
		if err != nil {
			return err
		}
		for _, b := range resp.GetBudgets() {
			a.Say("budget %s has now spent %s of %s", b.GetBucket(), cli.Amount(b, b.GetSpent()), cli.Amount(b, b.GetCapacity()))
		}
		for _, name := range resp.GetSkippedBudgets() {
			a.Say("budget %s has not changed: its window began during or after that day; to lower it, use admitctl bucket credit", name)
		}
		if len(resp.GetBudgets()) == 0 {
			a.Say("no budget has changed")
		}
		return a.Print(resp, func(w io.Writer) { writeRow(w, resp.GetRow()) })
	})
	return cmd
}

func writeRow(w io.Writer, row *admitv1.UsageRow) {
	by := []string{"day", "tenant", "category"}
	for _, name := range slices.Sorted(maps.Keys(row.GetGroup())) {
		if !slices.Contains(by, name) {
			by = append(by, name)
		}
	}
	rows := []*admitv1.UsageRow{row}
	table := tableWriter(w, by, rows)
	_, _ = table.rows(rows), table.end(nil) // a table writer never returns an error
}
