package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/relay"
)

const databaseEnv = "ADMIT_OUTBOX_DATABASE"

type relayFlags struct {
	relay.Config
	url   string
	table tableFlag
}

func relayCommand(a *cli.App) *cobra.Command {
	var f relayFlags
	cmd := &cobra.Command{
		Use:   "relay",
		Short: "Schedule or publish the rows of the outbox table",
		Long: `Schedule or publish the rows of the outbox table, and delete them. An invalid
row stays in the table with its error. A shed row is retried later.

Several relays can run: one is active and the others stand by. A relay runs
until SIGINT or SIGTERM and reconnects by itself.

With --drain it exits when no row is ready: with 1 if it set rows aside, else
with 3 if shed rows remain. It gives up after failing for --timeout.`,
		Example: `  admitctl outbox relay --database "$DATABASE_URL"`,
		Args:    cobra.ArbitraryArgs, // cobra's own error would print a misplaced URL, including its password
		RunE: a.Does(func(ctx context.Context, _ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return &cli.UsageError{Problem: "this command takes no arguments; pass the URL with --database"}
			}
			if err := f.parse(); err != nil {
				return err
			}
			return runRelay(ctx, a, f.Config)
		}),
	}
	flags := cmd.Flags()
	// Do not make the environment variable the flag's default: --help would print the URL with its password.
	flags.StringVar(&f.url, "database", "", "PostgreSQL `URL` (env "+databaseEnv+")")
	flags.BoolVar(&f.Drain, "drain", false, "exit when no row is ready")
	flags.DurationVar(&f.Poll, "poll", 30*time.Second, "how often to read the table without a notification")
	flags.DurationVar(&f.Takeover, "takeover", 30*time.Second, "how long the active relay may be silent before a standby replaces it, 1s to 1m")
	f.table.add(cmd)
	return cmd
}

func (f *relayFlags) parse() (err error) {
	url := cmp.Or(f.url, os.Getenv(databaseEnv))
	switch {
	case url == "":
		return &cli.UsageError{Problem: "no database; set --database or " + databaseEnv}
	case f.Poll <= 0:
		return &cli.UsageError{Problem: fmt.Sprintf("--poll is %v, must be more than 0", f.Poll)}
	case f.Takeover < relay.MinTakeover || f.Takeover > relay.MaxTakeover:
		return &cli.UsageError{Problem: fmt.Sprintf("--takeover is %v, must be %v to %v", f.Takeover, relay.MinTakeover, relay.MaxTakeover)}
	}
	if f.Database, err = relay.ParseDatabase(url); err != nil {
		return &cli.UsageError{Problem: "the database URL " + err.Error()}
	}
	f.Table, err = f.table.parse()
	return err
}

func runRelay(ctx context.Context, a *cli.App, config relay.Config) (err error) {
	config.Log, config.DrainTimeout = slog.New(slog.NewTextHandler(a.QueueLog(), nil)), a.Timeout
	if config.Admit, err = a.Dial(); err != nil {
		return err
	}
	defer config.Admit.Close()
	totals, err := relay.Run(ctx, config)
	if err != nil && ctx.Err() == nil {
		return err
	}
	config.Log.Info("relay stopped", "delivered", totals.Delivered, "set_aside", totals.SetAside)
	switch {
	case !config.Drain:
		return nil
	case err != nil:
		return errors.New("interrupted before the table was drained")
	case totals.SetAside > 0:
		return fmt.Errorf("rows set aside: %d; see the error column of %s", totals.SetAside, config.Table)
	case totals.Waiting:
		return &cli.CodeError{Code: cli.ExitShed, Err: errors.New("shed rows remain in the table; run the relay again later")}
	}
	return nil
}
