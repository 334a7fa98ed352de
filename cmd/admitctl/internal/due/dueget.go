package due

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) dueGetCommand() *cobra.Command {
	var tenant, key string
	cmd := &cobra.Command{
		Use:     "get POOL --tenant TENANT --key KEY",
		Short:   "Show a due or dead-lettered job and its failed attempts",
		Example: "  admitctl jobs get email --tenant acme --key welcome-1",
		Args:    cobra.ExactArgs(1),
	}
	nameEntry(cmd, &tenant, &key)
	cmd.RunE = a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		resp, err := c.DueWork().GetEntry(ctx, &admitv1.GetEntryRequest{Pool: args[0], Tenant: tenant, Key: key})
		if err != nil {
			return err
		}
		return a.Print(resp, func(w io.Writer) { entryText(w, resp.GetEntry()) })
	})
	return cmd
}

// nameEntry adds the required flags --tenant and --key, which identify a job in a pool.
func nameEntry(cmd *cobra.Command, tenant, key *string) {
	cmd.Flags().StringVar(tenant, "tenant", "", "tenant ID (required)")
	cmd.Flags().StringVar(key, "key", "", "job key (required)")
	for _, flag := range []string{"tenant", "key"} {
		_ = cmd.MarkFlagRequired(flag) // cannot fail: the flag is defined above
	}
}

func entryText(w io.Writer, e *admitv1.Entry) {
	entryTable(w, []*admitv1.Entry{e})
	notes := cli.EntryNotes(e)
	if e.GetWorkerId() != "" {
		notes = append(notes, "worker "+cli.Escape(e.GetWorkerId()))
	}
	if len(notes) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(notes, ", "))
	}
	if e.GetDedupe() {
		fmt.Fprintln(w, "\nscheduled with dedupe")
	}
	if e.GetRerunPending() {
		fmt.Fprintln(w, "\nrerun pending: runs once more when the current claim ends")
	}
	if e.GetDiedAt() != nil {
		fmt.Fprintf(w, "\ndied at %s\n", cli.Moment(e.GetDiedAt()))
	}
	if len(e.GetHistory()) == 0 {
		return
	}
	fmt.Fprintln(w)
	cli.Table(w, "ENDED ATTEMPT OUTCOME WORKER FAILURE-CODE", func(row func(...any)) {
		for _, h := range e.GetHistory() {
			row(cli.Moment(h.GetEndedAt()), h.GetNumber(), cli.APIName(h.GetOutcome(), "OUTCOME_"), h.GetWorkerId(), h.GetFailureCode())
		}
	})
}
