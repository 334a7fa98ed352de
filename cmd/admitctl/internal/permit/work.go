package permit

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
)

func (a *app) workCommand() *cobra.Command {
	w := &client.Worker{}
	c := &child{app: a}
	cmd := &cobra.Command{
		Use:   "work POOL -- COMMAND [ARGUMENT...]",
		Short: "Claim due jobs and run a command for each claim",
		Long: `Claim due jobs and run a command for each claim until interrupted. Each claim is
renewed while its command runs. The exit code sets the outcome, as for "admitctl
exec", and failures are retried according to the policy. Exit code N gives the
failure code exit.N.

The command receives these environment variables:

  ADMIT_POOL, ADMIT_TENANT, ADMIT_LANE   the job's pool, tenant and lane
  ADMIT_KEY, ADMIT_CATEGORY              its key and category
  ADMIT_ROUTE, ADMIT_GROUP               its route and group; may be empty
  ADMIT_DUE_AT                           due time, such as 2030-01-31T12:00:00Z
  ADMIT_ATTEMPT                          attempt number, starting at 1
  ADMIT_CATCH_UP                         true if later occurrences are also due
  ADMIT_COST                             its cost; 1 by default
  ADMIT_COSTS                            its costs as METER=N,...; may be empty
  ADMIT_FENCE                            the permit's fencing token
  ADMIT_RESULT_FILE                      a path for the job's next run

A name can contain spaces and any punctuation, so quote it: "$ADMIT_KEY".

To run the job again, write one line to that file and exit with 0:

  echo snooze 5m > "$ADMIT_RESULT_FILE"          not ready; spends no attempt
  echo snooze 5m refund > "$ADMIT_RESULT_FILE"   the same, and it used nothing
  echo next-run 24h > "$ADMIT_RESULT_FILE"       done; run again afresh

Give a delay of up to 366d, or a time such as 2030-01-31T09:00:00Z. Anything
else in the file fails the job. Any other exit code ignores the file.

On SIGINT or SIGTERM, admitctl stops claiming and waits for running commands.
A command must stop when --drain-timeout passes, or when its claim is cancelled,
is lost or reaches its max_hold. If its job has a lock key, it must also stop
when the claim cannot be renewed in time, as in an outage.

The command and its children then get SIGKILL. With --graceful they get SIGTERM,
and SIGKILL when admit reports the permit lost, or 5 seconds after max_hold.
Either way the job is unfinished, whatever the exit code. Commands get no
standard input.

A second SIGINT ends admitctl immediately, and so does a second SIGTERM without
--graceful. Its commands are killed then, and also if admitctl itself is killed;
other workers can claim their jobs when the permits expire.`,
		Example: "  admitctl work email --graceful --concurrency 4 -- ./send-claimed",
		Args:    cobra.MinimumNArgs(2),
	}
	flags := cmd.Flags()
	flags.IntVar(&w.Concurrency, "concurrency", 1, "maximum number of concurrent commands")
	flags.StringSliceVar(&w.Lanes, "lane", nil, "claim only from this lane (repeatable)")
	flags.StringSliceVar(&w.Categories, "category", nil, "claim only this one of the pool's worker_categories (repeatable)")
	flags.StringVar(&w.Tenant, "tenant", "", "claim only this tenant's jobs; required if the credential has several tenants")
	flags.DurationVar(&w.TTL, "ttl", 0, "claim lifetime unless renewed, 1s to 24h (default: the pool's permit_ttl)")
	flags.DurationVar(&w.MaxHold, "max-hold", 0, "longest time for one command, 1s to 366d; a shorter max_hold of the pool or job applies")
	flags.StringVar(&w.ID, "worker-id", "", "worker ID to show in listings (default: HOST:PID)")
	flags.DurationVar(&w.DrainTimeout, "drain-timeout", 0, "on shutdown, stop the running commands after this time (default: no limit)")
	flags.BoolVar(&c.graceful, "graceful", false, "stop a command with SIGTERM, so that it can clean up")
	c.feedback.add(flags)
	cmd.RunE = a.Does(func(ctx context.Context, cmd *cobra.Command, args []string) error {
		switch {
		case cmd.ArgsLenAtDash() != 1:
			return &cli.UsageError{Problem: "expected POOL -- COMMAND"}
		case w.Concurrency < 1:
			return &cli.UsageError{Problem: fmt.Sprintf("--concurrency: expected 1 or more, got %d", w.Concurrency)}
		}
		if err := cmp.Or(checkMaxHold(cmd, w.MaxHold), c.feedback.check()); err != nil {
			return err
		}
		w.Log = slog.New(slog.NewTextHandler(a.QueueLog(), &slog.HandlerOptions{ReplaceAttr: withoutTime}))
		conn, err := a.Dial(client.WithRetryFor(a.Timeout))
		if err != nil {
			return err
		}
		defer conn.Close()
		watchdog := a.startWatchdog()
		defer watchdog.close()
		if c.graceful {
			ignoreRepeatedSIGTERM()
		}
		w.Client, w.Pool = conn, args[0]
		w.Handler = func(ctx context.Context, claim *client.Claim) error {
			one := &child{app: a, argv: args[1:], feedback: c.feedback, graceful: c.graceful, detached: true, watchdog: watchdog}
			return one.handle(ctx, claim)
		}
		return w.Run(ctx)
	})
	return cmd
}

// handle runs the command for a claim. The returned error determines the job's outcome.
func (c *child) handle(ctx context.Context, claim *client.Claim) error {
	result := newResultFile()
	defer result.remove()
	_, err := c.run(ctx, claim.Permit, append(claimEnv(claim), "ADMIT_RESULT_FILE="+string(result))...)
	if err != nil {
		return err
	}
	return result.outcome(claim)
}

// withoutTime drops the timestamp from log lines, because the log collector adds its own.
func withoutTime(_ []string, attr slog.Attr) slog.Attr {
	if attr.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return attr
}

// claimEnv returns the environment variables that describe a claimed job to its command.
func claimEnv(c *client.Claim) []string {
	return []string{
		"ADMIT_POOL=" + c.Pool, "ADMIT_TENANT=" + c.Tenant, "ADMIT_LANE=" + c.Lane,
		"ADMIT_KEY=" + c.Key, "ADMIT_CATEGORY=" + c.Category, "ADMIT_ROUTE=" + c.Route, "ADMIT_GROUP=" + c.Group,
		"ADMIT_DUE_AT=" + c.DueAt.UTC().Format(time.RFC3339Nano), fmt.Sprintf("ADMIT_ATTEMPT=%d", c.Attempt),
		fmt.Sprintf("ADMIT_CATCH_UP=%t", c.CatchUp), fmt.Sprintf("ADMIT_FENCE=%d", c.Fence),
		fmt.Sprintf("ADMIT_COST=%d", c.Cost), "ADMIT_COSTS=" + cli.AmountsText(c.Costs.Map()),
	}
}
