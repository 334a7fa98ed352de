package status

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) workersCommand() *cobra.Command {
	req := &admitv1.ListWorkersRequest{}
	cmd := &cobra.Command{
		Use:   "workers POOL",
		Short: "List the workers that poll a pool or run its jobs",
		Long: `List a pool's workers by ID, with their lanes, running jobs and last poll. A worker
stays listed for 10 minutes after its last poll, and while it runs a job. A new leader
knows a worker's polls only from its next one.`,
		Example: "  admitctl workers email",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().Int32Var(&req.Limit, "limit", 100, "maximum number of results, up to 1000")
	cmd.RunE = a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		req.Pool = args[0]
		resp, err := c.DueWork().ListWorkers(ctx, req)
		if err != nil {
			return err
		}
		return a.Print(resp, func(w io.Writer) {
			unpolledText(w, req.GetPool(), resp.GetUnpolled())
			workerTable(w, resp)
		})
	})
	return cmd
}

func workerTable(w io.Writer, resp *admitv1.ListWorkersResponse) {
	cli.Table(w, "WORKER LANES CATEGORIES TENANTS RUNNING LAST-POLL", func(row func(...any)) {
		for _, worker := range resp.GetWorkers() {
			var lanes, categories, tenants, last string
			if idle := worker.GetLastPoll(); idle != nil {
				lanes, tenants = cmp.Or(strings.Join(worker.GetLanes(), ","), "all"), cmp.Or(strings.Join(worker.GetTenants(), ","), "all")
				categories = cmp.Or(strings.Join(worker.GetCategories(), ","), "all")
				last = "now"
				if idle.AsDuration() > 0 {
					last = cli.Rough(idle) + " ago"
				}
			}
			row(cmp.Or(worker.GetId(), "(unnamed)"), lanes, categories, tenants, worker.GetRunning(), last)
		}
	})
	if more := resp.GetTotal() - int64(len(resp.GetWorkers())); more > 0 {
		fmt.Fprintf(w, "and %d more; raise --limit to see them\n", more)
	}
}

// unpolledLanes returns the pool's lanes with jobs that could start, but that no worker polls for. It is only a
// hint, so errors are ignored: the caller's role may not allow ListWorkers.
func unpolledLanes(ctx context.Context, c *client.Client, pool string) []*admitv1.UnpolledLane {
	resp, _ := c.DueWork().ListWorkers(ctx, &admitv1.ListWorkersRequest{Pool: pool, Limit: 1})
	return resp.GetUnpolled()
}

// covers reports whether a job of that lane and category is among the unpolled ones.
func covers(l *admitv1.UnpolledLane, lane, category string) bool {
	return l.GetLane() == lane && (l.GetCategory() == category || l.GetCategory() == "" && !slices.Contains(l.GetExceptCategories(), category))
}

func unpolledText(w io.Writer, pool string, lanes []*admitv1.UnpolledLane) {
	for _, l := range lanes {
		what := "lane " + l.GetLane() + " of pool " + pool
		if l.GetCategory() != "" {
			what = "category " + l.GetCategory() + " in " + what
		} else if except := l.GetExceptCategories(); len(except) > 0 {
			what += " (categories other than " + strings.Join(except, ", ") + ")"
		}
		fmt.Fprintf(w, "no worker has polled %s for %s, although jobs are due; start a worker for it\n", what, cli.Rough(l.GetUnpolledFor()))
	}
}
