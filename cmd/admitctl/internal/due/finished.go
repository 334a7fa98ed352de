package due

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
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
record, of its latest job. Each lane keeps a million while memory allows, unless
the pool sets "finished_jobs".

WAITED is the time from when the job was first due until its last attempt began.
THROTTLED counts its 429s. FAILURE-CODE is that of its last failed attempt.`,
		Example: "  admitctl jobs finished email --key welcome-1",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "filter by tenant")
	cmd.Flags().StringVar(&req.Key, "key", "", "filter by the whole key")
	cmd.Flags().IntVar(&f.Limit, "limit", 100, "maximum number of results; 0 for all")
	cmd.RunE = a.Connects(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		req.Pool = args[0]
		list := func(ctx context.Context, req *admitv1.ListFinishedRequest, opts ...grpc.CallOption) (*admitv1.ListFinishedResponse, error) {
			page, err := c.DueWork().ListFinished(ctx, req, opts...)
			if err == nil && !page.GetRecorded() {
				err = fmt.Errorf("pool %q keeps no finished jobs; apply the policy again, without `finished_jobs: {max_count: 0}`", req.Pool)
			}
			return page, err
		}
		return cli.PrintList(ctx, a.App, &f, list, req, finishedTable, "recorded", "url", "age")
	})
	return cmd
}

func finishedTable(w io.Writer, page *admitv1.ListFinishedResponse) {
	cli.Table(w, "FINISHED TENANT KEY OUTCOME ATTEMPTS THROTTLED WORKER WAITED RAN-FOR FAILURE-CODE URL", func(row func(...any)) {
		for _, j := range page.GetJobs() {
			finished, ranFor := j.GetFinishedAt().AsTime(), ""
			if j.GetStartedAt() != nil {
				ranFor = cli.Rough(durationpb.New(finished.Sub(j.GetStartedAt().AsTime())))
			}
			row(finished.Format(time.RFC3339), j.GetTenant(), j.GetKey(), cli.APIName(j.GetOutcome(), "OUTCOME_"), j.GetAttempts(),
				j.GetThrottles(), j.GetWorkerId(), cli.Rough(j.GetWaited()), ranFor, cmp.Or(j.GetLastFailureCode(), j.GetFailureCode()), j.GetUrl())
		}
	})
}
