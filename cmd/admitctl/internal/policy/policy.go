package policy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) policyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "policy",
		Short:   "Create, apply, show, validate and test policies",
		Example: "  admitctl policy validate policy.yaml && admitctl policy apply policy.yaml",
	}
	cmd.AddCommand(a.policyApplyCommand(), a.policyGetCommand(), a.policyValidateCommand(), a.policyTestCommand(),
		a.policyDiffCommand(), a.policyLintCommand(), a.policyHistoryCommand(), a.policyRollbackCommand(), a.policySchemaCommand(), a.policyImportCommand(),
		a.policyInitCommand())
	return cli.Group(cmd)
}

func (a *app) policyApplyCommand() *cobra.Command {
	var expected int64
	var f applyFlags
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Apply a policy",
		Long: `Apply a YAML or JSON policy file, or "-" for stdin. It takes effect from the
next decision. The file is validated first, and errors are reported with line
and column.

A policy that would erase the usage of a window or one_shot bucket, such as a
monthly budget, fails with IN_USE unless you pass --force. "admitctl policy
diff" and "--dry-run --force" list that usage.`,
		Example: "  admitctl policy apply policy.yaml --expected-revision 1",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().Int64Var(&expected, "expected-revision", 0, "apply only if this is the current revision; 0 means no policy yet")
	f.add(cmd)
	cmd.RunE = a.Calls(func(ctx context.Context, c *client.Client, cmd *cobra.Command, args []string) error {
		p, err := a.loadPolicy(args[0])
		if err != nil {
			return err
		}
		req := &admitv1.ApplyPolicyRequest{Policy: p, DryRun: f.dryRun, Drain: f.drain, Force: f.force}
		if cmd.Flags().Changed("expected-revision") {
			req.ExpectedRevision = &expected
		}
		return a.applyPolicy(ctx, c, req)
	})
	return cmd
}

// applyFlags are the flags that "policy apply" and "policy rollback" share.
type applyFlags struct{ dryRun, drain, force bool }

func (f *applyFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the result without applying the policy")
	cmd.Flags().BoolVar(&f.drain, "drain", false, "allow removing pools, lanes and categories that are in use; they drain first")
	cmd.Flags().BoolVar(&f.force, "force", false, "allow erasing usage, deleting other stored data, and removing a worker category or a plan that has tenants")
}

func (a *app) applyPolicy(ctx context.Context, c *client.Client, req *admitv1.ApplyPolicyRequest) error {
	resp, err := c.Policy().ApplyPolicy(ctx, req)
	if err != nil {
		return err
	}
	return a.Print(resp, func(w io.Writer) {
		would := ""
		if req.GetDryRun() {
			would = "would be "
		}
		if resp.GetChanged() {
			fmt.Fprintf(w, "%srevision %d\n", would, resp.GetRevision())
		} else {
			fmt.Fprintf(w, "%srevision %d, unchanged\n", would, resp.GetRevision())
		}
		for _, d := range resp.GetDraining() {
			fmt.Fprintf(w, "%sdraining: %s, with %d permits and %d jobs\n", would, drainText(d), d.GetPermits(), d.GetEntries())
		}
		for _, u := range resp.GetErased() {
			fmt.Fprintf(w, "%serased: pool %s: %s\n", would, u.GetPool(), policy.ErasedText(u))
		}
		for _, d := range resp.GetDeleted() {
			fmt.Fprintf(w, "%sdeleted: pool %s: %s\n", would, d.GetPool(), policy.DeletedText(d))
		}
	})
}

func drainText(d *admitv1.Draining) string {
	if d.GetLane() == "" {
		return "pool " + d.GetPool()
	}
	return "lane " + d.GetLane() + " of pool " + d.GetPool()
}

func (a *app) policyGetCommand() *cobra.Command {
	req := &admitv1.GetPolicyRequest{}
	cmd := &cobra.Command{
		Use:     "get",
		Short:   "Show the current policy",
		Long:    `Print the current policy, or an earlier revision, as a policy file.`,
		Example: "  admitctl policy get > policy.yaml",
		Args:    cobra.NoArgs,
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, _ []string) error {
			resp, err := c.Policy().GetPolicy(ctx, req)
			if err != nil {
				return err
			}
			if resp.GetRevision() == 0 && a.Output == cli.OutputText {
				a.Say("no policy has been applied")
				return nil
			}
			file, err := cli.ToYAML(resp.GetPolicy())
			if err != nil {
				return err
			}
			return a.Print(resp, func(io.Writer) {
				// Bypass the writer that escapes text: applying this YAML must give the same
				// policy.
				fmt.Fprintf(a.Stdout, "# revision %d, applied %s\n%s", resp.GetRevision(),
					resp.GetAppliedAt().AsTime().Format(time.RFC3339), file)
			})
		}),
	}
	cmd.Flags().Int64Var(&req.Revision, "revision", 0, "policy revision to show (default: the current one)")
	return cmd
}

func (a *app) policyValidateCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "validate FILE...",
		Short:   "Validate policy files offline",
		Long:    `Validate policy files offline. Reports up to 100 errors, each with its line and column.`,
		Example: "  admitctl policy validate policy.yaml",
		Args:    cobra.MinimumNArgs(1),
		RunE: a.Does(func(_ context.Context, _ *cobra.Command, args []string) error {
			var wrong bool
			for _, name := range args {
				var fe *policy.FileError
				switch _, err := a.loadPolicy(name); {
				case errors.As(err, &fe):
					wrong = true
					a.Say("%s", fe)
				case err != nil:
					return err
				default:
					a.Say("%s is valid", name)
				}
			}
			if wrong {
				return &cli.CodeError{Code: cli.ExitFailure}
			}
			return nil
		}),
	}
}

// loadPolicy reads a policy file, or stdin as "-".
func (a *app) loadPolicy(name string) (*admitv1.Policy, error) {
	data, err := a.readFile(name)
	if err != nil {
		return nil, err
	}
	p, _, err := policy.Load(cli.ShownName(name), data)
	return p, err
}

func (a *app) readFile(name string) ([]byte, error) {
	if name == "-" {
		return policy.Read(cli.ShownName(name), a.Stdin)
	}
	path, err := input.Path(name)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return policy.Read(name, f)
}
