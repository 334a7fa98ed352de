package due

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) dueCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "jobs",
		Aliases: []string{"due"},
		Short:   "Schedule, show, list, run and cancel jobs",
		Example: "  admitctl jobs schedule email --tenant acme --key welcome-1 --in 10m",
	}
	cmd.AddCommand(a.dueScheduleCommand(), a.dueListCommand(), a.dueGetCommand(), a.dueFinishedCommand(), a.dueRunCommand(), a.dueCancelCommand())
	return cli.Group(cmd)
}

var listedStates = map[string]admitv1.EntryState{
	"QUEUED":  admitv1.EntryState_ENTRY_STATE_QUEUED,
	"CLAIMED": admitv1.EntryState_ENTRY_STATE_CLAIMED,
}

func (a *app) dueListCommand() *cobra.Command {
	var f cli.ListFlags
	var state, group, keyPrefix, failureCode string
	var retrying bool
	cmd := &cobra.Command{
		Use:     "list POOL",
		Short:   "List queued and claimed jobs",
		Long:    `List queued and claimed jobs, earliest due time first.`,
		Example: "  admitctl jobs list email --tenant acme --before 2030-01-01T00:00:00Z",
		Args:    cobra.ExactArgs(1),
	}
	flags := cmd.Flags()
	flags.StringVar(&f.Tenant, "tenant", "", "filter by tenant")
	flags.StringVar(&f.Lane, "lane", "", "filter by lane")
	flags.StringVar(&group, "group", "", "filter by group")
	flags.StringVar(&f.Before, "before", "", "only jobs due before this time, such as 2030-01-31T12:00:00Z")
	flags.StringVar(&state, "state", "", "filter by state: QUEUED or CLAIMED")
	flags.BoolVar(&retrying, "retrying", false, "only jobs that wait for a retry after a failure or a 429")
	flags.StringVar(&failureCode, "failure-code", "", "only retrying jobs whose last failure had this code")
	flags.StringVar(&keyPrefix, "key-prefix", "", "filter by key prefix")
	flags.IntVar(&f.Limit, "limit", 100, "maximum number of results; 0 for all")
	cli.Complete(cmd, "state", "QUEUED", "CLAIMED")
	cmd.RunE = a.Connects(func(ctx context.Context, c *client.Client, cmd *cobra.Command, args []string) error {
		req := &admitv1.ListEntriesRequest{Pool: args[0], Tenant: f.Tenant, Lane: f.Lane, Group: group, KeyPrefix: keyPrefix, State: listedStates[state], Retrying: retrying}
		req.FailureCode = failureCode
		if state != "" && req.GetState() == admitv1.EntryState_ENTRY_STATE_UNSPECIFIED {
			return &cli.UsageError{Problem: fmt.Sprintf(`--state: expected QUEUED or CLAIMED, got %q; "dead list" has the dead letters`, state)}
		}
		if f.Before != "" {
			t, err := time.Parse(time.RFC3339Nano, f.Before)
			if err != nil {
				return &cli.UsageError{Problem: fmt.Sprintf("--before: expected a time such as 2030-01-31T12:00:00Z, got %q", f.Before)}
			}
			req.DueBefore = timestamppb.New(t)
		}
		return cli.PrintList(ctx, a.App, &f, c.DueWork().ListEntries, req, func(w io.Writer, page *admitv1.ListEntriesResponse) {
			entryTable(w, page.GetEntries())
		})
	})
	return cmd
}

// entryTable prints jobs. The columns for costs, deadlines, 429s, locks, paused groups and blocking dead
// letters appear only if some job needs them.
func entryTable(w io.Writer, entries []*admitv1.Entry) {
	head := "DUE TENANT KEY LANE ROUTE STATE ATTEMPTS RECURS"
	wide := slices.ContainsFunc(entries, func(e *admitv1.Entry) bool {
		return e.GetCost() > 0 || len(e.GetCosts()) > 0 || e.GetDeadlineAt() != nil
	})
	if wide {
		head += " COST COSTS DEADLINE"
	}
	throttled := slices.ContainsFunc(entries, func(e *admitv1.Entry) bool { return e.GetThrottles() > 0 })
	if throttled {
		head += " THROTTLES"
	}
	locks := slices.ContainsFunc(entries, func(e *admitv1.Entry) bool { return e.GetLockKey() != "" })
	if locks {
		head += " LOCK"
	}
	paused := slices.ContainsFunc(entries, (*admitv1.Entry).GetGroupPaused)
	if paused {
		head += " PAUSED-GROUP"
	}
	stopped := slices.ContainsFunc(entries, func(e *admitv1.Entry) bool { return e.GetStoppedBy() != "" })
	if stopped {
		head += " STOPPED-BY"
	}
	cli.Table(w, head, func(row func(...any)) {
		for _, e := range entries {
			cells := []any{cli.Moment(e.GetDueAt()), e.GetTenant(), e.GetKey(), e.GetLane(), e.GetRoute(),
				cli.APIName(e.GetState(), "ENTRY_STATE_"), attempts(e), recurs(e)}
			if wide {
				cells = append(cells, max(e.GetCost(), 1), cli.AmountsText(e.GetCosts()), cli.Moment(e.GetDeadlineAt()))
			}
			if throttled {
				cells = append(cells, e.GetThrottles())
			}
			if locks {
				cells = append(cells, e.GetLockKey())
			}
			if e.GetGroupPaused() {
				cells = append(cells, e.GetGroup())
			} else if paused {
				cells = append(cells, "")
			}
			if stopped {
				cells = append(cells, e.GetStoppedBy())
			}
			row(cells...)
		}
	})
}

// recurs returns a job's interval or the name of its cadence, or "" if the job does not recur.
func recurs(e *admitv1.Entry) string {
	if e.GetEvery() != nil {
		return "every " + cli.Short(e.GetEvery())
	}
	return e.GetCadence()
}

func attempts(e *admitv1.Entry) string {
	return fmt.Sprintf("%d/%d", e.GetAttempts(), e.GetMaxAttempts())
}
