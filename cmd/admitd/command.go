package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/node"
	"github.com/admitd/admit/internal/buildinfo"
	"github.com/admitd/admit/internal/input"
)

// Exit codes: exitUsage for invalid flags or configuration, and exitFailure for any other error.
const (
	exitFailure = 1
	exitUsage   = 2
)

// usageError is a mistake in how the command was called or configured.
type usageError struct{ error }

func exitCode(err error) int {
	if errors.As(err, &usageError{}) {
		return exitUsage
	}
	return exitFailure
}

const about = `admitd runs an admit node, serving the gRPC API, web UI, metrics and health checks.
By default it runs as a single node on loopback. See docs/start/local-cluster.md for clusters.

Settings take precedence in this order: flag, environment variable, configuration
file (drain_delay for --drain-delay), default.

Exit codes: 0 clean shutdown, 1 failure, 2 invalid usage or configuration.`

// newCommand returns admitd's root command. lookup reads an environment variable.
func newCommand(lookup func(string) (string, bool), out console) *cobra.Command {
	var file string
	var check bool
	cmd := &cobra.Command{
		Use:           "admitd",
		Short:         "Run an admit node",
		Long:          about,
		Args:          noArgs,
		Version:       buildinfo.String(),
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		cfg, err := config.Load(file, lookup, cmd.Flags())
		if err != nil {
			return usageError{err}
		}
		if check {
			if err := node.Check(cfg); err != nil {
				return usageError{err}
			}
			return out.reportValid(cfg.Warnings())
		}
		if err := cfg.Validate(); err != nil {
			return usageError{err}
		}
		return run(cmd.Context(), cfg, lookup, out)
	}
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	cmd.Flags().StringVar(&file, "config", "", "YAML configuration file")
	cmd.Flags().BoolVar(&check, "check-config", false, "check the configuration and the policy file, and exit")
	config.AddFlags(cmd.Flags())
	cmd.AddCommand(newLogCommand(), newRecoverCommand(), newRestoreCommand(), newSidecarCommand(lookup, out), newProxyCommand(lookup, out))
	for _, c := range append([]*cobra.Command{cmd}, cmd.Commands()...) {
		input.Flags(c.Flags())
		if data := c.Flags().Lookup("data"); data != nil {
			input.PathFlag(data)
		}
	}
	return cmd
}

// run runs a node until ctx ends. It logs to stderr, and prints example commands to stdout once the
// node is ready.
func run(ctx context.Context, cfg config.Config, lookup func(string) (string, bool), out console) error {
	onSIGHUP := catchSIGHUP(ctx)
	log, err := out.openLog(cfg.LogLevel, cfg.LogFormat, cfg.Warnings())
	if err != nil {
		return err
	}
	manageProcessors(lookup)
	started := make(chan struct{})
	if limit, err := manageMemory(ctx, baseTarget, started, lookup); err != nil {
		log.Warn("could not set the memory limit", "error", err)
	} else {
		log.Debug("set the memory limit", "limit_bytes", limit)
	}
	return node.Run(ctx, cfg, log, func(n *node.Node) {
		close(started)
		go onSIGHUP(func() {
			n.Reload()
			_ = n.ApplyPolicyFile(ctx) // the node reports a failure
		})
		out.announce(welcome(ctx, n, cfg, out.isTerminal()))
	}, node.OnRunning(func() { notifyStarted(log) }))
}

func noArgs(cmd *cobra.Command, args []string) error {
	if err := cobra.NoArgs(cmd, args); err != nil {
		return usageError{err}
	}
	return nil
}
