package due

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) dueRunCommand() *cobra.Command {
	return a.actOnSelection(&cobra.Command{
		Use:   "run POOL {--tenant TENANT --key KEY | --all FILTER...}",
		Short: "Make a job due now, or many jobs",
		Long: `Make a delayed, retrying or recurring job due now. It still waits for its limits
and for a worker, and keeps its attempts and its deadline. A job with --every gets
an extra run and keeps its schedule, and a cadence continues from this run.

With --all, do so for the jobs that match every one of --tenant, --category,
--group and --key-prefix that you give. Try --dry-run first: it includes jobs
that are not due for months.

Jobs that are due or running are left as they are. For dead letters, use "dead
redrive". If you repeat the command, recurring jobs may run once more.`,
		Example: `  admitctl jobs run email --tenant acme --key welcome-1
  admitctl jobs run email --all --tenant acme --key-prefix sync/ --dry-run`,
		Args: cobra.ExactArgs(1),
	}, a.runOne, a.runAll)
}

func (a *app) runOne(ctx context.Context, c *client.Client, s *selection) error {
	resp, err := c.DueWork().RunNow(ctx, &admitv1.RunNowRequest{Pool: s.pool, Tenant: s.tenant, Key: s.key})
	if err != nil {
		return err
	}
	return a.Print(resp, func(w io.Writer) {
		if resp.GetRunning() {
			fmt.Fprintln(w, "already running")
		} else {
			fmt.Fprintln(w, "due now")
		}
	})
}

func (a *app) runAll(ctx context.Context, s *selection) error {
	total := &admitv1.RunEntriesNowResponse{}
	return a.actOnAll(ctx, s, bulkAction{
		done: "made due", total: total, examples: &total.Examples,
		call: func(ctx context.Context, c *client.Client, pageToken string) (selectionPage, int64, error) {
			resp, err := c.DueWork().RunEntriesNow(ctx, &admitv1.RunEntriesNowRequest{
				Pool: s.pool, Tenant: s.tenant, Category: s.category, Group: s.group, KeyPrefix: s.keyPrefix, DryRun: s.dryRun, PageToken: pageToken,
			})
			total.MadeDue += resp.GetMadeDue()
			return resp, total.MadeDue, err
		},
		summary: func(done string) string { return fmt.Sprintf("%d %s", total.MadeDue, done) },
	})
}
