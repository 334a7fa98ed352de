package sidecar

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/admitd/admit/internal/saturation"
)

// httpConnections limits the connections to the metrics and health endpoints.
const httpConnections = 64

// serveHTTP serves these endpoints, without authentication:
//
//   - /metrics: Prometheus metrics.
//   - /healthz: 200 while the process is alive.
//   - /readyz: 200 if the cluster is believed to be available and accepts the sidecar's credential,
//     otherwise 503. It is also 503 while the sidecar stops.
func (p *Process) serveHTTP(reg *prometheus.Registry) {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(reg, promhttp.HandlerOpts{
		ErrorLog: slog.NewLogLogger(p.log.Handler(), slog.LevelError), ErrorHandling: promhttp.ContinueOnError,
	}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { answer(w, http.StatusOK, "alive") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if !p.server.Serving() {
			answer(w, http.StatusServiceUnavailable, "no healthy upstream node is reachable")
			return
		}
		if p.credentialRejected(r.Context()) {
			answer(w, http.StatusServiceUnavailable, "the cluster rejects the sidecar's credential")
			return
		}
		answer(w, http.StatusOK, "ready")
	})
	srv := &http.Server{
		Handler: mux, ErrorLog: slog.NewLogLogger(p.log.Handler(), slog.LevelWarn),
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: maxHeaderBytes, ConnState: saturation.TrackIdle,
	}
	p.httpServer = srv
	p.running.Go(func() {
		if err := srv.Serve(p.http); !errors.Is(err, http.ErrServerClosed) {
			p.fail(fmt.Errorf("serve HTTP on %s: %w", p.HTTPAddr(), err))
		}
	})
}

// stop drains the sidecar. The HTTP server stops last, so that the drain can be monitored.
func (p *Process) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), p.cfg.ShutdownTimeout)
	defer cancel()
	p.server.Stop(ctx)
	err := errors.Join(p.journal.close(), p.client.Close())
	if p.httpServer != nil && p.httpServer.Shutdown(ctx) != nil {
		_ = p.httpServer.Close() // abort the requests that outlasted the timeout
	}
	p.running.Wait()
	return err
}

func answer(w http.ResponseWriter, code int, text string) {
	w.WriteHeader(code)
	_, _ = io.WriteString(w, text+"\n") // a caller who left needs no answer
}
