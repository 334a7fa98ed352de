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
	return a.actOnSelection(&cobra.Command{
		Use:   "cancel POOL {--tenant TENANT --key KEY | --all FILTER...}",
		Short: "Cancel a job in any state, or many jobs",
		Long: `Cancel a job, with its future occurrences and its dead letters. A worker that has
claimed it finds out when it next renews or releases, and keeps its slot until then.

With --all, cancel the queued, claimed and dead jobs that match every one of
--tenant, --category, --group and --key-prefix that you give. Try --dry-run first.
Workers go on claiming meanwhile, unless you pause the tenant, lane or group.
Running it again is safe.`,
		Example: `  admitctl jobs cancel email --tenant acme --key welcome-2
  admitctl jobs cancel email --all --tenant acme --key-prefix newsletter/ --dry-run`,
		Args: cobra.ExactArgs(1),
	}, a.cancelOne, a.cancelAll)
}

func (a *app) cancelOne(ctx context.Context, c *client.Client, s *selection) error {
	resp, err := c.DueWork().Unschedule(ctx, &admitv1.UnscheduleRequest{Pool: s.pool, Tenant: s.tenant, Key: s.key})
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
}

func (a *app) cancelAll(ctx context.Context, s *selection) error {
	total := &admitv1.CancelEntriesResponse{}
	return a.actOnAll(ctx, s, bulkAction{
		done: "cancelled", total: total, examples: &total.Examples,
		call: func(ctx context.Context, c *client.Client, pageToken string) (selectionPage, int64, error) {
			resp, err := c.DueWork().CancelEntries(ctx, &admitv1.CancelEntriesRequest{
				Pool: s.pool, Tenant: s.tenant, Category: s.category, Group: s.group, KeyPrefix: s.keyPrefix, DryRun: s.dryRun, PageToken: pageToken,
			})
			total.Cancelled += resp.GetCancelled()
			total.Claimed += resp.GetClaimed()
			return resp, total.Cancelled, err
		},
		summary: func(done string) string {
			return fmt.Sprintf("%d %s, of which workers have %d", total.Cancelled, done, total.Claimed)
		},
	})
}
