package tenant

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) billingPeriodCommand() *cobra.Command {
	req := &admitv1.SetBillingPeriodRequest{}
	var start, money string
	cmd := &cobra.Command{
		Use:   "billing-period POOL BUCKET",
		Short: "Renew or top up a tenant's one_shot bucket",
		Long: `Set a tenant's billing period in a one_shot bucket. The first --start, and each
later one, clears the usage and replaces the top-up. The same --start can only
raise the top-up, and an earlier one changes nothing, so it is safe to repeat.`,
		Example: "  admitctl bucket billing-period api monthly --tenant acme --start 2025-03-17T09:30:00Z --top-up 500",
		Args:    cobra.ExactArgs(2),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, cmd *cobra.Command, args []string) error {
			began, err := time.Parse(time.RFC3339, start)
			if err != nil {
				return &cli.UsageError{Problem: fmt.Sprintf("--start: expected a time such as 2025-03-17T09:30:00Z, got %q", start)}
			}
			req.Pool, req.Bucket, req.Start = args[0], args[1], timestamppb.New(began)
			if cmd.Flags().Changed("top-up-money") {
				req.TopUp, err = a.moneyBucketsOf(ctx, req.Pool).millionths(req.Bucket, money, "--top-up")
				if err != nil {
					return &cli.UsageError{Problem: "--top-up-money: " + err.Error()}
				}
			}
			resp, err := c.Policy().SetBillingPeriod(ctx, req)
			if err != nil {
				return err
			}
			if resp.GetChanged() {
				a.Say("set the billing period of tenant %s in bucket %s", req.Tenant, req.Bucket)
			} else {
				a.Say("nothing changed: tenant %s has a later period, or this one with at least that top-up", req.Tenant)
			}
			if cmd.Flags().Changed("top-up") && policy.BelowOneCent(req.TopUp) {
				isMoney, _ := a.moneyBucketsOf(ctx, req.Pool)() // the period is set, so an error only loses the warning
				if isMoney[req.Bucket] {
					a.Say("warning: bucket %s counts millionths, so the top-up is %s; for currency units, use --top-up-money", req.Bucket, policy.Amount(req.TopUp, true))
				}
			}
			return a.Print(resp, func(io.Writer) {})
		}),
	}
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "the tenant (required)")
	cmd.Flags().StringVar(&start, "start", "", "`TIME` at which the period began, in RFC 3339 (required)")
	cmd.Flags().Int64Var(&req.TopUp, "top-up", 0, "total of the period's top-ups, in `TOKENS`")
	cmd.Flags().StringVar(&money, "top-up-money", "", "in place of --top-up, an `AMOUNT` in currency units such as 5.00")
	cmd.MarkFlagsMutuallyExclusive("top-up", "top-up-money")
	return cmd
}
