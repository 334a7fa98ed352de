package due

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) dueCancelCommand() *cobra.Command {
	var key string
	var all bool
	req := &admitv1.CancelEntriesRequest{}
	cmd := &cobra.Command{
		Use:   "cancel POOL {--tenant TENANT --key KEY | --all FILTER...}",
		Short: "Cancel a job in any state, or many jobs",
		Long: `Cancel a job and its future occurrences. A worker that has claimed it finds
out when it next renews or releases, and keeps its slot until then.

With --all, cancel the queued and claimed jobs that match every one of --tenant,
--category, --group and --key-prefix that you give. Try --dry-run first. Dead letters
stay; see "dead purge". Workers go on claiming meanwhile, unless you pause the tenant,
lane or group. Running it again is safe.`,
		Example: `  admitctl due cancel email --tenant acme --key welcome-2
  admitctl due cancel email --all --tenant acme --key-prefix newsletter/ --dry-run`,
		Args: cobra.ExactArgs(1),
	}
	flags := cmd.Flags()
	flags.StringVar(&req.Tenant, "tenant", "", "tenant ID (required with --key)")
	flags.StringVar(&key, "key", "", "job key")
	flags.BoolVar(&all, "all", false, "cancel all jobs that match the filters")
	flags.StringVar(&req.Category, "category", "", "with --all: only this category")
	flags.StringVar(&req.Group, "group", "", "with --all: only this group")
	flags.StringVar(&req.KeyPrefix, "key-prefix", "", "with --all: only keys that start with this")
	flags.BoolVar(&req.DryRun, "dry-run", false, "with --all: count the jobs and show some, without cancelling them")
	cli.RefuseEmpty(cmd, "match every job", "tenant", "category", "group", "key-prefix")
	cancelOne := a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, _ []string) error {
		return a.cancelOne(ctx, c, &admitv1.UnscheduleRequest{Pool: req.GetPool(), Tenant: req.GetTenant(), Key: key})
	})
	cmd.RunE = a.Does(func(ctx context.Context, cmd *cobra.Command, args []string) error {
		if err := checkCancelFlags(cmd, all); err != nil {
			return err
		}
		req.Pool = args[0]
		if all {
			return a.cancelAll(ctx, req)
		}
		return cancelOne(cmd, args)
	})
	return cmd
}

func checkCancelFlags(cmd *cobra.Command, all bool) error {
	given := cmd.Flags().Changed
	filtered := given("category") || given("group") || given("key-prefix")
	switch {
	case !all && (filtered || given("dry-run") || !given("tenant") || !given("key")):
		return &cli.UsageError{Problem: "expected --tenant and --key for one entry, or --all with filters for many"}
	case !all:
		return nil
	case given("key"):
		return &cli.UsageError{Problem: "--key: names one entry; remove --all, or use --key-prefix"}
	case !filtered && !given("tenant"):
		return &cli.UsageError{Problem: "--all: expected at least one of --tenant, --category, --group and --key-prefix"}
	}
	return nil
}

func (a *app) cancelOne(ctx context.Context, c *client.Client, req *admitv1.UnscheduleRequest) error {
	resp, err := c.DueWork().Unschedule(ctx, req)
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

const shownExamples = 10

func (a *app) cancelAll(ctx context.Context, req *admitv1.CancelEntriesRequest) error {
	total, done := &admitv1.CancelEntriesResponse{}, "cancelled"
	if req.GetDryRun() {
		done = "found"
	}
	err := a.inPages(ctx, &cli.ListFlags{}, done, func(ctx context.Context, c *client.Client, _ int32) (int32, string, error) {
		resp, err := c.DueWork().CancelEntries(ctx, req)
		total.Cancelled, total.Claimed = total.Cancelled+resp.GetCancelled(), total.Claimed+resp.GetClaimed()
		total.Examples = append(total.Examples, resp.GetExamples()...)
		total.Examples, req.PageToken = total.Examples[:min(len(total.Examples), shownExamples)], resp.GetNextPageToken()
		return int32(total.Cancelled), req.PageToken, err
	})
	if err != nil {
		return err
	}
	return a.Print(total, func(w io.Writer) {
		if req.GetDryRun() {
			done = "would be cancelled"
		}
		fmt.Fprintf(w, "%d %s, of which workers have %d\n", total.GetCancelled(), done, total.GetClaimed())
		if len(total.GetExamples()) > 0 {
			entryTable(w, total.GetExamples())
		}
	})
}
