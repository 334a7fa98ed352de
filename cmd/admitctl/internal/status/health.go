package status

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/buildinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) healthCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "health [POOL]",
		Short:   "Show the status of pools",
		Long:    `Show each pool's permits, lanes and buckets, and why work is held back.`,
		Example: "  admitctl health email",
		Args:    cobra.MaximumNArgs(1),
		RunE: a.Calls(func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) error {
			req := &admitv1.QueueHealthRequest{}
			if len(args) > 0 {
				req.Pool = args[0]
			}
			resp, err := c.Status().QueueHealth(ctx, req)
			if err != nil {
				return err
			}
			return a.Print(resp, func(w io.Writer) {
				for _, p := range resp.GetPools() {
					if p.GetEntries() > 0 {
						unpolledText(w, p.GetPool(), unpolledLanes(ctx, c, p.GetPool()))
					}
				}
				healthText(w, resp)
			})
		}),
	}
}

func healthText(w io.Writer, h *admitv1.QueueHealthResponse) {
	fmt.Fprintf(w, "policy revision %d, log index %d, cluster time %s\n",
		h.GetPolicyRevision(), h.GetLogIndex(), h.GetClusterTime().AsDuration().Round(time.Second))
	for _, m := range h.GetMoves() {
		fmt.Fprintln(w, cli.MoveText(m))
	}
	for _, p := range h.GetPools() {
		draining := ""
		if p.GetDraining() {
			draining = ", draining"
		}
		fmt.Fprintf(w, "\npool %s: %s, %d tenants, %d jobs, %d dead%s\n",
			p.GetPool(), permits(p), p.GetTenants(), p.GetEntries(), p.GetDead(), draining)
		cli.Table(w, "LANE DEPTH OLDEST WAITING ACTIVE STATE", func(row func(...any)) {
			for _, l := range p.GetLanes() {
				row(l.GetLane(), l.GetDepth(), cli.Rough(l.GetOldestAge()), l.GetWaiting(), l.GetActive(), laneText(l))
			}
		})
		if len(p.GetBuckets()) > 0 {
			cli.BucketTable(w, p.GetBuckets())
		}
		retryingText(w, p)
		stoppingText(w, p.GetPool(), p.GetStopping())
		if n := p.GetStoppingDead(); n > 0 {
			fmt.Fprintf(w, "stopped: %d dead letters hold up the ordered jobs behind them; see admitctl dead list %s\n", n, p.GetPool())
		}
		for _, l := range p.GetLimits() {
			// Skip ended_permits: it is a cache that every busy pool fills, and it never causes a
			// shed.
			if l.GetUsed() > l.GetCapacity()/2 && l.GetLimit() != "ended_permits" {
				fmt.Fprintf(w, "limit %s: %d of %d\n", l.GetLimit(), l.GetUsed(), l.GetCapacity())
			}
		}
		for _, held := range p.GetHeld() {
			fmt.Fprintf(w, "held: %d for %s\n", held.GetTenants(), cli.APIName(held.GetReason(), "REASON_"))
		}
	}
}

func retryingText(w io.Writer, p *admitv1.PoolHealth) {
	for _, l := range p.GetLanes() {
		if l.GetRetrying() > 0 {
			fmt.Fprintf(w, "retrying: %d in lane %s, the oldest first due %s ago\n", l.GetRetrying(), l.GetLane(), cli.Rough(l.GetRetryingAge()))
		}
		for _, line := range failedLines(p.GetPool(), l) {
			fmt.Fprintln(w, line)
		}
	}
}

// failedLines names the commonest failure code of a lane's retrying jobs, and the command that lists them. It returns
// nothing if none has failed.
func failedLines(pool string, l *admitv1.LaneHealth) []string {
	if l.GetFailed() == 0 {
		return nil
	}
	cause, filter := "with no failure code", "--retrying"
	if code := l.GetFailureCode(); code != "" {
		cause, filter = "most often with "+code, "--failure-code "+cli.ShellWord(code)
	}
	return []string{
		fmt.Sprintf("failed: %d to retry in lane %s, %s", l.GetFailed(), l.GetLane(), cause),
		fmt.Sprintf("  admitctl jobs list %s --lane %s %s", pool, l.GetLane(), filter),
	}
}

func laneText(l *admitv1.LaneHealth) string {
	var states []string
	if l.GetPaused() {
		states = append(states, "paused")
	} else if l.GetYielding() {
		states = append(states, "yields")
	}
	if l.GetDraining() {
		states = append(states, "draining")
	}
	return strings.Join(states, ", ")
}

func permits(p *admitv1.PoolHealth) string {
	if p.MaxActive == nil {
		return fmt.Sprintf("%d permits", p.GetActive())
	}
	return fmt.Sprintf("%d of %d permits", p.GetActive(), p.GetMaxActive())
}

func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of admitctl",
		Example: "  admitctl version",
		Args:    cobra.NoArgs,
		RunE: a.Does(func(context.Context, *cobra.Command, []string) error {
			fmt.Fprintln(a.Stdout, "admitctl", buildinfo.String())
			return nil
		}),
	}
}
