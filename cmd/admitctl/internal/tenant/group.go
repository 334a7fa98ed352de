package tenant

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) groupCommand() *cobra.Command {
	cmd := a.pausableCommand("group", "TENANT GROUP", "acme run-1")
	cmd.Short = "Show the progress of groups, and pause and resume them"
	cmd.AddCommand(a.groupProgressCommand(), a.groupListCommand())
	return cmd
}

func (a *app) groupProgressCommand() *cobra.Command {
	var f cli.ListFlags
	cmd := &cobra.Command{
		Use:   "progress POOL TENANT [GROUP]",
		Short: "Count a group's queued, running and dead jobs",
		Long: `Count a group's queued, running and dead jobs. Without GROUP, list each of the
tenant's groups that has jobs. Queued jobs include those that are not due yet,
or wait for a retry. Jobs that are done or cancelled are not counted.`,
		Example: "  admitctl group progress email acme june",
		Args:    cobra.RangeArgs(2, 3),
	}
	cmd.Flags().IntVar(&f.Limit, "limit", 100, "maximum number of results; 0 for all")
	cmd.RunE = a.Connects(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		req := &admitv1.ListGroupsRequest{Pool: args[0], Tenant: args[1]}
		if len(args) == 3 {
			req.Group = args[2]
		}
		return cli.PrintList(ctx, a.App, &f, c.DueWork().ListGroups, req, func(w io.Writer, page *admitv1.ListGroupsResponse) {
			cli.Table(w, "GROUP QUEUED RUNNING DEAD PAUSED", func(row func(...any)) {
				for _, g := range page.GetGroups() {
					row(g.GetName(), g.GetQueued(), g.GetRunning(), g.GetDead(), g.GetPaused())
				}
			})
		})
	})
	return cmd
}

func (a *app) groupListCommand() *cobra.Command {
	var f cli.ListFlags
	req := &admitv1.ListPausedGroupsRequest{}
	cmd := &cobra.Command{
		Use:     "list POOL",
		Short:   "List paused groups",
		Long:    `List paused groups, with the number of their queued jobs, due or not.`,
		Example: "  admitctl group list email --tenant acme",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "filter by tenant")
	cmd.Flags().BoolVar(&req.SkipEmpty, "skip-empty", false, "leave out groups without queued jobs")
	cmd.Flags().IntVar(&f.Limit, "limit", 100, "maximum number of results; 0 for all")
	cmd.RunE = a.Connects(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		req.Pool = args[0]
		return cli.PrintList(ctx, a.App, &f, c.DueWork().ListPausedGroups, req, func(w io.Writer, page *admitv1.ListPausedGroupsResponse) {
			GroupTable(w, page.GetGroups(), page.GetNextPageToken() != "")
		})
	})
	return cmd
}

// GroupTable prints paused groups. more means that some were left out.
func GroupTable(w io.Writer, groups []*admitv1.PausedGroup, more bool) {
	cli.Table(w, "TENANT PAUSED-GROUP QUEUED", func(row func(...any)) {
		for _, g := range groups {
			row(g.GetTenant(), g.GetGroup(), g.GetQueued())
		}
	})
	if more {
		fmt.Fprintln(w, `(more are paused; "group list POOL --limit 0" shows all)`)
	}
}
