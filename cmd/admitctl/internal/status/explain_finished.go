package status

import (
	"context"
	"fmt"
	"io"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// finishedJob returns the finished record of the job to explain. It returns nil if there is none or it cannot be read, which
// leaves the caller with what Explain returned.
func finishedJob(ctx context.Context, c *client.Client, req *admitv1.ExplainRequest) *admitv1.FinishedJob {
	if req.GetKey() == "" {
		return nil
	}
	page, err := c.DueWork().ListFinished(ctx, &admitv1.ListFinishedRequest{Pool: req.GetPool(), Tenant: req.GetTenant(), Key: req.GetKey()})
	if err != nil || len(page.GetJobs()) == 0 {
		return nil
	}
	return page.GetJobs()[0]
}

// lastRunText prints the finished record of a job that is still stored: a dead letter, a recurring job, or a reused key.
func (a *app) lastRunText(ctx context.Context, c *client.Client, req *admitv1.ExplainRequest, stored *admitv1.Entry) {
	job := finishedJob(ctx, c, req)
	switch {
	case job == nil:
	case stored.GetState() == admitv1.EntryState_ENTRY_STATE_DEAD:
		finishedText(cli.TextWriter(a.Stdout), "finished", job)
	default:
		finishedText(cli.TextWriter(a.Stdout), "previous run", job)
	}
}

// finishedText prints how a job ended, and where its time went.
func finishedText(w io.Writer, heading string, j *admitv1.FinishedJob) {
	fmt.Fprintf(w, "%s: %s at %s, attempts %d", heading, cli.APIName(j.GetOutcome(), "OUTCOME_"), cli.Moment(j.GetFinishedAt()), j.GetAttempts())
	if j.GetWorkerId() != "" {
		fmt.Fprint(w, ", worker ", cli.Escape(j.GetWorkerId()))
	}
	fmt.Fprint(w, "\n  first due at ", cli.Moment(j.GetDueAt()), ", waited ", cli.Rough(j.GetWaited()))
	if j.GetStartedAt() != nil {
		fmt.Fprint(w, ", ran for ", cli.Rough(durationpb.New(j.GetFinishedAt().AsTime().Sub(j.GetStartedAt().AsTime()))))
	}
	fmt.Fprintln(w)
	if j.GetOutcome() == admitv1.FinishedJob_OUTCOME_CANCELLED && j.GetStartedAt() != nil {
		fmt.Fprintln(w, "  it was running at the cancel, so its worker may still have finished it")
	}
	if n := j.GetThrottles(); n > 0 {
		fmt.Fprintf(w, "  throttled: the provider returned 429, %d in all, which used no attempt\n", n)
	}
	if j.GetLastFailureCode() != "" {
		fmt.Fprintln(w, "  last failure code:", j.GetLastFailureCode())
	}
	if code := j.GetFailureCode(); code != "" && code != j.GetLastFailureCode() {
		fmt.Fprintln(w, "  ended by:", code)
	}
	if j.GetUrl() != "" {
		fmt.Fprintln(w, "  logs:", j.GetUrl())
	}
}
