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
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// A frame is one screen of "admitctl top". It fits a standard 80x24 terminal.
const (
	frameWidth  = 80
	frameHeight = 24
)

// Terminal escape sequences for drawing a frame and for cleaning up on exit.
const (
	clearScreen = "\x1b[H\x1b[2J"
	hideCursor  = "\x1b[?25l"
	showCursor  = "\x1b[?25h"
)

func (a *app) topCommand() *cobra.Command {
	var once bool
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "top [POOL]",
		Short: "Show a live dashboard of pools and held tenants",
		Long: `Show a live 80x24 version of the web UI until interrupted: a summary of the
pools, and the lanes, buckets, most-held tenants and last minute of traffic and
outcomes of POOL (default: the first pool). If stdout is not a terminal, frames
are separated by blank lines.`,
		Example: "  admitctl top email --once",
		Args:    cobra.MaximumNArgs(1),
	}
	cmd.Flags().BoolVar(&once, "once", false, "print one frame and exit")
	cmd.Flags().DurationVar(&interval, "interval", time.Second, "refresh interval, 100ms to 60s")
	cmd.RunE = a.Does(func(ctx context.Context, _ *cobra.Command, args []string) error {
		if interval < 100*time.Millisecond || interval > time.Minute {
			return &cli.UsageError{Problem: fmt.Sprintf("--interval: expected 100ms to 60s, got %s", interval)}
		}
		c, err := a.Dial(client.WithRetryFor(cli.RetryFor))
		if err != nil {
			return err
		}
		defer c.Close()
		pool := strings.Join(args, "")
		if once {
			seen, err := a.fetchView(ctx, c, pool)
			if err == nil {
				_, err = io.WriteString(a.Stdout, seen.frame())
			}
			return err
		}
		return a.watchTop(ctx, c, pool, interval)
	})
	return cmd
}

// watchTop redraws the dashboard until the user interrupts it. If the cluster is unreachable or
// times out, it shows the last data with the error and keeps trying, because operators need it most
// during an outage.
func (a *app) watchTop(ctx context.Context, c *client.Client, pool string, interval time.Duration) error {
	before, between := "", "\n"
	if cli.IsTerminal(a.Stdout) {
		before, between = hideCursor+clearScreen, clearScreen
		defer fmt.Fprint(a.Stdout, showCursor)
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var last topView
	for {
		seen, err := a.fetchView(ctx, c, pool)
		switch {
		case ctx.Err() != nil:
			return nil // an interrupt is the normal way to exit
		case err == nil:
			last = seen
		case cli.ExitCode(err) != cli.ExitUnreachable && cli.ExitCode(err) != cli.ExitDeadline:
			return err
		default:
			last.trouble = cli.ErrorText(nil, err, a.Addr)
		}
		if _, err := io.WriteString(a.Stdout, before+last.frame()); err != nil {
			return err
		}
		before = between
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// topView is the data shown in one frame.
type topView struct {
	health  *admitv1.QueueHealthResponse
	pool    *admitv1.PoolHealth
	held    []*admitv1.TopTenant
	traffic trafficView
	members *admitv1.ListMembersResponse
	// trouble is the error from the last refresh. If it is set, the other fields are out of date.
	trouble string
}

// fetchView fetches the data for one frame. An empty pool selects the first pool.
func (a *app) fetchView(ctx context.Context, c *client.Client, pool string) (v topView, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	if v.health, err = c.Status().QueueHealth(ctx, &admitv1.QueueHealthRequest{}); err != nil {
		return v, err
	}
	for _, p := range v.health.GetPools() {
		if (v.pool == nil && pool == "") || p.GetPool() == pool {
			v.pool = p
		}
	}
	if v.pool != nil {
		pool = v.pool.GetPool()
	}
	if pool != "" { // for an unknown pool, let the server return the error
		top, err := c.Status().TopShed(ctx, &admitv1.TopShedRequest{Pool: pool, N: frameHeight})
		if err != nil {
			return v, err
		}
		v.held, v.traffic.PoolTraffic = top.GetTenants(), top.GetTraffic()
	}
	v.members, err = c.Cluster().ListMembers(ctx, &admitv1.ListMembersRequest{})
	return v, err
}

// frame renders the dashboard, cut to frameWidth and frameHeight.
func (v topView) frame() string {
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	answer := 0
	for _, m := range v.members.GetMembers() {
		if m.GetReachable() {
			answer++
		}
	}
	add("admit   %d of %d nodes answer   policy %d   log %d   cluster time %s", answer, len(v.members.GetMembers()),
		v.health.GetPolicyRevision(), v.health.GetLogIndex(), v.health.GetClusterTime().AsDuration().Round(time.Second))
	add("%s", v.trouble)
	const most = 4 // maximum rows of pools or lanes, and one fewer of buckets; the rest is for tenants
	add("%-24s %17s %9s %8s %8s %8s", "POOL", "PERMITS", "READY", "WAITING", "HELD", "DEAD")
	pools := v.health.GetPools()
	for _, p := range pools[:min(most, len(pools))] {
		add("%-24s %17s %9d %8d %8d %8d", clip(p.GetPool(), 24), slots(p), depth(p), p.GetWaiting(), heldPairs(p), p.GetDead())
	}
	if len(pools) > most {
		add("and %d more pools", len(pools)-most)
	}
	if v.pool != nil {
		add("")
		add("%-24s %17s %9s %8s %8s %8s", clip("LANES OF "+v.pool.GetPool(), 24), "PERMITS", "READY", "WAITING", "OLDEST", "STATE")
		lanes := v.pool.GetLanes()
		for _, l := range lanes[:min(most, len(lanes))] {
			add("%-24s %17d %9d %8d %8s %8s", clip(l.GetLane(), 24), l.GetActive(), l.GetDepth(), l.GetWaiting(), brief(l.GetOldestAge().AsDuration()), laneText(l))
		}
		for _, b := range v.pool.GetBuckets()[:min(most-1, len(v.pool.GetBuckets()))] {
			add("bucket %-17s %17s %s %s", clip(b.GetBucket(), 17), cli.Amount(b, b.GetLevel())+" of "+cli.Amount(b, b.GetCapacity()),
				gauge(b.GetLevel(), b.GetCapacity(), 24), cli.BucketState(b, brief(b.GetPausedFor().AsDuration())))
		}
		lines = append(lines, failedLines(v.pool.GetPool(), mostFailed(v.pool))...)
		add("")
		lines = append(lines, v.tenantLines(frameHeight-len(lines))...)
	}
	for i, line := range lines {
		lines[i] = strings.TrimRight(clip(line, frameWidth), " ")
	}
	return strings.Join(lines[:min(len(lines), frameHeight)], "\n") + "\n"
}

// tenantLines renders the held-back tenants and the recent traffic. room is the number of lines that the two
// share.
func (v topView) tenantLines(room int) []string {
	var lines []string
	switch {
	case len(v.held) > 0:
		lines = v.heldLines(max(room/2, room-len(v.traffic.lines(room))))
	case v.traffic.PoolTraffic != nil && !v.traffic.refusing() && len(v.traffic.throttledLanes()) == 0 && mostFailed(v.pool) == nil:
		lines = []string{"nobody is held back"}
	}
	return append(lines, v.traffic.lines(room-len(lines))...)
}

// mostFailed returns the lane in which the most jobs wait for a retry after a failure, or nil if none does.
func mostFailed(p *admitv1.PoolHealth) (most *admitv1.LaneHealth) {
	for _, l := range p.GetLanes() {
		if l.GetFailed() > most.GetFailed() {
			most = l
		}
	}
	return most
}

// heldLines renders the table of held tenants in at most room lines.
func (v topView) heldLines(room int) []string {
	lines := []string{fmt.Sprintf("%-20s %-14s %-15s %7s %7s %6s %5s", "HELD TENANT", "LANE", "REASON", "DUE", "WAITING", "OLDEST", "FREE")}
	for _, t := range v.held {
		for _, h := range t.GetHeld() {
			free := ""
			if h.RetryAfter != nil {
				free = brief(h.GetRetryAfter().AsDuration())
			}
			lines = append(lines, fmt.Sprintf("%-20s %-14s %-15s %7d %7d %6s %5s", clip(h.GetTenant(), 20), clip(h.GetLane(), 14),
				cli.APIName(h.GetReason(), "REASON_"), h.GetDue(), h.GetWaiting(), brief(h.GetOldestAge().AsDuration()), free))
		}
	}
	return lines[:min(room, len(lines))]
}

// slots formats a pool's active permits, with max_active if it is set.
func slots(p *admitv1.PoolHealth) string {
	if p.MaxActive == nil {
		return fmt.Sprint(p.GetActive())
	}
	return fmt.Sprintf("%d of %d", p.GetActive(), p.GetMaxActive())
}

func depth(p *admitv1.PoolHealth) (n int64) {
	for _, l := range p.GetLanes() {
		n += l.GetDepth()
	}
	return n
}

func heldPairs(p *admitv1.PoolHealth) (n int64) {
	for _, h := range p.GetHeld() {
		n += h.GetTenants()
	}
	return n
}

// gauge renders the ratio of value to whole as a bar of width characters, in brackets.
func gauge(value, whole int64, width int) string {
	full := 0
	if whole > 0 {
		full = int(min(max(float64(value)/float64(whole), 0), 1) * float64(width))
	}
	return "[" + strings.Repeat("#", full) + strings.Repeat(".", width-full) + "]"
}

// clip escapes s, and truncates it with an ellipsis if it is longer than width.
func clip(s string, width int) string {
	s = cli.Escape(s)
	if r := []rune(s); len(r) > width {
		return string(r[:width-1]) + "…"
	}
	return s
}

// brief formats a duration in at most five characters. It returns "" for zero or less.
func brief(d time.Duration) string {
	switch {
	case d <= 0:
		return ""
	case d < time.Second:
		return fmt.Sprintf("%dms", d.Milliseconds())
	case d < 100*time.Second:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < 100*time.Minute:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 100*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	default:
		return fmt.Sprintf("%dd", int(d.Hours()/24))
	}
}
