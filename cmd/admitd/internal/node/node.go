// Package node assembles an admit node from a Raft store, a gRPC server and an HTTP server, and starts and stops
// them in order.
//
// The HTTP server starts before the other two and stops after them, so that health and metrics are available
// during a slow start or shutdown. The gRPC server accepts calls before the store is ready, so that health checks
// work. Calls that need a leader fail with UNAVAILABLE until the cluster has one, and has its first policy.
package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/node/backup"
	"github.com/admitd/admit/cmd/admitd/internal/node/tracing"
	"github.com/admitd/admit/internal/buildinfo"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/internal/saturation"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server"
)

// Node is a running node. Its methods may be called concurrently.
type Node struct {
	cfg      config.Config
	log      *slog.Logger
	reg      *prometheus.Registry
	limits   *saturation.Monitor
	security *security
	store    *raftstore.Store
	server   *server.Server
	// adminToken is nil if the node has a tokens file.
	adminToken *AdminToken
	// api is nil until the server exists.
	api   atomic.Pointer[apiAccess]
	ports portLimits

	grpcListener net.Listener
	httpListener net.Listener
	// traces is nil if tracing is off.
	traces *tracing.Provider
	// peerListener is nil in single-node mode.
	peerListener net.Listener

	// reloading serializes reloads of certificates and tokens, and guards reloadFailed.
	reloading    sync.Mutex
	reloadFailed bool

	policyFileFailure atomic.Pointer[policyFileFailure]
	policyFileCheck   atomic.Pointer[func() error]
	forcePolicyFile   bool

	// onRunning ignores all calls but the first; see OnRunning.
	onRunning func()

	// cleanups undo the steps of Start. They run in reverse order.
	cleanups []func(context.Context)
	// served tracks the node's background goroutines, which unwind waits for.
	served sync.WaitGroup
	// failures receives the first fatal error.
	failures chan error
	// stopping is closed when unwind begins: after the drain delay of a graceful stop, after a failure, or when
	// Start is aborted.
	stopping chan struct{}
	// started is set once store is open and has a policy. The node is not ready before that, because without a
	// policy Envoy's rate limit calls would all be allowed.
	started  atomic.Bool
	draining atomic.Bool
	stopOnce sync.Once
}

// Option changes how a node starts.
type Option func(*Node)

// OnRunning calls f once the node has started as far as it can without its peers. In single-node mode, the node is
// ready by then. A cluster member has opened its data and its ports, but may have no quorum. Waiting for one
// could deadlock, because an operator may start the next member only after this signal.
func OnRunning(f func()) Option {
	return func(n *Node) { n.onRunning = sync.OnceFunc(f) }
}

// Run starts a node, calls ready once it can serve calls, and stops it gracefully when ctx ends. It then returns
// nil, even if the node was not ready yet. If the node fails, Run stops it and returns the cause.
func Run(ctx context.Context, cfg config.Config, log *slog.Logger, ready func(*Node), opts ...Option) error {
	n, err := Start(ctx, cfg, log, opts...)
	switch {
	case err == nil:
	case ctx.Err() != nil && (errors.Is(err, context.Cause(ctx)) || errors.Is(err, ctx.Err())):
		log.Info("stopped before it was ready", "reason", context.Cause(ctx))
		return nil
	default:
		return err
	}
	ready(n)
	select {
	case <-ctx.Done():
		log.Info("stopping")
		n.Stop()
		return nil
	case err = <-n.failures:
		log.Error("the node failed and is shutting down", "error", err)
		n.stop(time.After(0)) // skip the drain delay: the node cannot serve calls anyway
		return err
	}
}

// Start starts a node, and returns it once it is ready. Cancelling ctx aborts the start, but has no effect after
// Start has returned. The caller must call Stop.
func Start(ctx context.Context, cfg config.Config, log *slog.Logger, opts ...Option) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	secured, err := loadSecurity(cfg)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, log: log, reg: prometheus.NewRegistry(), security: secured,
		failures: make(chan error, 1), stopping: make(chan struct{}), onRunning: func() {},
	}
	for _, opt := range opts {
		opt(n)
	}
	n.reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		newMachineCollector(cfg.Data, secured), &secured.reloads, n.readyGauge())
	if n.limits, err = saturation.Watch(log, n.reg, saturation.Connections, saturation.HTTPConnections, saturation.Spans); err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context) error{
		n.listen, n.followFiles, n.serveHTTP, n.openStore, n.loadAdminToken, n.sendTraces, n.serveGRPC, n.reportMemberRunning,
		n.awaitReady, n.startPolicy, n.scheduleBackups,
	} {
		if err := step(ctx); err != nil {
			n.unwind()
			return nil, err
		}
	}
	n.started.Store(true)
	n.server.Started()
	log.Info("ready", "grpc_addr", n.GRPCAddr(), "http_addr", n.HTTPAddr(), "data", cfg.Data, "node_id", n.store.NodeID(),
		"version", buildinfo.String())
	n.onRunning()
	return n, nil
}

func (n *Node) reportMemberRunning(context.Context) error {
	if n.cfg.Clustered() {
		n.onRunning()
	}
	return nil
}

// GRPCAddr returns the address on which the gRPC server listens.
func (n *Node) GRPCAddr() string { return n.grpcListener.Addr().String() }

// HTTPAddr returns the address on which the HTTP server listens.
func (n *Node) HTTPAddr() string { return n.httpListener.Addr().String() }

func (n *Node) openStore(context.Context) (err error) {
	cfg := raftstore.Config{Dir: n.cfg.Data, WriteLimit: n.cfg.DiskTimeout, Cluster: n.cluster(), HoldLevel: n.cfg.HoldFeatureLevel, MemoryLimit: memoryLimit()}
	cfg.TestMode = n.cfg.TestMode
	cfg.CheckNewCluster = func(id string) error { return backup.CheckNewCluster(n.cfg.BackupDir, n.cfg.Data, id) }
	n.store, err = raftstore.Open(cfg, n.log, n.reg, clock.System())
	if err != nil {
		return fmt.Errorf("data: %w", storeError{err})
	}
	n.reg.MustRegister(newVoterCollector(n.store))
	n.onStop(func(context.Context) {
		if err := n.store.Close(); err != nil {
			n.log.Error("closing the store failed", "error", err)
		}
	})
	n.watch("store", func() error {
		select {
		case <-n.store.Failed():
			return storeError{n.store.Err()}
		case <-n.stopping:
			return nil
		}
	})
	return nil
}

// memoryLimit returns Go's memory limit in bytes, or 0 if there is none.
func memoryLimit() int64 {
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64 {
		return limit
	}
	return 0
}

func (n *Node) serveGRPC(context.Context) (err error) {
	opts := server.Options{TLS: n.security.grpcTLS(), Guard: n.security.guard, Starting: true, MemoryLimit: memoryLimit(), VetPolicy: n.vetPolicy}
	if n.traces != nil {
		opts.Traces = n.traces
	}
	if n.cfg.Clustered() {
		opts.Peers, opts.Addr = n.security.nodeCredentials(), n.grpcListener.Addr()
		// LeaderWait is at most 2 s, to stay below the 3 s after which the Go client gives up on a node.
		opts.LeaderWait, opts.ElectionTimeout = min(2*n.cfg.ElectionTimeout, 2*time.Second), n.cfg.ElectionTimeout
	}
	if n.server, err = server.New(servedStore{n.store, n}, opts, n.log, n.reg); err != nil {
		return err
	}
	n.api.Store(&apiAccess{cfg: n.cfg, api: n.apiHandler()})
	n.onStop(n.server.Stop)
	n.onStop(n.store.HandOver)
	n.watch("gRPC server", func() error { return n.server.Serve(n.grpcListener) })
	return nil
}

// watch calls run in a new goroutine. If run returns an error, the node fails.
func (n *Node) watch(name string, run func() error) {
	n.served.Go(func() {
		if err := run(); err != nil {
			n.fail(fmt.Errorf("the %s failed: %w", name, err))
		}
	})
}

func (n *Node) fail(err error) {
	select {
	case n.failures <- err:
	default: // keep only the first error
	}
}

// awaitReady waits until the store can serve calls. In single-node mode, that takes a fraction of a second plus
// the time to replay the log. A cluster member also waits for a leader, which needs a quorum.
func (n *Node) awaitReady(ctx context.Context) error {
	for {
		changed := n.store.ReadyChanged()
		if n.store.Ready() {
			return nil
		}
		select {
		case <-changed:
		case err := <-n.failures:
			return err
		case <-ctx.Done():
			return fmt.Errorf("wait for the store to be ready: %w", context.Cause(ctx))
		}
	}
}

func (n *Node) onStop(cleanup func(context.Context)) { n.cleanups = append(n.cleanups, cleanup) }

// Stop shuts the node down gracefully. It reports NOT_SERVING, waits for the drain delay, transfers leadership if
// this node leads, and gives calls in flight up to the shutdown timeout to finish. It then closes the store, and
// finally the HTTP server. Further calls do nothing.
func (n *Node) Stop() { n.stop(time.After(n.cfg.DrainDelay)) }

// stop implements Stop. noticed fires when load balancers have had time to see that the node is unhealthy.
func (n *Node) stop(noticed <-chan time.Time) {
	n.stopOnce.Do(func() {
		began := time.Now()
		n.draining.Store(true)
		n.server.SetNotServing()
		<-noticed
		n.unwind()
		n.log.Info("stopped", "took", time.Since(began))
	})
}

// unwind undoes what Start did. It is called once.
func (n *Node) unwind() {
	close(n.stopping)
	ctx, cancel := context.WithTimeout(context.Background(), n.cfg.ShutdownTimeout)
	defer cancel()
	for len(n.cleanups) > 0 {
		last := len(n.cleanups) - 1
		n.cleanups[last](ctx)
		n.cleanups = n.cleanups[:last]
	}
	n.served.Wait()
}

// Check validates cfg and the certificate, token and policy files that it names, without starting a node.
func Check(cfg config.Config) error {
	_, insecure := loadSecurity(cfg)
	_, wrong := LoadPolicy(cfg.PolicyFile)
	return errors.Join(cfg.Validate(), insecure, wrong)
}
