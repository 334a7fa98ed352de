package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/reload"
	"github.com/admitd/admit/internal/saturation"
)

// Config configures a sidecar process.
type Config struct {
	Options
	// Listen is the address that workers connect to: unix:PATH, or host:port on loopback.
	Listen string
	// SocketMode is the file mode of a Unix socket.
	SocketMode fs.FileMode
	// StateDir stores permits across restarts. If empty, it is derived from Listen.
	StateDir string
	// Upstream lists the cluster's nodes, each as host:port.
	Upstream []string
	// CACert is the file of CA certificates for verifying nodes. If empty, connections are
	// plaintext.
	CACert string
	// Cert and Key are the files of the sidecar's client certificate, and TokenFile holds its
	// bearer token. All are optional, and need CACert.
	Cert, Key, TokenFile string
	// HTTPAddr is the address for metrics and health checks. Empty disables them.
	HTTPAddr string
	// ShutdownTimeout is how long calls in flight may take to finish at shutdown.
	ShutdownTimeout time.Duration
}

// Process is a running sidecar, with its listeners.
type Process struct {
	cfg     Config
	log     *slog.Logger
	client  *client.Client
	server  *Server
	journal *journal
	// api and http are the gRPC and HTTP listeners. http is nil if HTTPAddr is empty.
	api, http  net.Listener
	httpServer *http.Server
	running    sync.WaitGroup
	failures   chan error
}

// Check returns an error if the upstream addresses or credential files in cfg are unusable.
func Check(cfg Config) error {
	c, err := cfg.dial()
	if err != nil {
		return err
	}
	return c.Close()
}

// Run runs a sidecar until ctx ends or a server fails, and then shuts it down gracefully. It calls
// ready once the sidecar accepts calls, even if the cluster is unreachable. The end of ctx is not
// an error.
func Run(ctx context.Context, cfg Config, log *slog.Logger, ready func(*Process)) error {
	p := &Process{cfg: cfg, log: log, failures: make(chan error, 2)}
	if err := p.start(); err != nil {
		return err
	}
	log.Info("ready", "listen", p.Addr(), "http_addr", p.HTTPAddr(), "upstream", strings.Join(cfg.Upstream, ","))
	ready(p)
	var failure error
	select {
	case <-ctx.Done():
		log.Info("stopping")
	case failure = <-p.failures:
		log.Error("the sidecar failed and is shutting down", "error", failure)
	}
	began := time.Now()
	err := p.stop()
	log.Info("stopped", "took", time.Since(began))
	return errors.Join(failure, err)
}

// Addr returns the address that workers connect to, as a gRPC target.
func (p *Process) Addr() string {
	if a := p.api.Addr(); a.Network() == "unix" {
		return unixScheme + a.String()
	}
	return p.api.Addr().String()
}

// HTTPAddr returns the address for metrics and health checks, or "" if they are disabled.
func (p *Process) HTTPAddr() string {
	if p.http == nil {
		return ""
	}
	return p.http.Addr().String()
}

// start opens the listeners first, because an address in use is the most likely mistake.
func (p *Process) start() (err error) {
	opened := []func() error{}
	defer func() {
		if err != nil {
			for _, undo := range opened {
				_ = undo() // the first error is the one that counts
			}
		}
	}()
	if p.api, err = listen(p.cfg.Listen, p.cfg.SocketMode); err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	opened = append(opened, p.api.Close)
	if p.cfg.HTTPAddr != "" {
		if p.http, err = listenTCP(p.cfg.HTTPAddr); err != nil {
			return fmt.Errorf("http_addr: %w", err)
		}
		opened = append(opened, p.http.Close)
	}
	if p.client, err = p.cfg.dial(); err != nil {
		return err
	}
	opened = append(opened, p.client.Close)
	if err = p.openState(); err != nil {
		return err
	}
	opened = append(opened, p.journal.close)
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if p.server, err = New(p.client, p.cfg.Options, p.log, reg); err != nil {
		return err
	}
	p.server.reloads.Watch(reload.ClusterCredentials, p.cfg.credentials().Unusable)
	if p.journal != nil {
		recovered := p.server.table.restore(p.journal)
		p.log.Info("recovered permits", "permits", recovered, "file", p.journal.path())
	}
	p.running.Go(func() { p.fail(p.server.Serve(p.api)) })
	if p.http != nil {
		p.http = p.server.limits.Listener(p.http, saturation.HTTPConnections, httpConnections)
		p.serveHTTP(reg)
	}
	return nil
}

func (p *Process) fail(err error) {
	if err != nil {
		p.failures <- err
	}
}

// dial returns a client of the cluster.
func (cfg Config) dial() (*client.Client, error) {
	// The sidecar creates no spans. It only propagates the workers' trace context to the nodes.
	opts := append(cfg.security(), client.WithSession(), client.WithTracing(noop.NewTracerProvider()))
	c, err := client.Dial(strings.Join(cfg.Upstream, ","), opts...)
	if err != nil {
		return nil, cmp.Or(cfg.credentials().Check(), fmt.Errorf("upstream: %w", err))
	}
	return c, nil
}
