package events

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

type watchFlags struct {
	client.Watch
	from     string
	noFollow bool
	wide     bool
	limit    uint
}

func (a *app) watchCommand() *cobra.Command {
	var f watchFlags
	cmd := &cobra.Command{
		Use:   "events POOL",
		Short: "Follow or publish a pool's events",
		Long: `Print a pool's events as they happen, until interrupted. The pool's policy must
have "events".

Each line has the offset, time, type, tenant and key. --wide adds the worker ID
and the failure code. With -o json, each line is one JSON object with all of
these. With --consumer, an event counts as processed once it is printed.

For a pool that is named like a subcommand, put the flags first and then "--":
admitctl events --no-follow -- publish`,
		Example: `  admitctl events email --type admit.entry.dead
  admitctl events email --no-follow -o json
  admitctl events email --consumer audit --no-follow`,
		Args: cobra.ExactArgs(1),
		RunE: a.Does(func(ctx context.Context, cmd *cobra.Command, args []string) error {
			f.Pool = args[0]
			if err := f.check(cmd); err != nil {
				return err
			}
			return explain(a.watch(ctx, f))
		}),
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.Types, "type", nil, "filter by event `type`, or by a prefix such as 'order.*'; repeatable")
	flags.StringVar(&f.Tenant, "tenant", "", "filter by tenant")
	flags.StringVar(&f.from, "from", "", "start at this `offset`, or at the oldest retained event with \"start\"")
	flags.StringVar(&f.Consumer, "consumer", "", "continue after the offset of the consumer with this `name`, and commit progress")
	flags.BoolVar(&f.noFollow, "no-follow", false, "print the retained events and exit")
	flags.BoolVar(&f.wide, "wide", false, "add the worker ID and the failure code to each line")
	flags.UintVar(&f.limit, "limit", 0, "exit after this many events; 0 means no limit")
	return cmd
}

func (f *watchFlags) check(cmd *cobra.Command) (err error) {
	switch {
	case cmd.Flags().Changed("consumer") && f.Consumer == "":
		return &cli.UsageError{Problem: `--consumer: expected a name, got ""`}
	case !cmd.Flags().Changed("from"):
		f.FromStart = f.noFollow && f.Consumer == ""
	case strings.EqualFold(f.from, "start"):
		f.FromStart = true
	default:
		f.FromOffset, err = strconv.ParseUint(f.from, 10, 64)
		if err != nil || f.FromOffset == 0 {
			return &cli.UsageError{Problem: fmt.Sprintf(`--from: expected "start" or an offset of 1 or more, got %q`, f.from)}
		}
	}
	return nil
}

func (a *app) watch(ctx context.Context, f watchFlags) error {
	c, err := a.Dial(client.WithRetryFor(cli.RetryFor))
	if err != nil {
		return err
	}
	defer c.Close()
	end, err := a.nextOffset(ctx, c, f.Watch)
	switch {
	case err != nil:
		return err
	case f.noFollow:
		f.EndOffset = end
	case !f.FromStart && f.FromOffset == 0 && f.Consumer == "":
		f.FromOffset = end
		a.Say("waiting for events from offset %d; --from start also prints earlier ones", end)
	}
	// At --limit, cancel the watch instead of breaking out of the loop. After a break, the consumer's offset would
	// not be committed for the last event.
	watching, stop := context.WithCancel(ctx)
	defer stop()
	out := bufio.NewWriter(a.Stdout)
	defer out.Flush() // after an error
	var printed uint
	for e, err := range c.WatchEvents(watching, f.Watch) {
		if err != nil {
			return err
		}
		if err := a.printEvent(out, e, f.wide); err != nil {
			return err
		}
		// The next event may be long in coming, and a consumer's offset must not pass what has been written.
		if !f.noFollow || f.Consumer != "" {
			if err := out.Flush(); err != nil {
				return err
			}
		}
		printed++
		if printed == f.limit {
			stop()
		}
	}
	if ctx.Err() != nil && (f.noFollow || printed < f.limit) {
		return fmt.Errorf("interrupted after %d events", printed)
	}
	return out.Flush()
}

// nextOffset returns the offset that the pool's next event will get.
func (a *app) nextOffset(ctx context.Context, c *client.Client, w client.Watch) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	var resp *admitv1.ListEventsResponse
	err := c.Retry(ctx, 0, func(ctx context.Context) (err error) {
		resp, err = c.Events().ListEvents(ctx, &admitv1.ListEventsRequest{Pool: w.Pool, Tenant: w.Tenant, Limit: 1})
		return err
	})
	return resp.GetNextOffset(), err
}

// explain adds advice to an error about an offset that has expired or is beyond the end of the
// stream. It returns other errors unchanged.
func explain(err error) error {
	if expired, ok := errors.AsType[*client.EventsExpiredError](err); ok {
		return fmt.Errorf("%s. To skip the dropped events, run again with --from start; to retain more, raise events.max_count or events.max_age in the policy (EVENTS_EXPIRED)", expired.Error())
	}
	if errinfo.Reason(err) == errinfo.OffsetAhead {
		offsets := errinfo.Metadata(err)
		return fmt.Errorf("offset %s is beyond the end of the stream; the next event will be %s. Run again with a lower --from, or with --from start (OFFSET_AHEAD)",
			offsets["offset"], offsets["next_offset"])
	}
	return err
}
