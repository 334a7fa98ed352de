package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/logging"
	"github.com/admitd/admit/internal/logging/stderr"
)

const (
	defaultAddr     = "127.0.0.1:7420"
	DefaultPeerPort = "7421"
	DefaultTimeout  = 10 * time.Second
	// RetryFor is long enough for a node to restart, and short enough to fail quickly if no node is running.
	RetryFor = 3 * time.Second
)

// App is what the commands share.
type App struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer

	// log is nil unless the command has called QueueLog.
	log *logging.Queue

	connection
	Timeout time.Duration
	Output  string
	stale   bool

	// Started says that a command was run: flags and arguments were right.
	Started bool
}

// Group sets up a command that only has subcommands. It prints help if none is given, and
// returns a usage error for an unknown one.
func Group(cmd *cobra.Command) *cobra.Command {
	cmd.SuggestionsMinimumDistance = 2
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		problem := fmt.Sprintf("unknown command %q", args[0])
		if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
			problem += fmt.Sprintf(", did you mean %q?", near[0])
		}
		return &UsageError{problem}
	}
	return cmd
}

// Does wraps what a command does once its flags and arguments are right.
func (a *App) Does(f func(ctx context.Context, cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := a.checkEmptyFlags(cmd); err != nil {
			return err
		}
		a.Started = true
		return f(cmd.Context(), cmd, args)
	}
}

// Calls is Does for a command that talks to the node, within the timeout.
func (a *App) Calls(f func(ctx context.Context, c *client.Client, cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return a.Does(func(ctx context.Context, cmd *cobra.Command, args []string) error {
		ctx, cancel := context.WithTimeout(ctx, a.Timeout)
		defer cancel()
		c, err := a.Dial(client.WithRetryFor(RetryFor))
		if err != nil {
			return err
		}
		defer c.Close()
		return f(ctx, c, cmd, args)
	})
}

// Say tells the user something that is not data.
func (a *App) Say(format string, args ...any) {
	w := a.Stderr
	if a.log != nil {
		w = a.log
	}
	fmt.Fprintf(TextWriter(w), format+"\n", args...)
}

// QueueLog is for a command that holds work, which the reader of stderr must not block or
// kill. It returns the writer for its log, which Say then uses too. Call it before Dial.
func (a *App) QueueLog() io.Writer {
	a.log = logging.NewQueue(a.Stderr)
	if a.Stderr == os.Stderr {
		stderr.Protect(a.log)
	}
	return a.log
}

// FlushLog gives the last queued lines a moment to be written.
func (a *App) FlushLog() {
	if a.log != nil {
		a.log.Flush()
	}
}
