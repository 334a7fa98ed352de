package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/sidecar"
)

const aboutSidecar = `Serve the API to local workers on a Unix socket or a loopback port. The sidecar
forwards calls to the leader over one stream and retries them when that is safe.
It renews a worker's permits, and releases them when the worker is gone. If the
policy allows, it grants rate-only requests locally from bucket tokens leased
from the cluster. See docs/guides/sidecar.md.

Settings take precedence in this order: flag, environment variable, configuration
file (max_lifetime for --max-lifetime), default.`

func newSidecarCommand(lookup func(string) (string, bool), out console) *cobra.Command {
	var file string
	var check bool
	cmd := &cobra.Command{
		Use:     "sidecar",
		Short:   "Run a local proxy for the workers on this machine",
		Long:    aboutSidecar,
		Example: `  admitd sidecar --listen unix:/run/admit/sidecar.sock --upstream 10.0.0.1:7420,10.0.0.2:7420`,
		Args:    noArgs,
	}
	cmd.Flags().StringVar(&file, "config", "", "YAML configuration file")
	cmd.Flags().BoolVar(&check, "check-config", false, "check the configuration and the files it refers to, and exit")
	config.AddSidecarFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		cfg, err := config.LoadSidecar(file, lookup, cmd.Flags())
		if err != nil {
			return usageError{err}
		}
		wrong := cfg.Validate()
		if wrong == nil || check {
			wrong = errors.Join(wrong, sidecar.Check(sidecarConfig(cfg)))
		}
		switch {
		case wrong != nil:
			return usageError{wrong}
		case check:
			return out.reportValid(cfg.Warnings())
		}
		return runSidecar(cmd.Context(), cfg, lookup, out)
	}
	return cmd
}

func runSidecar(ctx context.Context, cfg config.Sidecar, lookup func(string) (string, bool), out console) error {
	onSIGHUP := catchSIGHUP(ctx)
	log, err := out.openLog(cfg.LogLevel, cfg.LogFormat, cfg.Warnings())
	if err != nil {
		return err
	}
	manageProcessors(lookup)
	if _, err := manageMemory(ctx, baseTarget, nil, lookup); err != nil {
		log.Warn("could not set the memory limit", "error", err)
	}
	return sidecar.Run(ctx, sidecarConfig(cfg), log, func(p *sidecar.Process) {
		go onSIGHUP(p.Reload)
		notifyStarted(log)
		out.announce(fmt.Sprintf("\nthe sidecar takes calls on %s\n", p.Addr()))
	})
}

func sidecarConfig(cfg config.Sidecar) sidecar.Config {
	mode, _ := cfg.Mode() // already checked by Validate
	return sidecar.Config{
		Options: sidecar.Options{
			Grace: cfg.Grace, MaxLifetime: cfg.MaxLifetime, MaxPermits: cfg.MaxPermits, RecoveryTimeout: cfg.RecoveryTimeout,
			MaxShares: cfg.MaxShares, Node: cfg.Node, NodeOwned: int64(cfg.NodeOwned), NodeTotal: int64(cfg.NodeTotal),
		},
		Listen:     cfg.Listen,
		SocketMode: mode,
		StateDir:   cfg.StateDir,
		Upstream:   cfg.Upstream,
		CACert:     cfg.CACert, Cert: cfg.Cert, Key: cfg.Key, TokenFile: cfg.TokenFile,
		HTTPAddr: cfg.HTTPAddr, ShutdownTimeout: cfg.ShutdownTimeout,
	}
}
