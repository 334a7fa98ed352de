package due

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) deadRedriveCommand() *cobra.Command {
	var which deadFlags
	var f cli.ListFlags
	var perSecond int32
	cmd := &cobra.Command{
		Use:   "redrive POOL",
		Short: "Retry dead letters",
		Long: `Requeue dead letters, oldest first. Each keeps its fields, but loses its
deadline, and its attempt count is reset. Use --per-second to avoid flooding a
provider that has just recovered. Jobs dead-lettered while the command runs are
skipped.`,
		Example: "  admitctl dead redrive email --tenant acme --reason EXPIRED --per-second 10",
		Args:    cobra.ExactArgs(1),
	}
	which.register(cmd)
	cli.RefuseEmpty(cmd, "match every job", "tenant", "lane", "key-prefix", "reason")
	cmd.Flags().IntVar(&f.Limit, "limit", 0, "maximum number of jobs to redrive; 0 for all")
	cmd.Flags().Int32Var(&perSecond, "per-second", 0, "jobs to make due per second; 0 for all at once")
	cmd.RunE = a.Does(func(ctx context.Context, cmd *cobra.Command, args []string) error {
		if err := which.check(cmd); err != nil {
			return err
		}
		all, deadlines := &admitv1.RedriveResponse{}, false
		err := a.inPages(ctx, &f, "redriven", func(ctx context.Context, c *client.Client, limit int32) (int32, string, error) {
			if all.NextPageToken == "" {
				if err := which.checkGroupSupport(ctx, c, args[0]); err != nil {
					return 0, "", err
				}
				deadlines = anyDeadline(ctx, c, args[0], &which.filter)
			}
			resp, err := c.DueWork().Redrive(ctx, &admitv1.RedriveRequest{
				Pool: args[0], Filter: &which.filter, Limit: limit, PerSecond: perSecond, PageToken: all.NextPageToken,
			})
			all.Redriven, all.NextPageToken = all.Redriven+resp.GetRedriven(), resp.GetNextPageToken()
			return all.Redriven, all.NextPageToken, err
		})
		if err != nil {
			return err
		}
		if deadlines && all.GetRedriven() > 0 {
			a.Say("a redriven job loses its deadline, and runs however late it is")
		}
		return a.Print(all, func(w io.Writer) { fmt.Fprintf(w, "%d redriven\n", all.GetRedriven()) })
	})
	return cmd
}

// anyDeadline reports whether a dead letter that matches has a deadline, or may have one because the list is too long or
// cannot be read.
func anyDeadline(ctx context.Context, c *client.Client, pool string, filter *admitv1.DeadFilter) bool {
	page, err := c.DueWork().ListDead(ctx, &admitv1.ListDeadRequest{Pool: pool, Filter: filter, PageSize: 1000})
	return err != nil || page.GetNextPageToken() != "" ||
		slices.ContainsFunc(page.GetEntries(), func(e *admitv1.Entry) bool { return e.GetDeadlineAt() != nil })
}

func (a *app) deadPurgeCommand() *cobra.Command {
	var which deadFlags
	var f cli.ListFlags
	var everything bool
	cmd := &cobra.Command{
		Use:   "purge POOL {--tenant T | --lane L | --group G | --key K | --key-prefix P | --reason R | --failure-code C | --all}",
		Short: "Permanently delete dead letters",
		Long: `Permanently delete dead letters, oldest first. Jobs dead-lettered
while the command runs are kept.`,
		Example: "  admitctl dead purge email --tenant acme --key-prefix welcome-",
		Args:    cobra.ExactArgs(1),
	}
	which.register(cmd)
	cli.RefuseEmpty(cmd, "match every job", "tenant", "lane", "key-prefix", "reason")
	cmd.Flags().IntVar(&f.Limit, "limit", 0, "maximum number of jobs to delete; 0 for all")
	cmd.Flags().BoolVar(&everything, "all", false, "delete all dead letters in the pool")
	cmd.MarkFlagsOneRequired("tenant", "lane", "group", "key", "key-prefix", "reason", "failure-code", "all")
	cmd.RunE = a.Does(func(ctx context.Context, cmd *cobra.Command, args []string) error {
		if err := which.check(cmd); err != nil {
			return err
		}
		all := &admitv1.PurgeDeadResponse{}
		err := a.inPages(ctx, &f, "purged", func(ctx context.Context, c *client.Client, limit int32) (int32, string, error) {
			if all.NextPageToken == "" {
				if err := which.checkGroupSupport(ctx, c, args[0]); err != nil {
					return 0, "", err
				}
			}
			resp, err := c.DueWork().PurgeDead(ctx, &admitv1.PurgeDeadRequest{
				Pool: args[0], Filter: &which.filter, Limit: limit, PageToken: all.NextPageToken,
			})
			all.Purged, all.NextPageToken = all.Purged+resp.GetPurged(), resp.GetNextPageToken()
			return all.Purged, all.NextPageToken, err
		})
		if err != nil {
			return err
		}
		return a.Print(all, func(w io.Writer) { fmt.Fprintf(w, "%d purged\n", all.GetPurged()) })
	})
	return cmd
}

// inPages repeats call until the last page or the limit. call returns the count so far and the
// next page token. The timeout applies to each call separately.
func (a *app) inPages(
	ctx context.Context, f *cli.ListFlags, done string,
	call func(ctx context.Context, c *client.Client, limit int32) (int32, string, error),
) error {
	if err := f.Check(); err != nil {
		return err
	}
	c, err := a.Dial(client.WithRetryFor(cli.RetryFor))
	if err != nil {
		return err
	}
	defer c.Close()
	bar := a.NewProgress()
	defer bar.End()
	var total int32
	return f.EachPage(func(size int32, token string) (int, string, error) {
		if token != "" {
			part := -1.0
			if f.Limit > 0 {
				part = float64(total) / float64(f.Limit)
			}
			bar.At(part, fmt.Sprintf("%d %s", total, done))
		}
		timed, cancel := context.WithTimeout(ctx, a.Timeout)
		defer cancel()
		n, next, err := call(timed, c, size)
		if err != nil && total > 0 {
			a.Say("%d jobs were %s before the error", total, done)
		}
		total = n
		return int(n), next, err
	})
}
