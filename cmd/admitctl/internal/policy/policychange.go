package policy

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) policyHistoryCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "history",
		Short: "List policy revisions",
		Long: `List policy revisions, newest first, with the time applied, who applied it and
the pools changed. The current revision and the 20 before it are kept. Show one
with "admitctl policy get --revision N", or restore it with "admitctl policy
rollback N".`,
		Example: "  admitctl policy history",
		Args:    cobra.NoArgs,
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, _ []string) error {
			resp, err := c.Policy().ListRevisions(ctx, &admitv1.ListRevisionsRequest{})
			if err != nil {
				return err
			}
			return a.Print(resp, func(w io.Writer) {
				cli.Table(w, "REVISION APPLIED BY POOLS", func(row func(...any)) {
					for _, r := range resp.GetRevisions() {
						row(r.GetRevision(), r.GetAppliedAt().AsTime().Format(time.RFC3339), r.GetAppliedBy(), strings.Join(r.GetChangedPools(), ", "))
					}
				})
			})
		}),
	}
}

func (a *app) policyRollbackCommand() *cobra.Command {
	var f applyFlags
	cmd := &cobra.Command{
		Use:   "rollback REVISION",
		Short: "Roll back to an earlier policy revision",
		Long: `Apply an earlier policy as a new revision. Fails if another policy is applied
concurrently.`,
		Example: "  admitctl policy rollback 1 --dry-run",
		Args:    cobra.ExactArgs(1),
	}
	f.add(cmd)
	cmd.RunE = a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		revision, err := strconv.ParseInt(args[0], 10, 64)
		if err != nil || revision < 1 {
			return &cli.UsageError{Problem: fmt.Sprintf("expected a revision number of 1 or more, got %q", args[0])}
		}
		now, err := c.Policy().GetPolicy(ctx, &admitv1.GetPolicyRequest{})
		if err != nil {
			return err
		}
		before, err := c.Policy().GetPolicy(ctx, &admitv1.GetPolicyRequest{Revision: revision})
		if err != nil {
			return err
		}
		return a.applyPolicy(ctx, c, &admitv1.ApplyPolicyRequest{
			Policy: before.GetPolicy(), ExpectedRevision: &now.Revision, DryRun: f.dryRun, Drain: f.drain, Force: f.force,
		})
	})
	return cmd
}

// policyDiff is the output of "policy diff": what applying a policy would change.
type policyDiff struct {
	// Revision is the revision of the current policy.
	Revision int64           `json:"revision" yaml:"revision"`
	Changes  []policy.Change `json:"changes" yaml:"changes"`
	Effects  []policy.Effect `json:"effects" yaml:"effects"`
	// Erased lists the budget usage that the change would erase. Effects has the same information as text.
	Erased []erasedUsage `json:"erased,omitempty" yaml:"erased,omitempty"`
}

// erasedUsage has the fields of admitv1.ErasedUsage, except Money.
type erasedUsage struct {
	Pool     string `json:"pool" yaml:"pool"`
	Bucket   string `json:"bucket" yaml:"bucket"`
	Scope    string `json:"scope" yaml:"scope"`
	Used     int64  `json:"used" yaml:"used"`
	Holders  int64  `json:"holders" yaml:"holders"`
	Until    string `json:"until,omitempty" yaml:"until,omitempty"`
	Draining bool   `json:"draining" yaml:"draining"`
}

func (d *policyDiff) addErased(u *admitv1.ErasedUsage) {
	row := erasedUsage{
		Pool: u.GetPool(), Bucket: u.GetBucket(), Scope: u.GetScope().String(), Used: u.GetUsed(), Holders: u.GetHolders(), Draining: u.GetDraining(),
	}
	if u.GetUntil() != nil {
		row.Until = u.GetUntil().AsTime().Format(time.RFC3339)
	}
	d.Erased = append(d.Erased, row)
	d.Effects = append(d.Effects, policy.Effect{Pool: u.GetPool(), Text: "usage is erased, which needs --force: " + policy.ErasedText(u)})
}

func (a *app) policyDiffCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "diff FILE",
		Short: "Compare a policy file with the current policy",
		Long: `Compare a policy file with the current policy. Shows each changed field and its
effect: limits that fall below current usage, buckets that slow down, edits that
reach existing jobs, pools and lanes that drain, and data that would be deleted.
Changes nothing.`,
		Example: "  admitctl policy diff policy.yaml",
		Args:    cobra.ExactArgs(1),
		RunE: a.Connects(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
			next, err := a.loadPolicy(args[0])
			if err != nil {
				return err
			}
			d, err := a.diffPolicy(ctx, c, next)
			if err != nil {
				return err
			}
			return a.printValue(d, d.text)
		}),
	}
}

func (a *app) diffPolicy(ctx context.Context, c *client.Client, next *admitv1.Policy) (*policyDiff, error) {
	now, err := cli.Call(ctx, a.App, c.Policy().GetPolicy, &admitv1.GetPolicyRequest{})
	if err != nil {
		return nil, err
	}
	was, _ := policy.FromProto(now.GetPolicy())
	is, _ := policy.FromProto(next)
	live, err := a.livePools(ctx, c, now.GetPolicy(), next)
	if err != nil {
		return nil, err
	}
	d := &policyDiff{
		Revision: now.GetRevision(), Changes: policy.Diff(now.GetPolicy(), next), Effects: policy.Effects(was, is, live),
	}
	would, err := cli.Call(ctx, a.App, c.Policy().ApplyPolicy, &admitv1.ApplyPolicyRequest{Policy: next, DryRun: true, Drain: true, Force: true})
	if err != nil {
		return nil, err
	}
	if err := a.addDraining(ctx, c, d, would.GetDraining()); err != nil {
		return nil, err
	}
	for _, u := range would.GetErased() {
		d.addErased(u)
	}
	for _, data := range would.GetDeleted() {
		d.Effects = append(d.Effects, policy.Effect{Pool: data.GetPool(), Text: "data is deleted, which needs --force: " + policy.DeletedText(data)})
	}
	return d, nil
}

func (a *app) addDraining(ctx context.Context, c *client.Client, d *policyDiff, draining []*admitv1.Draining) error {
	for _, left := range draining {
		health, err := cli.Call(ctx, a.App, c.Status().QueueHealth, &admitv1.QueueHealthRequest{Pool: left.GetPool()})
		if err != nil {
			return err
		}
		pool, state := health.GetPools()[0], "drains, which needs --drain"
		if pool.GetDraining() || slices.ContainsFunc(pool.GetLanes(), func(l *admitv1.LaneHealth) bool {
			return l.GetLane() == left.GetLane() && l.GetDraining()
		}) {
			state = "is already draining"
		}
		d.Effects = append(d.Effects, policy.Effect{Pool: left.GetPool(), Text: fmt.Sprintf(
			"%s %s: %d permits and %d jobs are left in it", drainText(left), state, left.GetPermits(), left.GetEntries(),
		)})
	}
	return nil
}

// livePools fetches the status of the pools that are in both policies and differ. The others have no effects to report.
func (a *app) livePools(ctx context.Context, c *client.Client, was, is *admitv1.Policy) (map[string]policy.Live, error) {
	only := func(p *admitv1.Pool) *admitv1.Policy { return &admitv1.Policy{Pools: []*admitv1.Pool{p}} }
	live := map[string]policy.Live{}
	for _, p := range is.GetPools() {
		i := slices.IndexFunc(was.GetPools(), func(old *admitv1.Pool) bool { return old.GetName() == p.GetName() })
		if i < 0 || len(policy.Diff(only(was.GetPools()[i]), only(p))) == 0 {
			continue
		}
		health, err := cli.Call(ctx, a.App, c.Status().QueueHealth, &admitv1.QueueHealthRequest{Pool: p.GetName()})
		if err != nil {
			return nil, err
		}
		l := policy.Live{Active: health.GetPools()[0].GetActive(), Entries: health.GetPools()[0].GetEntries()}
		req := &admitv1.ListTenantsRequest{Pool: p.GetName()}
		err = cli.ReadPages(ctx, a.App, &cli.ListFlags{}, c.Status().ListTenants, req, func(page *admitv1.ListTenantsResponse, _ bool) error {
			for _, t := range page.GetTenants() {
				l.Tenants = append(l.Tenants, policy.LiveTenant{
					ID: t.GetShare().GetId(), Active: t.GetActive(), Put: t.GetSource() == admitv1.TenantStatus_SOURCE_PUT,
					Lane: t.GetShare().GetLane(), Plan: t.GetOwn().GetPlan(),
				})
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		live[p.GetName()] = l
	}
	return live, nil
}

func (d *policyDiff) text(w io.Writer) {
	if len(d.Changes) == 0 {
		fmt.Fprintf(w, "as revision %d\n", d.Revision)
		return
	}
	for _, c := range d.Changes {
		switch {
		case c.Was == "":
			fmt.Fprintf(w, "+ %s: %s\n", c.Field, c.Is)
		case c.Is == "":
			fmt.Fprintf(w, "- %s: %s\n", c.Field, c.Was)
		default:
			fmt.Fprintf(w, "~ %s: %s -> %s\n", c.Field, c.Was, c.Is)
		}
	}
	for _, e := range d.Effects {
		who := "pool " + e.Pool
		if e.Tenant != "" {
			who += ", tenant " + e.Tenant
		}
		fmt.Fprintf(w, "! %s: %s\n", who, e.Text)
	}
}

func (a *app) policyLintCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "lint FILE...",
		Short: "Check policy files for likely mistakes, offline",
		Long: `Check valid policy files for likely mistakes, such as a lower lane that leaves
no capacity for higher ones, entitlements that exceed capacity, an unreachable
threshold, a mistyped budget, or a bucket that cuts batches into small ones.
Works offline. Exits with 1 if there are warnings.

For a pool without "fairness", it also suggests settings that suit some
workloads. Suggestions go to stderr, and do not change the exit code. To keep
the default, state "fairness: {unit: GRANT}".`,
		Example: "  admitctl policy lint policy.yaml",
		Args:    cobra.MinimumNArgs(1),
		RunE: a.Does(func(_ context.Context, _ *cobra.Command, args []string) error {
			all := []lintAdvice{}
			for _, name := range args {
				data, err := a.readFile(name)
				if err != nil {
					return err
				}
				advice, err := policy.Lint(cli.ShownName(name), data)
				if err != nil {
					return err
				}
				for _, p := range advice {
					all = append(all, lintAdvice{cli.ShownName(name), p.Line, p.Column, p.Field, p.Message})
				}
				suggestions, err := policy.Suggest(cli.ShownName(name), data)
				if err != nil {
					return err
				}
				for _, p := range suggestions {
					a.Say("%s:%d:%d: %s: suggestion: %s", cli.ShownName(name), p.Line, p.Column, p.Field, p.Message)
				}
			}
			err := a.printValue(all, func(w io.Writer) {
				for _, p := range all {
					fmt.Fprintf(w, "%s:%d:%d: %s: %s\n", p.File, p.Line, p.Column, p.Field, p.Advice)
				}
			})
			if err == nil && len(all) > 0 {
				return &cli.CodeError{Code: cli.ExitFailure}
			}
			return err
		}),
	}
}

type lintAdvice struct {
	File   string `json:"file" yaml:"file"`
	Line   int    `json:"line" yaml:"line"`
	Column int    `json:"column" yaml:"column"`
	Field  string `json:"field" yaml:"field"`
	Advice string `json:"advice" yaml:"advice"`
}

func (a *app) policySchemaCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of policy files, for editors",
		Long: `Print the JSON Schema of policy files, for completion and validation in editors.
To use it with yaml-language-server, add this comment to the policy file:

  # yaml-language-server: $schema=policy.schema.json`,
		Example: "  admitctl policy schema > policy.schema.json",
		Args:    cobra.NoArgs,
		RunE: a.Does(func(context.Context, *cobra.Command, []string) error {
			_, err := a.Stdout.Write(policy.Schema())
			return err
		}),
	}
}

// printValue is like Print, for a value that is not an API message.
func (a *app) printValue(v any, text func(w io.Writer)) error {
	switch a.Output {
	case cli.OutputJSON:
		enc := json.NewEncoder(cli.JSONWriter(a.Stdout))
		enc.SetIndent("", "  ")
		return enc.Encode(v)
	case cli.OutputYAML:
		return cli.WriteYAML(a.Stdout, v, 4)
	}
	out := bufio.NewWriter(a.Stdout)
	text(cli.TextWriter(out))
	return out.Flush()
}
