package due

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const shownExamples = 10

// selection is the jobs that "due cancel" or "due run" acts on: one by its key, or all that match the filters.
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
		return &cli.UsageError{Problem: "expected --tenant and --key for one entry, or --all with filters for many"}
	case !s.all:
		return nil
	case given("key"):
		return &cli.UsageError{Problem: "--key: names one entry; remove --all, or use --key-prefix"}
	case !filtered && !given("tenant"):
		return &cli.UsageError{Problem: "--all: expected at least one of --tenant, --category, --group and --key-prefix"}
	}
	return nil
}

// words returns what the progress bar and the summary say of the selected jobs, given a participle such as "cancelled".
func (s *selection) words(done string) (progress, summary string) {
	if s.dryRun {
		return "found", "would be " + done
	}
	return done, done
}

// addExamples appends a page's examples, up to shownExamples in all.
func addExamples(shown, page []*admitv1.Entry) []*admitv1.Entry {
	return append(shown, page[:min(len(page), shownExamples-len(shown))]...)
}
