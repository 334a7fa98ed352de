package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/node/tracing"
	"github.com/admitd/admit/cmd/admitd/internal/oidc"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/fairlimit"
	"github.com/admitd/admit/cmd/admitd/internal/reload"
	"github.com/admitd/admit/internal/auth/loopback"
	"github.com/admitd/admit/internal/buildinfo"
	"github.com/admitd/admit/internal/saturation"
)

const (
	headerTimeout = 10 * time.Second
	// callerIdleTimeout is above the idle timeouts of usual clients and load balancers, so that they hang up first.
	callerIdleTimeout  = 2 * time.Minute
	metricsConnections = 64
)

// Proxy is a running proxy.
type Proxy struct {
	cfg     Config
	log     *slog.Logger
	client  *client.Client
	handler *handler
	metrics *metrics
	limits  *saturation.Monitor

	listener, metricsListener net.Listener
	server, metricsServer     *httpServer
	failures                  chan error

	stopping      atomic.Bool
	drain, cutOff context.CancelFunc
	background    sync.WaitGroup
	// reloading serializes reloads, and guards reloadFailure: the last error of Reload, which is logged once.
	reloading     sync.Mutex
	reloadFailure string
	reloads       reload.Status
}

// Check reports whether the files that cfg names can be used.
func Check(cfg Config) error {
	if err := new(oidc.Issuers).CheckFiles(cfg.Issuers); err != nil {
		return err
	}
	if _, err := (priceFiles{}).reload(cfg.Routes); err != nil {
		return err
	}
	if _, err := loadCredentials(&cfg); err != nil || len(cfg.Cluster) == 0 {
		return err
	}
	c, err := dial(&cfg)
	if err != nil {
		return err
	}
	return c.Close()
}

func dial(cfg *Config) (*client.Client, error) {
	opts := []client.Option{client.WithSession()}
	if slices.ContainsFunc(cfg.Routes, func(r Route) bool { return r.Shares }) {
		opts = append(opts, client.WithShares())
	}
	if cfg.CACert != "" {
		opts = append(opts, client.WithTLSFiles(cfg.CACert, cfg.Cert, cfg.Key), client.WithTokenFile(cfg.TokenFile))
	}
	if cfg.EmbeddedToken != "" {
		opts = append(opts, client.WithDialOptions(loopback.Token(cfg.EmbeddedToken)...))
	}
	c, err := client.Dial(strings.Join(cfg.Cluster, ","), opts...)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	return c, nil
}

// Run starts a proxy, calls ready once it serves, and shuts it down gracefully when ctx ends. It fails if the
// cluster rejects a pool or the credential. It starts even if the cluster is unreachable, unless it is replacing
// another process (see checkReplacement).
func Run(ctx context.Context, cfg Config, log *slog.Logger, ready func(*Proxy)) (err error) {
	if cfg.Restarter == nil {
		cfg.Restarter = make(noRestart)
	}
	p := &Proxy{cfg: cfg, log: log, failures: make(chan error, 2)}
	if p.client, err = dial(&cfg); err != nil {
		return err
	}
	defer p.client.Close()
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	p.limits, err = saturation.Watch(log, reg, saturation.Connections, saturation.HTTPConnections,
		saturation.Requests, saturation.Waiting, saturation.BufferBytes, saturation.Reports, saturation.Spans)
	if err != nil {
		return err
	}
	p.buildHandler(reg)
	p.exportReloads(reg)
	defer p.background.Wait()
	defer p.drain()
	defer p.cutOff()
	secrets, err := loadCredentials(&cfg)
	if err != nil {
		return err
	}
	prices, err := priceFiles{}.reload(cfg.Routes)
	if err != nil {
		return err
	}
	stopTracing, err := p.startTracing(reg)
	if err != nil {
		return err
	}
	defer stopTracing()
	if err := p.install(ctx, cfg.Routes, secrets, prices); err != nil || ctx.Err() != nil {
		return err
	}
	if cfg.Embedded {
		for _, w := range p.handler.routing.Load().pools {
			w.revokeLeftovers(ctx)
		}
	}
	err = p.startOIDC()
	if err != nil {
		return err
	}
	err = p.checkReplacement(ctx)
	if err != nil {
		return err
	}
	err = p.listen()
	if err != nil {
		return err
	}
	p.serve(reg)
	p.background.Go(func() { every(p.handler.draining, reloadInterval, p.Reload) })
	p.background.Go(p.watchTargets)
	log.Info("ready", "listen", p.Addr(), "metrics_addr", p.MetricsAddr())
	ready(p)
	stop := p.stop
	select {
	case <-cfg.Restarter.Exit():
		log.Info("a new process has taken over; draining", "pid", os.Getpid())
		stop = p.stopAfterRestart
	case <-ctx.Done():
		log.Info("stopping")
	case err = <-p.failures:
	}
	began := time.Now()
	stop()
	log.Info("stopped", "took", time.Since(began))
	return err
}

// Addr returns the address that callers connect to.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// MetricsAddr returns the address for metrics and health checks, or "".
func (p *Proxy) MetricsAddr() string {
	if p.metricsListener == nil {
		return ""
	}
	return p.metricsListener.Addr().String()
}

// buildHandler sets p.handler to a handler that has no routes yet.
func (p *Proxy) buildHandler(reg prometheus.Registerer) {
	cfg := &p.cfg
	h := &handler{cfg: cfg, requests: fairlimit.New(cfg.MaxRequests), waiting: fairlimit.New(cfg.MaxWaiting), buffered: fairlimit.New(cfg.MaxBufferBytes)}
	h.budgetReads, h.limits = fairlimit.New(maxBudgetReads), p.limits
	h.routing.Store(new(routing))
	p.metrics = newMetrics(reg, &h.routing)
	h.unrouted = p.metrics.of("")
	h.recorder = (recorder{log: p.log, level: slog.LevelDebug})
	if cfg.LogCalls {
		h.recorder.level = slog.LevelInfo
	}
	h.draining, p.drain = context.WithCancel(context.Background())
	h.cutOff, p.cutOff = context.WithCancel(context.Background())
	p.handler = h
}

// startTracing starts exporting spans, if configured. stop flushes the remaining spans.
func (p *Proxy) startTracing(reg prometheus.Registerer) (stop func(), err error) {
	if p.cfg.TracesEndpoint == "" {
		return func() {}, nil
	}
	metrics := tracing.NewMetrics(p.limits)
	reg.MustRegister(metrics.Collector())
	host, _ := os.Hostname() // it only tells proxies apart
	spans, err := tracing.New(tracing.Options{
		Endpoint: p.cfg.TracesEndpoint, Ratio: p.cfg.TracesRatio, NodeID: host, Version: buildinfo.String(),
	}, p.log, metrics)
	if err != nil {
		return nil, fmt.Errorf("traces_endpoint: %w", err)
	}
	p.handler.recorder.tracer = spans.Tracer("github.com/admitd/admit/internal/proxy") // users filter by this scope
	return func() {
		if err := spans.Close(context.Background()); err != nil {
			p.log.Warn("some traces were lost", "error", err)
		}
	}, nil
}

// listen opens the listeners. It is the last step of startup that can fail, so a proxy that fails to start has
// accepted no connection.
func (p *Proxy) listen() (err error) {
	p.listener, err = p.cfg.Restarter.Listen("tcp", p.cfg.Listen)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	if p.cfg.MetricsAddr != "" {
		p.metricsListener, err = p.cfg.Restarter.Listen("tcp", p.cfg.MetricsAddr)
		if err != nil {
			return errors.Join(fmt.Errorf("metrics_addr: %w", err), p.listener.Close())
		}
	}
	err = p.cfg.Restarter.Ready()
	if err != nil { // the Restarter has the sockets too, until the process exits
		return fmt.Errorf("pid_file: %w; use a directory that the proxy can write to", err)
	}
	return nil
}

func (p *Proxy) serve(reg *prometheus.Registry) {
	if p.metricsListener != nil {
		scrapers := p.limits.Listener(p.metricsListener, saturation.HTTPConnections, metricsConnections)
		p.metricsServer = newHTTPServer(scrapers, p.monitoring(reg), p.log)
		p.start(p.metricsServer)
	}
	callers := p.limits.Listener(p.listener, saturation.Connections, 2*p.cfg.MaxRequests+metricsConnections) // room for idle and refused callers
	p.server = newHTTPServer(callers, p.handler, p.log)
	if p.cfg.TLSCert != "" {
		p.server.TLSConfig = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return p.handler.credentials.Load().certificate, nil
		}}
	}
	p.start(p.server)
}

func (p *Proxy) start(s *httpServer) {
	p.background.Go(func() {
		err := s.accept()
		if err != nil {
			p.failures <- fmt.Errorf("serve HTTP: %w", err)
		}
	})
}

func (p *Proxy) monitoring(reg *prometheus.Registry) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "alive") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		switch {
		case p.stopping.Load():
			http.Error(w, "draining", http.StatusServiceUnavailable)
		case !slices.ContainsFunc(p.handler.routing.Load().routes, func(r *route) bool { return r.FailOpen || r.pool.last.Load() != nil }):
			http.Error(w, "the proxy has not reached the cluster yet", http.StatusServiceUnavailable)
		default:
			fmt.Fprintln(w, "ready")
		}
	})
	return mux
}
