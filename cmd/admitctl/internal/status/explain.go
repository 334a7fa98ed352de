package status

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/tenant"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) explainCommand() *cobra.Command {
	req := &admitv1.ExplainRequest{}
	var cost int64
	cmd := &cobra.Command{
		Use:   "explain POOL",
		Short: "Explain why a request or job is waiting",
		Long: `Explain why a request would be shed or a job is not claimed, or show a
permit's status. Lists every limit checked, what is queued ahead and what would
unblock the work. With only --tenant, also shows the tenant's limits, usage and
held work by lane. For a job that has finished, shows how long it waited, its
429s and its last failure code. Changes nothing.

"reserved by" names the queued work that has tokens or a slot set aside, and when
it will have its tokens. RESERVE is what this work must leave of a limit; in a
POOL bucket it leaves out set-asides. A tenant borrows once it holds its
preferred_active permits, and then goes behind the tenants that do not.`,
		Example: "  admitctl explain email --tenant acme --category newsletter",
		Args:    cobra.ExactArgs(1),
	}
	flags := cmd.Flags()
	flags.StringVar(&req.Tenant, "tenant", "", "tenant ID (required unless --permit is set)")
	flags.StringVar(&req.Category, "category", "", "work category, which the policy maps to a lane")
	flags.Int64Var(&cost, "cost", 1, "cost of the request in bucket tokens, 0 to 2^53")
	cli.AddQuotaFlags(cmd, &req.Costs, &req.Keys)
	flags.StringVar(&req.LockKey, "lock", "", "the lock key of the request")
	flags.StringVar(&req.DedupeKey, "dedupe", "", "the dedupe key of the request")
	flags.BoolVar(&req.RateOnly, "rate-only", false, "explain a request that takes bucket tokens but no concurrency slot")
	flags.StringVar(&req.RequestId, "request-id", "", "explain the queued request with this ID")
	flags.StringVar(&req.Key, "key", "", "explain the job with this key")
	flags.StringVar(&req.Permit, "permit", "", "explain the permit with this token")
	cmd.MarkFlagsMutuallyExclusive("key", "permit")
	cmd.MarkFlagsOneRequired("tenant", "permit")
	cmd.RunE = a.Calls(func(ctx context.Context, c *client.Client, cmd *cobra.Command, args []string) error {
		req.Pool, req.Cost = args[0], &cost
		resp, err := c.Status().Explain(ctx, req)
		if errinfo.Reason(err) == errinfo.EntryNotFound {
			if job := finishedJob(ctx, c, req); job != nil {
				return a.Print(job, func(w io.Writer) { finishedText(w, "finished", job) })
			}
		}
		if err != nil {
			return err
		}
		var unpolled []*admitv1.UnpolledLane
		if a.Output == cli.OutputText {
			if resp.GetExplanation().GetPermit() == nil {
				category := cmp.Or(resp.GetExplanation().GetEntry().GetEntry().GetCategory(), req.GetCategory())
				unpolled = slices.DeleteFunc(unpolledLanes(ctx, c, req.GetPool()), func(l *admitv1.UnpolledLane) bool {
					return req.GetKey()+req.GetCategory() != "" && !covers(l, resp.GetExplanation().GetLane(), category)
				})
				unpolledText(cli.TextWriter(a.Stdout), req.GetPool(), unpolled)
			}
			defer a.lastRunText(ctx, c, req, resp.GetExplanation().GetEntry().GetEntry())
			defer a.reservationsText(ctx, c, resp.GetExplanation())
		}
		if req.GetPermit() != "" || req.GetKey() != "" || a.Output != cli.OutputText {
			return a.Print(resp.GetExplanation(), func(w io.Writer) { explanationText(w, resp.GetExplanation(), len(unpolled) > 0) })
		}
		found, err := c.Status().GetTenant(ctx, &admitv1.GetTenantRequest{Pool: req.GetPool(), Tenant: req.GetTenant()})
		if err != nil {
			return err
		}
		w := cli.TextWriter(a.Stdout)
		if req.GetCategory() != "" || req.GetRequestId() != "" {
			if found.GetTenant().GetUnknown() {
				fmt.Fprintln(w, tenant.UnknownTenant(req.GetTenant()))
			}
			explanationText(w, resp.GetExplanation(), false)
			return nil
		}
		held, err := allShed(ctx, c, &admitv1.GetSheddingRequest{Pool: req.GetPool(), Tenant: req.GetTenant()})
		if err != nil {
			return err
		}
		tenantStanding(w, found.GetTenant(), held)
		explanationText(w, resp.GetExplanation(), false)
		return nil
	})
	return cmd
}

// tenantStanding prints a tenant's settings, usage and held work, and then the heading for the explanation of its
// next request.
func tenantStanding(w io.Writer, t *admitv1.TenantStatus, held *admitv1.Shedding) {
	tenant.TenantTable(w, []*admitv1.TenantStatus{t})
	tenant.TenantParts(w, t)
	if len(held.GetHeld()) > 0 {
		fmt.Fprintln(w)
		heldTable(w, held.GetHeld())
	}
	fmt.Fprintln(w, "\nnext request:")
}

// explanationText prints an explanation. noWorker means that it is of a job that no worker polls for.
func explanationText(w io.Writer, e *admitv1.Explanation, noWorker bool) {
	if p := e.GetPermit(); p != nil {
		permitText(w, p)
	}
	if s := e.GetEntry(); s != nil {
		standingText(w, s)
		waitsForText(w, s, e.GetShed())
	}
	heldText(w, e, noWorker)
	stoppingText(w, e.GetPool(), e.GetStopping())
	if group := holdingGroup(e); group != "" {
		args := e.GetPool() + " " + cli.ShellWord(e.GetTenant()) + " " + cli.ShellWord(group)
		if strings.HasPrefix(e.GetTenant(), "-") || strings.HasPrefix(group, "-") { // or it would be read as a flag
			args = "-- " + args
		}
		fmt.Fprintf(w, "paused group %s holds its jobs; to resume it: admitctl group resume %s\n", group, args)
	}
	if s := e.GetShare(); s != nil {
		shareText(w, s)
	}
	if l := e.GetLine(); l != nil {
		lineText(w, l)
	}
	if r := e.GetReservation(); r != nil {
		reservationText(w, r)
	}
	if t := e.GetTraffic(); t != nil {
		tenantTrafficText(w, t)
	}
	if len(e.GetLimits()) > 0 {
		limitsText(w, e.GetLimits())
	}
}

// holdingGroup returns the paused group that holds back the explained job, or "". A group is a label on jobs, such
// as a campaign. For an explained request, it returns a paused group with due jobs in the request's lane.
func holdingGroup(e *admitv1.Explanation) string {
	switch entry := e.GetEntry().GetEntry(); {
	case entry.GetGroupPaused():
		return entry.GetGroup()
	case entry == nil && e.GetPermit() == nil:
		return e.GetPausedGroup()
	}
	return ""
}

func permitText(w io.Writer, p *admitv1.PermitStanding) {
	fmt.Fprintf(w, "permit: %s", cli.APIName(p.GetPermit().GetState(), "PERMIT_STATE_"))
	if p.GetPermit().GetState() == admitv1.PermitState_PERMIT_STATE_LIVE {
		fmt.Fprintf(w, ", expires in %s, cost %d", cli.Rough(p.GetPermit().GetExpiresIn()), p.GetCost())
	}
	for _, note := range []struct {
		told bool
		text string
	}{
		{p.GetPermit().GetAtMaxHold(), "at its max_hold"},
		{p.GetEntry() != "", "job " + p.GetEntry()},
		{p.GetWorkerId() != "", "worker " + p.GetWorkerId()},
		{p.GetBorrowed(), "borrowed"},
		{p.GetUncounted(), "holds no slot"},
	} {
		if note.told {
			fmt.Fprint(w, ", ", cli.Escape(note.text))
		}
	}
	fmt.Fprintln(w)
}

func shareText(w io.Writer, s *admitv1.TenantShare) {
	class := "borrows"
	if s.GetEntitled() {
		class = "is entitled"
	}
	if s.GetPlan() != "" {
		fmt.Fprintf(w, "the tenant is on plan %s\n", s.GetPlan())
	}
	fmt.Fprintf(w, "the tenant %s: %d of %d preferred, %d permits", class, s.GetCounted(), s.GetPreferredActive(), s.GetActive())
	if s.MaxActive != nil {
		fmt.Fprintf(w, " of %d", s.GetMaxActive())
	}
	fmt.Fprintf(w, ", weight %d\n", s.GetWeight())
}

// reservationText prints for which queued request or job admit is keeping tokens or a slot, which later work
// cannot take. It omits the details that the server hides from a tenant-scoped caller.
func reservationText(w io.Writer, r *admitv1.TokenReservation) {
	what := "tokens"
	if r.GetLimit() != "" {
		what = fmt.Sprintf("%d of %s (%s)", r.GetAmount(), r.GetLimit(), cli.APIName(r.GetScope(), "SCOPE_"))
	}
	fmt.Fprint(w, what, " reserved by: ", cmp.Or(r.GetTenant(), "another tenant"))
	if r.GetLane() != "" {
		fmt.Fprint(w, " in lane ", r.GetLane())
	}
	if r.GetCost() > 0 && r.GetLimit() == "" {
		fmt.Fprint(w, ", cost ", r.GetCost())
	}
	if r.GetTokensIn().AsDuration() > 0 {
		fmt.Fprint(w, ", available in ", cli.Rough(r.GetTokensIn()))
	}
	if r.GetMinShare() > 0 {
		fmt.Fprintf(w, "; its lane is owed its min_share of %d%%", r.GetMinShare())
	}
	if !r.GetBefore() {
		fmt.Fprint(w, "; not ahead of this work")
	}
	fmt.Fprintln(w)
}

// lineText prints how much work is ahead in the lane. It omits the counts of other tenants if they are zero,
// because the server may have hidden them from this caller.
func lineText(w io.Writer, l *admitv1.LinePosition) {
	fmt.Fprintf(w, "ahead in the lane: %d of its own requests", l.GetOwn())
	if l.GetWaiting() > 0 || l.GetDue() > 0 {
		fmt.Fprintf(w, ", %d tenants waiting, %d with due jobs", l.GetWaiting(), l.GetDue())
	}
	sep := "; first "
	for _, t := range l.GetFirst() {
		if t.GetTenant() != "" {
			fmt.Fprint(w, sep, t.GetTenant())
			sep = ", "
		}
	}
	fmt.Fprintln(w)
}

func limitsText(w io.Writer, limits []*admitv1.ConsultedLimit) {
	cli.Table(w, "LIMIT SCOPE USED ASKED CAPACITY RESERVE BLOCKS RETRY", func(row func(...any)) {
		for _, c := range limits {
			l := c.GetLimit()
			blocks := ""
			if c.GetReason() != admitv1.Reason_REASON_UNSPECIFIED {
				blocks = cli.APIName(c.GetReason(), "REASON_")
			}
			retry := cli.Rough(l.GetRetryAfter())
			if awaitsRefund(l, c.GetReason()) {
				retry = "after refunds"
			}
			row(l.GetName(), cli.APIName(l.GetScope(), "SCOPE_"), cli.Amount(l, l.GetUsed()), cli.Amount(l, l.GetAsked()),
				cli.Amount(l, l.GetCapacity()), cli.Amount(l, l.GetReserve()), blocks, retry)
		}
	})
	for _, c := range limits {
		if c.GetAdaptive() != nil {
			fmt.Fprintf(w, "%s: %s\n", c.GetLimit().GetName(), cli.AdaptiveText(c.GetAdaptive()))
		}
	}
}
