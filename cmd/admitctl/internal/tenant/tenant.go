package tenant

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) tenantCommand() *cobra.Command {
	cmd := a.pausableCommand("tenant", "TENANT", "acme")
	cmd.Short = "Show, pause, resume and delete tenants, and set runtime overrides"
	cmd.AddCommand(a.tenantGetCommand(), a.tenantListCommand(), a.tenantUpdateCommand(), a.tenantSetCommand(), a.tenantUnsetCommand(), a.tenantDeleteCommand(), a.tenantTagCommand())
	return cmd
}

func (a *app) tenantGetCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "get POOL TENANT",
		Short:   "Show one tenant",
		Long:    `Show a tenant's usage, its effective settings and their source.`,
		Example: "  admitctl tenant get email acme",
		Args:    cobra.ExactArgs(2),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
			resp, err := c.Status().GetTenant(ctx, &admitv1.GetTenantRequest{Pool: args[0], Tenant: args[1]})
			if err != nil {
				return err
			}
			return a.Print(resp, func(w io.Writer) {
				TenantTable(w, []*admitv1.TenantStatus{resp.GetTenant()})
				TenantParts(w, resp.GetTenant())
			})
		}),
	}
}

func (a *app) tenantListCommand() *cobra.Command {
	var f cli.ListFlags
	cmd := &cobra.Command{
		Use:   "list POOL",
		Short: "List tenants",
		Long: `List the tenants that the pool currently tracks, and those with a policy or
runtime override, sorted by ID.`,
		Example: "  admitctl tenant list email --limit 0",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().IntVar(&f.Limit, "limit", 100, "maximum number of results; 0 for all")
	cmd.RunE = a.Connects(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		req := &admitv1.ListTenantsRequest{Pool: args[0]}
		return cli.PrintList(ctx, a.App, &f, c.Status().ListTenants, req, func(w io.Writer, page *admitv1.ListTenantsResponse) {
			TenantTable(w, page.GetTenants())
		})
	})
	return cmd
}

func TenantTable(w io.Writer, tenants []*admitv1.TenantStatus) {
	header, plans := "TENANT ACTIVE MAX PREFERRED WEIGHT DEBT JOBS FROM STATE", slices.ContainsFunc(tenants, hasPlan)
	if plans {
		header += " PLAN"
	}
	cli.Table(w, header, func(row func(...any)) {
		for _, t := range tenants {
			s := t.GetShare()
			limit := ""
			if s.MaxActive != nil {
				limit = fmt.Sprint(s.GetMaxActive())
			}
			cells := []any{s.GetId(), t.GetActive(), limit, s.GetPreferredActive(), s.GetWeight(), t.GetDebt(), t.GetEntries(),
				strings.ToLower(cli.APIName(t.GetSource(), "SOURCE_")), cli.PausedText(t.GetPaused(), "")}
			if plans {
				cells = append(cells, s.GetPlan())
			}
			row(cells...)
		}
	})
}

func hasPlan(t *admitv1.TenantStatus) bool { return t.GetShare().GetPlan() != "" }

// UnknownTenant returns the notice that the pool does not know a tenant, and that its initial
// settings are shown.
func UnknownTenant(id string) string {
	return fmt.Sprintf("unknown tenant %s: showing its initial settings", id)
}

// TenantParts prints the details that TenantTable omits: a tenant's lane, lane limits, buckets,
// billing periods and paused groups.
func TenantParts(w io.Writer, t *admitv1.TenantStatus) {
	if t.GetUnknown() {
		fmt.Fprintln(w, UnknownTenant(t.GetShare().GetId()))
	}
	fmt.Fprintf(w, "lane: %s\n", t.GetShare().GetLane())
	caps := t.GetShare().GetLaneMaxActive()
	for _, lane := range slices.Sorted(maps.Keys(caps)) {
		fmt.Fprintf(w, "at most %d permits in lane %s and below\n", caps[lane], lane)
	}
	if len(t.GetBuckets()) > 0 {
		cli.BucketTable(w, t.GetBuckets())
	}
	for _, b := range t.GetBuckets() {
		if period := b.GetBillingPeriod(); period != nil {
			fmt.Fprintf(w, "bucket %s: billing period since %s, top-up %s", b.GetBucket(), cli.Moment(period.GetStart()), cli.Amount(b, period.GetTopUp()))
			if period.GetRefunded() > 0 {
				fmt.Fprintf(w, ", of which %s refunded", cli.Amount(b, period.GetRefunded()))
			}
			fmt.Fprintln(w)
		}
	}
	if len(t.GetPausedGroups()) > 0 {
		GroupTable(w, t.GetPausedGroups(), t.GetMorePausedGroups() > 0)
	}
}
