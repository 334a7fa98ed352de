package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/node"
	"github.com/admitd/admit/cmd/admitd/internal/proxy"
	"github.com/admitd/admit/cmd/admitd/internal/reload"
	"github.com/admitd/admit/internal/policy"
)

const aboutProxy = `Put an HTTP API behind admit, without changing its callers. Each request waits for
its tenant's fair turn, is forwarded to the target, and holds a permit until the
response ends. Without --cluster, the proxy runs its own node. A configuration file
adds several routes, category rules, keys and prices. See docs/guides/proxy.md.

Settings take precedence in this order: flag, environment variable, configuration
file (max_wait for --max-wait), default.`

func newProxyCommand(lookup func(string) (string, bool), out console) *cobra.Command {
	var file string
	var check, force bool
	cmd := &cobra.Command{
		Use:   "proxy",
		Short: "Run a reverse proxy that admits each HTTP request",
		Long:  aboutProxy,
		Example: `  admitd proxy --target https://api.openai.com --provider openai --provider-key-file openai.key \
    --pool openai --policy-file policy.yaml --tenant-header X-Tenant`,
		Args: noArgs,
	}
	cmd.Flags().StringVar(&file, "config", "", "YAML configuration file")
	cmd.Flags().BoolVar(&check, "check-config", false, "check the configuration and the files it refers to, and exit")
	cmd.Flags().BoolVar(&force, "force", false, "apply --policy-file at this start even if it replaces a policy from elsewhere, drains a pool or deletes stored data")
	config.AddProxyFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		load := func() (config.Proxy, error) { return config.LoadProxy(file, lookup, cmd.Flags()) }
		cfg, err := load()
		if err != nil {
			return usageError{err}
		}
		wrong := cfg.Validate()
		if wrong == nil && check {
			wrong = proxy.Check(cfg.Config)
			if len(cfg.Cluster) == 0 {
				wrong = errors.Join(wrong, checkEmbeddedNode(cfg))
			}
		}
		switch {
		case wrong != nil:
			return usageError{wrong}
		case check:
			return out.reportValid(cfg.Warnings())
		}
		return runProxy(cmd.Context(), cfg, load, force, lookup, out)
	}
	return cmd
}

func runProxy(ctx context.Context, cfg config.Proxy, load func() (config.Proxy, error), force bool, lookup func(string) (string, bool), out console) error {
	onSIGHUP := catchSIGHUP(ctx)
	log, err := out.openLog(cfg.LogLevel, cfg.LogFormat, cfg.Warnings())
	if err != nil {
		return err
	}
	manageProcessors(lookup)
	if _, err := manageMemory(ctx, proxyTarget, nil, lookup); err != nil {
		log.Warn("could not set the memory limit", "error", err)
	}
	served := cfg.Config
	if cfg.PIDFile != "" {
		restarter, stop, err := restartOnSIGUSR2(cfg.PIDFile, log)
		if err != nil {
			return err
		}
		defer stop()
		served.Restarter = restarter
	} else {
		stop := onSIGUSR2(func() { log.Warn("ignoring SIGUSR2: a restart needs pid_file and cluster") })
		defer stop()
	}
	// serve runs the proxy until ctx ends. n is the embedded node, or nil.
	serve := func(ctx context.Context, n *node.Node) error {
		if n != nil {
			served.Cluster, served.Embedded = []string{n.GRPCAddr()}, true
			if token := n.AdminToken(); token != nil && token.Required {
				served.EmbeddedToken = token.Secret
			}
		}
		return proxy.Run(ctx, served, log, func(p *proxy.Proxy) {
			if n != nil {
				p.WatchReload(reload.Policy, func() bool { return n.PolicyFileError() != nil })
				n.CheckPolicyFileWith(func() error { return checkRoutesFitPolicy(cfg.PolicyFile, p.Routes()) })
			}
			go onSIGHUP(func() {
				if n != nil { // apply the policy first, because a new route may need a new pool
					reloadPolicy(ctx, p, n, cfg, load)
				}
				p.Reload()
				reloadRoutes(ctx, p, cfg, load, log)
			})
			if served.Restarter == nil || !served.Restarter.HasParent() {
				notifyStarted(log)
			}
			out.announce(proxyWelcome(cfg, p, n, out.isTerminal()))
		})
	}
	if len(cfg.Cluster) > 0 {
		return serve(ctx, nil)
	}
	if err := checkStart(cfg); err != nil {
		return err
	}
	var opts []node.Option
	if cfg.Authenticates() { // or a caller on this machine could reset its own budget
		opts = append(opts, node.RequireAdminToken())
	}
	if force {
		opts = append(opts, node.ForcePolicyFile())
	}
	return withEmbeddedNode(ctx, cfg.Node(), opts, log, serve)
}

// checkStart finds the faults that would stop a proxy after its embedded node has started. By then the node has raised
// its feature level, and the previous release could not take over.
func checkStart(cfg config.Proxy) error {
	for setting, addr := range map[string]string{"listen": cfg.Listen, "metrics_addr": cfg.MetricsAddr} {
		if addr == "" {
			continue
		}
		l, err := net.Listen("tcp", addr)
		if err != nil {
			return fmt.Errorf("%s: %w", setting, err)
		}
		_ = l.Close() // the proxy opens it again
	}
	return errors.Join(proxy.Check(cfg.Config), checkEmbeddedNode(cfg))
}

// checkEmbeddedNode checks the node's settings, and the routes against its policy file.
func checkEmbeddedNode(cfg config.Proxy) error {
	return errors.Join(node.Check(cfg.Node()), checkRoutesFitPolicy(cfg.PolicyFile, cfg.Routes))
}

func checkRoutesFitPolicy(file string, routes []proxy.Route) (wrong error) {
	loaded, _ := node.LoadPolicy(file) // the node reports the error
	meters := map[string][]string{}
	for _, pool := range loaded.Pools {
		for _, b := range pool.Buckets {
			meters[pool.Name] = append(meters[pool.Name], b.Meter)
		}
	}
	for _, r := range routes {
		wrong = errors.Join(wrong, r.CheckPrices(meters[r.Pool]))
	}
	if file != "" { // without one, the stored policy may be any
		wrong = errors.Join(wrong, proxy.CheckCountable(policy.ToProto(loaded), routes))
	}
	return wrong
}

// reloadPolicy applies the policy file, unless the routes that will serve under it cannot count its limits.
func reloadPolicy(ctx context.Context, p *proxy.Proxy, n *node.Node, running config.Proxy, load func() (config.Proxy, error)) {
	file, err := load()
	next, _ := running.WithRoutesOf(file)
	if err != nil || next.Validate() != nil || proxy.Check(next.Config) != nil {
		next.Routes = p.Routes()
	}
	if err := checkRoutesFitPolicy(next.PolicyFile, next.Routes); err != nil {
		n.ReportPolicyFile(fmt.Errorf("it does not fit the routes: %w", err))
		return
	}
	_ = n.ApplyPolicyFile(ctx) // the node reports a failure
}

func reloadRoutes(ctx context.Context, p *proxy.Proxy, running config.Proxy, load func() (config.Proxy, error), log *slog.Logger) {
	file, err := load()
	next, needsRestart := running.WithRoutesOf(file)
	if err == nil {
		err = next.Validate()
	}
	if err == nil {
		err = p.Reconfigure(ctx, next.Routes, next.Issuers)
	}
	p.RecordReload(reload.Config, err)
	if err != nil {
		log.Error("reloading the configuration failed; keeping the previous routes and prices", "error", err)
		return
	}
	logWarnings(log, next.Warnings())
	log.Info("reloaded the routes and prices", "issuers", len(next.Issuers))
	if needsRestart {
		log.Warn("the configuration has other changes, which need a restart")
	}
}

// withEmbeddedNode starts a node and runs f once it is ready. Unless it fails, the node stops only after f returns,
// so that f can release its permits. f's context ends when ctx does, or if the node fails.
func withEmbeddedNode(ctx context.Context, cfg config.Config, opts []node.Option, log *slog.Logger, f func(context.Context, *node.Node) error) error {
	defaults := config.DefaultConfig()
	cfg.GRPCAddr, cfg.HTTPAddr = orFreePort(cfg.GRPCAddr, defaults.GRPCAddr), orFreePort(cfg.HTTPAddr, defaults.HTTPAddr)
	nodeCtx, stopNode := context.WithCancel(context.WithoutCancel(ctx))
	defer stopNode()
	started := context.AfterFunc(ctx, stopNode)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var result chan error
	err := node.Run(nodeCtx, cfg, log.With("component", "node"), func(n *node.Node) {
		started()
		result = make(chan error, 1)
		go func() {
			defer stopNode()
			result <- f(ctx, n)
		}()
	}, opts...)
	stop()
	if result != nil {
		err = errors.Join(err, <-result)
	}
	return err
}

// orFreePort returns addr, or a loopback address with port 0 if addr is the default and is in use.
// That lets a proxy start on the same machine as a node or another proxy. Any other address is
// returned unchanged.
func orFreePort(addr, byDefault string) string {
	if addr != byDefault {
		return addr
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return "127.0.0.1:0"
	}
	_ = l.Close() // the node opens it again
	return addr
}

func proxyWelcome(cfg config.Proxy, p *proxy.Proxy, n *node.Node, onTerminal bool) string {
	var b strings.Builder
	scheme := "http"
	if cfg.TLSCert != "" {
		scheme = "https"
	}
	b.WriteString("\nthe proxy is ready:\n")
	for _, r := range cfg.Routes {
		var targets []string
		for _, t := range r.AllTargets() {
			target, _, _ := strings.Cut(t.URL, "?") // the query may contain an API key
			targets = append(targets, target)
		}
		forwards := strings.TrimSpace("forwards " + strings.Join(r.Models, ", "))
		fmt.Fprintf(&b, "  %s://%s%s %s to %s, in the pool %s\n", scheme, p.Addr(), strings.TrimSuffix(r.Path, "/"), forwards, strings.Join(targets, " or "), r.Pool)
	}
	if n != nil {
		fmt.Fprintf(&b, "Watch it with `%s%s top %s`, or at %s\n",
			admitctl(n.GRPCAddr()), tokenFlag(n.AdminToken()), cfg.Routes[0].Pool, webUILink("http", n.HTTPAddr(), n.AdminToken(), onTerminal))
	}
	return b.String()
}
