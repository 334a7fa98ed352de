package due

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const shownExamples = 10

// selection is the jobs that "jobs cancel" or "jobs run" acts on: one by its key, or all that match the filters.
type selection struct {
	pool, tenant, key          string
	category, group, keyPrefix string
	all, dryRun                bool
}

// actOnSelection adds the flags of a selection to cmd, and makes cmd call one for a key, or all for --all.
func (a *app) actOnSelection(
	cmd *cobra.Command, one func(context.Context, *client.Client, *selection) error, all func(context.Context, *selection) error,
) *cobra.Command {
	s, flags := &selection{}, cmd.Flags()
	flags.StringVar(&s.tenant, "tenant", "", "tenant ID (required with --key)")
	flags.StringVar(&s.key, "key", "", "job key")
	flags.BoolVar(&s.all, "all", false, cmd.Name()+" all jobs that match the filters")
	flags.StringVar(&s.category, "category", "", "with --all: only this category")
	flags.StringVar(&s.group, "group", "", "with --all: only this group")
	flags.StringVar(&s.keyPrefix, "key-prefix", "", "with --all: only keys that start with this")
	flags.BoolVar(&s.dryRun, "dry-run", false, "with --all: count the jobs and show some, without changing them")
	cli.RefuseEmpty(cmd, "match every job", "tenant", "category", "group", "key-prefix")
	callOne := a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, _ []string) error {
		return one(ctx, c, s)
	})
	cmd.RunE = a.Does(func(ctx context.Context, cmd *cobra.Command, args []string) error {
		if err := s.check(cmd); err != nil {
			return err
		}
		s.pool = args[0]
		if s.all {
			return all(ctx, s)
		}
		return callOne(cmd, args)
	})
	return cmd
}

func (s *selection) check(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	filtered := given("category") || given("group") || given("key-prefix")
	switch {
	case !s.all && (filtered || given("dry-run") || !given("tenant") || !given("key")):
		return &cli.UsageError{Problem: "expected --tenant and --key for one job, or --all with filters for many"}
	case !s.all:
		return nil
	case given("key"):
		return &cli.UsageError{Problem: "--key: names one job; remove --all, or use --key-prefix"}
	case !filtered && !given("tenant"):
		return &cli.UsageError{Problem: "--all: expected at least one of --tenant, --category, --group and --key-prefix"}
	}
	return nil
}

// selectionPage is the response to a call that acts on one page of the selected jobs.
type selectionPage interface {
	GetExamples() []*admitv1.Entry
	GetNextPageToken() string
}

// bulkAction is what a command does for --all.
type bulkAction struct {
	// done describes the jobs afterwards, such as "cancelled".
	done string
	// call acts on one page, and adds its counts to total. It also returns the number of jobs so far.
	call func(ctx context.Context, c *client.Client, pageToken string) (selectionPage, int64, error)
	// total is printed as JSON or YAML, and examples points to its field of that name.
	total    proto.Message
	examples *[]*admitv1.Entry
	// summary returns the first line of the text output. It is given done, reworded for a dry run.
	summary func(done string) string
}

// actOnAll applies action to every page of s, and prints the total with the first few jobs.
func (a *app) actOnAll(ctx context.Context, s *selection, action bulkAction) error {
	progress, done := action.done, action.done
	if s.dryRun {
		progress, done = "found", "would be "+done
	}
	var examples []*admitv1.Entry
	var pageToken string
	err := a.inPages(ctx, &cli.ListFlags{}, progress, func(ctx context.Context, c *client.Client, _ int32) (int32, string, error) {
		page, count, err := action.call(ctx, c, pageToken)
		examples = append(examples, page.GetExamples()...)
		examples = examples[:min(len(examples), shownExamples)]
		pageToken = page.GetNextPageToken()
		return int32(count), pageToken, err
	})
	if err != nil {
		return err
	}
	*action.examples = examples
	return a.Print(action.total, func(w io.Writer) {
		fmt.Fprintln(w, action.summary(done))
		if len(examples) > 0 {
			entryTable(w, examples)
		}
	})
}
