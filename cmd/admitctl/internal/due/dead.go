package due

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) deadCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dead",
		Short: "List, redrive or purge dead letters",
		Example: `  admitctl dead list email
  admitctl dead redrive email --tenant acme --per-second 10`,
	}
	cmd.AddCommand(a.deadListCommand(), a.deadRedriveCommand(), a.deadPurgeCommand())
	return cli.Group(cmd)
}

// deadFlags are the filters that select dead letters.
type deadFlags struct {
	filter admitv1.DeadFilter
	reason string
	key    string
}

// deadReasons maps each value of --reason to the outcome that dead-lettered a job.
var deadReasons = map[string]admitv1.Outcome{
	"FAILED":            admitv1.Outcome_OUTCOME_FAILED,
	"DEAD":              admitv1.Outcome_OUTCOME_DEAD,
	"EXPIRED":           admitv1.Outcome_OUTCOME_EXPIRED,
	"DEADLINE_EXCEEDED": admitv1.Outcome_OUTCOME_DEADLINE_EXCEEDED,
	"NEVER_GRANTABLE":   admitv1.Outcome_OUTCOME_NEVER_GRANTABLE,
}

func (f *deadFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.filter.Tenant, "tenant", "", "filter by tenant")
	flags.StringVar(&f.filter.Lane, "lane", "", "filter by lane")
	flags.StringVar(&f.filter.Group, "group", "", "filter by group")
	flags.StringVar(&f.filter.KeyPrefix, "key-prefix", "", "filter by key prefix")
	flags.StringVar(&f.key, "key", "", "filter by key")
	cmd.MarkFlagsMutuallyExclusive("key", "key-prefix")
	flags.StringVar(&f.reason, "reason", "", "filter by final outcome: FAILED, DEAD, EXPIRED, DEADLINE_EXCEEDED or NEVER_GRANTABLE")
	flags.StringVar(&f.filter.FailureCode, "failure-code", "", "filter by the last attempt's failure code, such as admit.max_hold")
	cli.RefuseEmpty(cmd, "match every job", "group", "key", "failure-code")
	reasons := slices.Sorted(maps.Keys(deadReasons))
	_ = cmd.RegisterFlagCompletionFunc("reason", cobra.FixedCompletions(reasons, cobra.ShellCompDirectiveNoFileComp)) // cannot fail: the flag is defined above
}

func (f *deadFlags) check(cmd *cobra.Command) error {
	f.filter.ExactKey = cmd.Flags().Changed("key")
	if f.filter.ExactKey {
		f.filter.KeyPrefix = f.key
	}
	if f.reason == "" {
		return nil
	}
	outcome, ok := deadReasons[strings.ToUpper(f.reason)]
	if !ok {
		return &cli.UsageError{Problem: fmt.Sprintf("--reason: expected FAILED, DEAD, EXPIRED, DEADLINE_EXCEEDED or NEVER_GRANTABLE, got %q", f.reason)}
	}
	f.filter.Outcome = outcome
	return nil
}

// checkGroupSupport refuses --group until every node knows it. An older node would ignore it, and select every group.
func (f *deadFlags) checkGroupSupport(ctx context.Context, c *client.Client, pool string) error {
	if f.filter.GetGroup() == "" {
		return nil
	}
	page, err := c.DueWork().ListDead(ctx, &admitv1.ListDeadRequest{Pool: pool, Filter: &f.filter, PageSize: 1})
	if err == nil && page.GetFeatureLevel() < uint32(admission.Level11) {
		return errors.New("--group needs feature level 11; finish the upgrade (see `admitctl cluster status`)")
	}
	return err
}

func (a *app) deadListCommand() *cobra.Command {
	var which deadFlags
	var f cli.ListFlags
	cmd := &cobra.Command{
		Use:   "list POOL",
		Short: "List dead letters",
		Long: `List dead letters by tenant and key. To retry a job, use "dead
redrive" or schedule it again. Otherwise it is deleted after the pool's
dead_retention. To see its failed attempts, use "jobs get" or -o json.

STOPS counts the ordered jobs that wait for a dead letter. It stays until you
redrive or purge it, and a purge lets them run without it.`,
		Example: "  admitctl dead list email --tenant acme --reason EXPIRED -o json",
		Args:    cobra.ExactArgs(1),
	}
	which.register(cmd)
	cmd.Flags().IntVar(&f.Limit, "limit", 100, "maximum number of results; 0 for all")
	cmd.RunE = a.Connects(func(ctx context.Context, c *client.Client, cmd *cobra.Command, args []string) error {
		if err := which.check(cmd); err != nil {
			return err
		}
		if err := which.checkGroupSupport(ctx, c, args[0]); err != nil {
			return err
		}
		req := &admitv1.ListDeadRequest{Pool: args[0], Filter: &which.filter}
		return cli.PrintList(ctx, a.App, &f, c.DueWork().ListDead, req, func(w io.Writer, page *admitv1.ListDeadResponse) {
			deadTable(w, page.GetEntries())
		})
	})
	return cmd
}

// deadTable prints dead letters. The WORKER, FAILURE-CODE and STOPS columns appear only if some job
// needs them.
func deadTable(w io.Writer, entries []*admitv1.Entry) {
	head := "DIED TENANT KEY LANE REASON ATTEMPTS"
	wide := slices.ContainsFunc(entries, func(e *admitv1.Entry) bool {
		return lastAttempt(e).GetWorkerId() != "" || lastAttempt(e).GetFailureCode() != ""
	})
	if wide {
		head += " WORKER FAILURE-CODE"
	}
	stops := slices.ContainsFunc(entries, (*admitv1.Entry).GetStopsOrder)
	if stops {
		head += " STOPS"
	}
	cli.Table(w, head, func(row func(...any)) {
		for _, e := range entries {
			last, reason := lastAttempt(e), ""
			if last != nil {
				reason = cli.APIName(last.GetOutcome(), "OUTCOME_")
			}
			cells := []any{cli.Moment(e.GetDiedAt()), e.GetTenant(), e.GetKey(), e.GetLane(), reason, attempts(e)}
			if wide {
				cells = append(cells, last.GetWorkerId(), last.GetFailureCode())
			}
			if e.GetStopsOrder() {
				cells = append(cells, e.GetSuccessors())
			} else if stops {
				cells = append(cells, "")
			}
			row(cells...)
		}
	})
}

func lastAttempt(e *admitv1.Entry) *admitv1.Attempt {
	if n := len(e.GetHistory()); n > 0 {
		return e.GetHistory()[n-1]
	}
	return nil
}
