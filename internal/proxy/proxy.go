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
	"golang.org/x/net/netutil"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/client/middleware"
	"github.com/admitd/admit/internal/buildinfo"
	"github.com/admitd/admit/internal/node/tracing"
	"github.com/admitd/admit/internal/proxy/fairlimit"
	"github.com/admitd/admit/internal/proxy/provider"
	"github.com/admitd/admit/internal/proxy/targets"
)

const (
	// reloadInterval is how often the keys and the certificate are read again.
	reloadInterval = 5 * time.Second
	headerTimeout  = 10 * time.Second
	// callerIdleTimeout is above the idle timeouts of usual clients and load balancers, so that they hang up first.
	callerIdleTimeout = 2 * time.Minute
	// releaseTimeout is how long a stop waits for the last permits, which otherwise expire.
	releaseTimeout     = 5 * time.Second
	metricsConnections = 64
)

// Proxy is a running proxy.
type Proxy struct {
	cfg     Config
	log     *slog.Logger
	client  *client.Client
	handler *handler
	pools   map[string]*poolWatcher

	listener, metricsListener net.Listener
	server, metricsServer     *http.Server
	failures                  chan error

	stopping      atomic.Bool
	drain, cutOff context.CancelFunc
	background    sync.WaitGroup
	// reloadFailure is the last error of a reload, so that it is logged once.
	reloadFailure atomic.Value
}

// Check reports whether the files that cfg names can be used.
func Check(cfg Config) error {
	if _, err := loadPriceFiles(cfg.Routes); err != nil {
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
	c, err := client.Dial(strings.Join(cfg.Cluster, ","), opts...)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	return c, nil
}

// Run starts a proxy, calls ready once it serves, and stops it in order when ctx ends. It starts
// without a reachable cluster, but not with a pool or a credential that the cluster rejects.
func Run(ctx context.Context, cfg Config, log *slog.Logger, ready func(*Proxy)) (err error) {
	p := &Proxy{cfg: cfg, log: log, pools: map[string]*poolWatcher{}, failures: make(chan error, 2)}
	if p.client, err = dial(&cfg); err != nil {
		return err
	}
	defer p.client.Close()
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if err := p.buildHandler(reg); err != nil {
		return err
	}
	defer p.drain()
	defer p.cutOff()
	stopTracing, err := p.startTracing(reg)
	if err != nil {
		return err
	}
	defer stopTracing()
	if err := p.readPools(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	if cfg.Embedded {
		for _, w := range p.pools {
			w.revokeLeftovers(ctx)
		}
	}
	if err := p.serve(reg); err != nil {
		return err
	}
	for _, w := range p.pools {
		p.background.Go(func() { w.watch(p.handler.draining) })
	}
	p.background.Go(p.followFiles)
	log.Info("ready", "listen", p.Addr(), "metrics_addr", p.MetricsAddr())
	ready(p)
	select {
	case <-ctx.Done():
		log.Info("stopping")
	case err = <-p.failures:
	}
	p.stop()
	return err
}

// Addr is where callers connect.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// MetricsAddr is where metrics and health are served, or "".
func (p *Proxy) MetricsAddr() string {
	if p.metricsListener == nil {
		return ""
	}
	return p.metricsListener.Addr().String()
}

func (p *Proxy) buildHandler(reg prometheus.Registerer) error {
	cfg := &p.cfg
	h := &handler{
		cfg: cfg, unrouted: newRouteMetrics(reg, "", new(middleware.Stats)),
		requests: fairlimit.New(cfg.MaxRequests), waiting: fairlimit.New(cfg.MaxWaiting), buffered: fairlimit.New(cfg.MaxBufferBytes),
	}
	secrets, err := loadCredentials(cfg)
	if err != nil {
		return err
	}
	h.credentials.Store(secrets)
	prices, err := loadPriceFiles(cfg.Routes)
	if err != nil {
		return err
	}
	if h.recorder = (recorder{log: p.log, level: slog.LevelDebug}); cfg.LogCalls {
		h.recorder.level = slog.LevelInfo
	}
	for _, r := range cfg.Routes {
		upstreams, priorities, err := newUpstreams(&r)
		if err != nil {
			return err
		}
		if p.pools[r.Pool] == nil {
			p.pools[r.Pool] = &poolWatcher{client: p.client, name: r.Pool, timeout: cfg.DecisionTimeout, log: p.log, lines: lines{open: map[lineID]*line{}}}
		}
		log, stats := p.log.With("route", r.Name()), new(middleware.Stats)
		opts := []middleware.Option{middleware.WithTimeout(cfg.DecisionTimeout), middleware.WithStats(stats), middleware.WithLogger(log)}
		if r.FailOpen {
			opts = append(opts, middleware.WithFailOpen())
		}
		if !r.SuppliesKey() && !r.PassCredentials && r.Provider != "generic" && upstreams[0].url.Scheme == "https" {
			log.Warn("the target gets no API key; set provider_key_file, or pass_credentials to send the callers' own")
		}
		served := &route{
			Route: r, name: r.Name(), upstreams: upstreams, targets: targets.NewSet(priorities), provider: provider.Named(r.Provider), pool: p.pools[r.Pool], log: log,
			limiter: middleware.NewLimiter(p.client, opts...), metrics: newRouteMetrics(reg, r.Name(), stats),
		}
		registerTargets(reg, served)
		served.setPrices(&r, prices[r.PricesFile])
		h.routes, served.pool.routes = append(h.routes, served), append(served.pool.routes, served)
	}
	h.groups = groupRoutes(h.routes)
	h.draining, p.drain = context.WithCancel(context.Background())
	h.cutOff, p.cutOff = context.WithCancel(context.Background())
	p.handler = h
	return nil
}

// startTracing returns a function that sends the last spans.
func (p *Proxy) startTracing(reg prometheus.Registerer) (stop func(), err error) {
	if p.cfg.TracesEndpoint == "" {
		return func() {}, nil
	}
	metrics := tracing.NewMetrics()
	reg.MustRegister(metrics.Collector())
	host, _ := os.Hostname() // it only tells proxies apart
	spans, err := tracing.New(tracing.Options{
		Endpoint: p.cfg.TracesEndpoint, Ratio: p.cfg.TracesRatio, NodeID: host, Version: buildinfo.String(),
	}, p.log, metrics)
	if err != nil {
		return nil, fmt.Errorf("traces_endpoint: %w", err)
	}
	p.handler.recorder.tracer = spans.Tracer("github.com/admitd/admit/internal/proxy")
	return func() {
		if err := spans.Close(context.Background()); err != nil {
			p.log.Warn("some traces were lost", "error", err)
		}
	}, nil
}

// readPools reads each pool's policy once, and returns the errors that waiting does not end.
func (p *Proxy) readPools(ctx context.Context) error {
	var reading sync.WaitGroup
	for _, w := range p.pools {
		reading.Go(func() { w.refresh(ctx) })
	}
	reading.Wait()
	for name, w := range p.pools {
		switch st := status.Convert(w.err()); st.Code() {
		case codes.NotFound, codes.InvalidArgument:
			return fmt.Errorf("pool: the policy has no pool %q; apply a policy that has it, or name another", name)
		case codes.Unauthenticated, codes.PermissionDenied:
			return fmt.Errorf("cluster: the proxy needs a credential with the role dispatcher for the pool %q: %s", name, st.Message())
		case codes.Unimplemented:
			return errors.New("cluster: its nodes are too old for the proxy; upgrade them first")
		}
	}
	return nil
}

func (p *Proxy) serve(reg *prometheus.Registry) (err error) {
	if p.listener, err = net.Listen("tcp", p.cfg.Listen); err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	if p.cfg.MetricsAddr != "" {
		if p.metricsListener, err = net.Listen("tcp", p.cfg.MetricsAddr); err != nil {
			return errors.Join(fmt.Errorf("metrics_addr: %w", err), p.listener.Close())
		}
		p.metricsServer = p.newServer(p.monitoring(reg))
		p.start(func() error {
			return p.metricsServer.Serve(netutil.LimitListener(p.metricsListener, metricsConnections))
		})
	}
	p.server = p.newServer(p.handler)
	callers := netutil.LimitListener(p.listener, 2*p.cfg.MaxRequests+metricsConnections) // the rest are idle, or being refused
	if p.cfg.TLSCert == "" {
		p.start(func() error { return p.server.Serve(callers) })
		return nil
	}
	p.server.TLSConfig = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return p.handler.credentials.Load().certificate, nil
	}}
	p.start(func() error { return p.server.ServeTLS(callers, "", "") })
	return nil
}

func (p *Proxy) newServer(h http.Handler) *http.Server {
	return &http.Server{
		Handler: h, ErrorLog: slog.NewLogLogger(p.log.Handler(), slog.LevelWarn),
		ReadHeaderTimeout: headerTimeout, ReadTimeout: callerTimeout, IdleTimeout: callerIdleTimeout, MaxHeaderBytes: maxHeaderBytes,
	}
}

func (p *Proxy) start(serve func() error) {
	p.background.Go(func() {
		if err := serve(); !errors.Is(err, http.ErrServerClosed) {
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
		case !slices.ContainsFunc(p.handler.routes, func(r *route) bool { return r.FailOpen || r.pool.last.Load() != nil }):
			http.Error(w, "the proxy has not reached the cluster yet", http.StatusServiceUnavailable)
		default:
			fmt.Fprintln(w, "ready")
		}
	})
	return mux
}

func (p *Proxy) followFiles() {
	ticker := time.NewTicker(reloadInterval)
	defer ticker.Stop()
	for {
		select {
		case <-p.handler.draining.Done():
			return
		case <-ticker.C:
			p.Reload()
		}
	}
}

// Reload reads the keys and the certificate again. If a file is bad, it keeps all the previous ones.
func (p *Proxy) Reload() {
	secrets, err := loadCredentials(&p.cfg)
	if err == nil {
		p.handler.credentials.Store(secrets)
		p.reloadFailure.Store("")
	} else if p.reloadFailure.Swap(err.Error()) != err.Error() {
		p.log.Error("reloading keys or certificates failed; keeping the previous ones", "error", err)
	}
}

// SetPrices gives each route the prices of the one with its name, for the calls that arrive from now on.
// If a price file is bad, it changes nothing.
func (p *Proxy) SetPrices(routes []Route) error {
	files, err := loadPriceFiles(routes)
	if err != nil {
		return err
	}
	for _, r := range p.handler.routes {
		if i := slices.IndexFunc(routes, func(next Route) bool { return next.Name() == r.Name() }); i >= 0 {
			r.setPrices(&routes[i], files[routes[i].PricesFile])
		}
	}
	for _, w := range p.pools {
		w.warnOfMismatch()
	}
	return nil
}

// stop refuses the waiting requests, lets the running ones finish and releases their permits.
func (p *Proxy) stop() {
	began := time.Now()
	p.stopping.Store(true)
	time.Sleep(p.cfg.DrainDelay)
	p.drain()
	ctx, cancel := context.WithTimeout(context.Background(), p.cfg.ShutdownTimeout)
	defer cancel()
	if p.server.Shutdown(ctx) != nil {
		p.log.Warn("cutting off the responses that outlasted shutdown_timeout")
		_ = p.server.Close() // Shutdown has closed the listener
	}
	context.AfterFunc(ctx, p.cutOff) // for the calls that go on without their callers
	deadline, _ := ctx.Deadline()
	giveUp := time.AfterFunc(time.Until(deadline)+releaseTimeout, func() { _ = p.client.Close() })
	p.handler.exchanges.Wait()
	giveUp.Stop()
	for _, r := range p.handler.routes {
		for _, t := range r.upstreams {
			t.transport.CloseIdleConnections()
		}
	}
	if p.metricsServer != nil {
		_ = p.metricsServer.Close()
	}
	p.background.Wait()
	p.log.Info("stopped", "took", time.Since(began))
}
