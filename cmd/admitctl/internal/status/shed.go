package status

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/tenant"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// maxTop is the largest N that TopShed accepts.
const maxTop = 100

// shedFlags are the filters and display options of "admitctl shed".
type shedFlags struct {
	all, watch, long     bool
	top                  int32
	interval             time.Duration
	tenant, lane, reason string
}

func (a *app) shedCommand() *cobra.Command {
	var f shedFlags
	cmd := &cobra.Command{
		Use:   "shed POOL",
		Short: "Show which tenants are held back or refused, and why",
		Long: `Show the tenants with the most held work in a pool, and why it is held. Due jobs
that no limit holds have the reason WORKER_WAIT. Below that, show the tenants with
the most usage and refusals in the last minute, in all lanes. --all shows lanes,
totals by reason and every held tenant at one point in time. --watch prints updates
of the held work until interrupted.`,
		Example: "  admitctl shed email --top 5",
		Args:    cobra.ExactArgs(1),
	}
	flags := cmd.Flags()
	flags.BoolVar(&f.all, "all", false, "show every held tenant")
	flags.BoolVar(&f.watch, "watch", false, "print updates until interrupted")
	flags.BoolVar(&f.long, "long-window", false, "show the traffic of the last 15 minutes")
	flags.Int32Var(&f.top, "top", 0, "number of tenants to show, most held work first, 1 to 100 (default 10)")
	flags.DurationVar(&f.interval, "interval", time.Second, "with --watch: minimum time between updates, 100ms to 60s")
	flags.StringVar(&f.tenant, "tenant", "", "filter by tenant; implies --all")
	flags.StringVar(&f.lane, "lane", "", "filter by lane")
	flags.StringVar(&f.reason, "reason", "", "filter by shed reason, such as POOL_CAP")
	cmd.MarkFlagsMutuallyExclusive("all", "watch", "top")
	cmd.MarkFlagsMutuallyExclusive("long-window", "watch")
	cli.Complete(cmd, "reason", reasonNames()...)
	short := a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
		return a.shedNow(ctx, c, args[0], &f)
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if f.watch {
			return a.watchShed(cmd, args[0], &f)
		}
		return short(cmd, args)
	}
	return cmd
}

// reasonNames returns the valid values of --reason, sorted.
func reasonNames() []string {
	var names []string
	for number, name := range admitv1.Reason_name {
		if number != 0 {
			names = append(names, strings.TrimPrefix(name, "REASON_"))
		}
	}
	slices.Sort(names)
	return names
}

func (f *shedFlags) why() (admitv1.Reason, error) {
	if f.reason == "" {
		return admitv1.Reason_REASON_UNSPECIFIED, nil
	}
	number, ok := admitv1.Reason_value["REASON_"+f.reason]
	if !ok || number == 0 {
		return 0, &cli.UsageError{Problem: fmt.Sprintf("--reason: expected one of %s, got %q", strings.Join(reasonNames(), ", "), f.reason)}
	}
	return admitv1.Reason(number), nil
}

func (a *app) shedNow(ctx context.Context, c *client.Client, pool string, f *shedFlags) error {
	why, err := f.why()
	if err != nil {
		return err
	}
	groups, err := a.pausedGroups(ctx, c, pool, f)
	if err != nil {
		return err
	}
	req := &admitv1.TopShedRequest{Pool: pool, N: f.top, Tenant: f.tenant, Lane: f.lane, Reason: why, LongWindow: f.long}
	if f.all || f.tenant != "" {
		all, err := allShed(ctx, c, &admitv1.GetSheddingRequest{Pool: pool, Tenant: f.tenant, Lane: f.lane, Reason: why})
		if err != nil {
			return err
		}
		var top *admitv1.TopShedResponse
		if a.Output == cli.OutputText {
			req.N = maxTop
			if top, err = c.Status().TopShed(ctx, req); err != nil {
				return err
			}
		}
		return a.Print(all, func(w io.Writer) {
			shedPage(w, all)
			groupsText(w, groups)
			trafficView{top.GetTraffic(), f.long}.write(w)
		})
	}
	top, err := c.Status().TopShed(ctx, req)
	if err != nil {
		return err
	}
	return a.Print(top, func(w io.Writer) {
		var held []*admitv1.HeldTenant
		for _, t := range top.GetTenants() {
			held = append(held, t.GetHeld()...)
		}
		heldTable(w, held)
		if len(held)+len(groups.GetGroups()) == 0 {
			fmt.Fprintln(w, "(no held work matches)")
		}
		groupsText(w, groups)
		trafficView{top.GetTraffic(), f.long}.write(w)
	})
}

// allShed merges the chunks of a GetShedding stream into one message.
func allShed(ctx context.Context, c *client.Client, req *admitv1.GetSheddingRequest) (*admitv1.Shedding, error) {
	stream, err := c.Status().GetShedding(ctx, req)
	if err != nil {
		return nil, err
	}
	var all *admitv1.Shedding
	for {
		chunk, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			all.More = false
			return all, nil
		case err != nil:
			return nil, err
		case all == nil:
			all = chunk.GetShedding()
		default:
			all.Held = append(all.Held, chunk.GetShedding().GetHeld()...)
		}
	}
}

// watchShed prints each update of the pool's held work until the user interrupts it.
func (a *app) watchShed(cmd *cobra.Command, pool string, f *shedFlags) error {
	a.Started = true
	c, err := a.Dial(client.WithRetryFor(cli.RetryFor))
	if err != nil {
		return err
	}
	defer c.Close()
	stream, err := c.Status().WatchShedding(cmd.Context(), &admitv1.WatchSheddingRequest{Pool: pool, Interval: durationpb.New(f.interval)})
	if err != nil {
		return err
	}
	for {
		resp, err := stream.Recv()
		if cmd.Context().Err() != nil {
			return nil // an interrupt is the normal way to end a watch
		}
		if err != nil {
			return err
		}
		if err := a.Print(resp.GetShedding(), func(w io.Writer) { shedPage(w, resp.GetShedding()) }); err != nil {
			return err
		}
	}
}

func shedPage(w io.Writer, s *admitv1.Shedding) {
	fmt.Fprintf(w, "log index %d, cluster time %s\n", s.GetLogIndex(), s.GetClusterTime().AsDuration().Round(time.Second))
	cli.Table(w, "LANE DEPTH OLDEST STATE", func(row func(...any)) {
		for _, l := range s.GetLanes() {
			state := ""
			if l.GetYielding() {
				state = "yields"
			}
			row(l.GetLane(), l.GetDepth(), cli.Rough(l.GetOldestAge()), state)
		}
	})
	for _, held := range s.GetTotals() {
		fmt.Fprintf(w, "held: %d for %s\n", held.GetTenants(), cli.APIName(held.GetReason(), "REASON_"))
	}
	if len(s.GetHeld()) > 0 {
		heldTable(w, s.GetHeld())
	}
}

// heldTable prints the tenants whose work is held back. The columns LIMIT, CATEGORY and PAUSED-GROUP appear only if
// some row needs them.
func heldTable(w io.Writer, held []*admitv1.HeldTenant) {
	head := "TENANT LANE REASON DUE WAITING OLDEST RETRY"
	var optional []func(*admitv1.HeldTenant) string
	for _, column := range []struct {
		name string
		cell func(*admitv1.HeldTenant) string
	}{
		{"LIMIT", (*admitv1.HeldTenant).GetLimit},
		{"CATEGORY", (*admitv1.HeldTenant).GetCategory},
		{"PAUSED-GROUP", (*admitv1.HeldTenant).GetPausedGroup},
	} {
		if slices.ContainsFunc(held, func(h *admitv1.HeldTenant) bool { return column.cell(h) != "" }) {
			head, optional = head+" "+column.name, append(optional, column.cell)
		}
	}
	cli.Table(w, head, func(row func(...any)) {
		for _, h := range held {
			cells := []any{h.GetTenant(), h.GetLane(), cli.APIName(h.GetReason(), "REASON_"), h.GetDue(), h.GetWaiting(),
				cli.Rough(h.GetOldestAge()), cli.Rough(h.GetRetryAfter())}
			for _, cell := range optional {
				cells = append(cells, cell(h))
			}
			row(cells...)
		}
	})
}

// pausedGroups returns up to 10 paused groups that have queued jobs, or nil if the output will not show them. They
// are fetched separately because the table of held-back tenants can omit a tenant that has a paused group but also
// has other work that can run.
func (a *app) pausedGroups(ctx context.Context, c *client.Client, pool string, f *shedFlags) (*admitv1.ListPausedGroupsResponse, error) {
	if a.Output != cli.OutputText || f.lane != "" || (f.reason != "" && f.reason != "PAUSED") {
		return nil, nil
	}
	return c.DueWork().ListPausedGroups(ctx, &admitv1.ListPausedGroupsRequest{Pool: pool, Tenant: f.tenant, SkipEmpty: true, PageSize: 10})
}

func groupsText(w io.Writer, page *admitv1.ListPausedGroupsResponse) {
	if len(page.GetGroups()) > 0 {
		fmt.Fprintln(w)
		tenant.GroupTable(w, page.GetGroups(), page.GetNextPageToken() != "")
	}
}
