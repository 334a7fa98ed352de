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
	var start string
	totals := []*periodTotal{
		{flag: "top-up", noun: "top-up", tokens: &req.TopUp, usage: "total of the period's top-ups, in `TOKENS`"},
		{flag: "refunded", noun: "refund", tokens: &req.Refunded, usage: "how many `TOKENS` of --top-up you have refunded in total"},
	}
	cmd := &cobra.Command{
		Use:   "billing-period POOL BUCKET",
		Short: "Renew or top up a tenant's one_shot bucket",
		Long: `Set a tenant's billing period in a one_shot bucket. The first --start, and each
later one, clears the usage and replaces the top-up. The same --start can only
raise the totals, and an earlier one changes nothing, so it is safe to repeat.
To take a top-up back, keep it in --top-up and add it to --refunded.`,
		Example: "  admitctl bucket billing-period api monthly --tenant acme --start 2025-03-17T09:30:00Z --top-up 500",
		Args:    cobra.ExactArgs(2),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, cmd *cobra.Command, args []string) error {
			began, err := time.Parse(time.RFC3339, start)
			if err != nil {
				return &cli.UsageError{Problem: fmt.Sprintf("--start: expected a time such as 2025-03-17T09:30:00Z, got %q", start)}
			}
			req.Pool, req.Bucket, req.Start = args[0], args[1], timestamppb.New(began)
			money := a.moneyBucketsOf(ctx, req.Pool)
			for _, total := range totals {
				if err := total.readMoney(cmd, money, req.Bucket); err != nil {
					return err
				}
			}
			resp, err := c.Policy().SetBillingPeriod(ctx, req)
			if err != nil {
				return err
			}
			if resp.GetChanged() {
				a.Say("set the billing period of tenant %s in bucket %s", req.Tenant, req.Bucket)
			} else {
				a.Say("nothing changed: tenant %s has a later period, or this one with at least that top-up and refund", req.Tenant)
			}
			for _, total := range totals {
				if cmd.Flags().Changed(total.flag) && policy.BelowOneCent(*total.tokens) {
					isMoney, _ := money() // the period is set, so an error only loses the warning
					if isMoney[req.Bucket] {
						a.Say("warning: bucket %s counts millionths, so the %s is %s; for currency units, use --%s-money",
							req.Bucket, total.noun, policy.Amount(*total.tokens, true), total.flag)
					}
				}
			}
			return a.Print(resp, func(io.Writer) {})
		}),
	}
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "the tenant (required)")
	cmd.Flags().StringVar(&start, "start", "", "`TIME` at which the period began, in RFC 3339 (required)")
	for _, total := range totals {
		total.register(cmd)
	}
	return cmd
}

// periodTotal is one of a billing period's totals, given in tokens with --FLAG or in currency units with --FLAG-money.
type periodTotal struct {
	flag, noun, usage string
	tokens            *int64
	money             string
}

func (t *periodTotal) register(cmd *cobra.Command) {
	cmd.Flags().Int64Var(t.tokens, t.flag, 0, t.usage)
	cmd.Flags().StringVar(&t.money, t.flag+"-money", "", "in place of --"+t.flag+", an `AMOUNT` in currency units such as 5.00")
	cmd.MarkFlagsMutuallyExclusive(t.flag, t.flag+"-money")
}

// readMoney sets t.tokens from the --FLAG-money amount, if the user gave one.
func (t *periodTotal) readMoney(cmd *cobra.Command, money moneyBuckets, bucket string) (err error) {
	if !cmd.Flags().Changed(t.flag + "-money") {
		return nil
	}
	*t.tokens, err = money.millionths(bucket, t.money, "--"+t.flag)
	if err != nil {
		return &cli.UsageError{Problem: fmt.Sprintf("--%s-money: %v", t.flag, err)}
	}
	return nil
}
