package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/admitd/admit/internal/node/page"
	"github.com/admitd/admit/server"
)

// serveHTTP serves what operators and supervisors look at:
//
//   - /metrics for Prometheus, and nobody else where callers have to be known,
//   - /debug/pprof for administrators, where it is wanted,
//   - /healthz: the process answers,
//   - /readyz: the node decides, or has the leader decide; 503 before that and once
//     it drains,
//   - /, the web UI, which holds no data,
//   - /api/, the JSON API, with the same authentication as gRPC,
//   - /forward-auth/: ShouldRateLimit for nginx, Caddy and Traefik,
//   - /json and /healthcheck: ShouldRateLimit and /readyz as envoyproxy/ratelimit serves them.
func (n *Node) serveHTTP(context.Context) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", n.guarded((*server.Permissions).MayScrape, "metrics, admin or an unscoped reader", promhttp.HandlerFor(n.reg, promhttp.HandlerOpts{
		ErrorLog:      slog.NewLogLogger(n.log.Handler(), slog.LevelError),
		ErrorHandling: promhttp.ContinueOnError,
	})))
	if n.cfg.Profiles {
		mux.Handle("GET /debug/pprof/", n.guarded((*server.Permissions).IsAdmin, "admin", profiles()))
	}
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { say(w, http.StatusOK, "alive") })
	mux.HandleFunc("GET /readyz", n.readyz)
	mux.HandleFunc("GET /healthcheck", n.healthcheck)
	mux.HandleFunc("/json", n.serveAPI)
	mux.HandleFunc("/forward-auth/", n.serveForwardAuth)
	mux.Handle("/", page.Handler())
	mux.Handle("/api/", http.StripPrefix("/api", http.HandlerFunc(n.serveAPI)))
	srv := &http.Server{
		Handler:           mux,
		ErrorLog:          slog.NewLogLogger(n.log.Handler(), slog.LevelWarn),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    16 << 10,
	}
	refuseGRPC(srv, n.GRPCAddr())
	if secured := n.security.httpTLS(); secured != nil {
		n.httpListener = tls.NewListener(n.httpListener, secured)
	}
	n.onStop(func(ctx context.Context) {
		if srv.Shutdown(ctx) != nil {
			_ = srv.Close() // what is left was cut off for taking too long
		}
	})
	n.watch("HTTP server", func() error {
		if err := srv.Serve(n.httpListener); !errors.Is(err, http.ErrServerClosed) {
			return fmt.Errorf("serve HTTP on %s: %w", n.HTTPAddr(), err)
		}
		return nil
	})
	return nil
}

// profiles serves the pprof endpoints. Keep a profile to at most 25 seconds, so that it ends
// within the server's write timeout.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}

// serveAPI serves the API once the node has started.
func (n *Node) serveAPI(w http.ResponseWriter, r *http.Request) {
	api := n.api.Load()
	if api == nil {
		say(w, http.StatusServiceUnavailable, "the node is starting")
		return
	}
	api.ServeHTTP(w, r)
}

// serveForwardAuth also requires the first policy, without which every request would pass. nginx has no health check to notice that.
func (n *Node) serveForwardAuth(w http.ResponseWriter, r *http.Request) {
	if !n.started.Load() {
		say(w, http.StatusServiceUnavailable, "the node is starting")
		return
	}
	n.serveAPI(w, r)
}

// guarded lets only known callers through whose permissions are allowed; roles names those.
func (n *Node) guarded(allowed func(*server.Permissions) bool, roles string, next http.Handler) http.Handler {
	if n.security.watchers == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, ok := n.security.watchers.Identify(r.TLS, server.BearerToken(r.Header.Get("Authorization")))
		switch {
		case !ok:
			n.auditDenial(caller, r, "the caller is not authenticated")
			w.Header().Set("WWW-Authenticate", "Bearer")
			say(w, http.StatusUnauthorized, "a valid bearer token or client certificate is required")
		case !allowed(caller.Permissions):
			n.auditDenial(caller, r, "it needs role "+roles)
			say(w, http.StatusForbidden, "permission denied: use a credential with role "+roles)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// auditDenial logs the route and not the path, which is the caller's text. The audit log
// belongs to the server, so it misses denials while the node is starting.
func (n *Node) auditDenial(caller server.Identity, r *http.Request, reason string) {
	if n.api.Load() != nil {
		n.server.AuditDenial(caller, r.Pattern, r.RemoteAddr, reason)
	}
}

func say(w http.ResponseWriter, code int, text string) {
	w.WriteHeader(code)
	_, _ = io.WriteString(w, text+"\n") // a caller who left needs no answer
}
