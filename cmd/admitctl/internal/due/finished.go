package due

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) dueFinishedCommand() *cobra.Command {
	var f cli.ListFlags
	req := &admitv1.ListFinishedRequest{}
	cmd := &cobra.Command{
		Use:   "finished POOL",
		Short: "Show how recent jobs ended",
		Long: `List the jobs that are done, dead or cancelled, newest first. A key has one
record, of its latest job. A pool keeps 10,000, unless it sets "finished_jobs".`,
		Example: "  admitctl due finished email --key welcome-1",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "filter by tenant")
	cmd.Flags().StringVar(&req.Key, "key", "", "filter by the whole key")
	cmd.Flags().IntVar(&f.Limit, "limit", 100, "maximum number of results; 0 for all")
	cmd.RunE = a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		if err := f.Check(); err != nil {
			return err
		}
		all := &admitv1.ListFinishedResponse{}
		err := f.EachPage(func(size int32, token string) (int, string, error) {
			req.Pool, req.PageSize, req.PageToken = args[0], size, token
			page, err := c.DueWork().ListFinished(ctx, req)
			if err == nil {
				page.Jobs, all = append(all.Jobs, page.Jobs...), page
			}
			return len(all.Jobs), all.NextPageToken, err
		})
		switch {
		case err != nil:
			return err
		case !all.GetRecorded():
			return fmt.Errorf("pool %q keeps no finished jobs; apply the policy again, without `finished_jobs: {max_count: 0}`", args[0])
		}
		return a.Print(all, func(w io.Writer) { finishedTable(w, all.GetJobs()) })
	})
	return cmd
}

func finishedTable(w io.Writer, jobs []*admitv1.FinishedJob) {
	cli.Table(w, "FINISHED TENANT KEY OUTCOME ATTEMPTS WORKER RAN-FOR FAILURE-CODE URL", func(row func(...any)) {
		for _, j := range jobs {
			finished, ranFor := j.GetFinishedAt().AsTime(), ""
			if j.GetStartedAt() != nil {
				ranFor = cli.Rough(durationpb.New(finished.Sub(j.GetStartedAt().AsTime())))
			}
			row(finished.Format(time.RFC3339), j.GetTenant(), j.GetKey(), cli.APIName(j.GetOutcome(), "OUTCOME_"), j.GetAttempts(),
				j.GetWorkerId(), ranFor, j.GetFailureCode(), j.GetUrl())
		}
	})
}
