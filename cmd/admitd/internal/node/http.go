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

	"github.com/admitd/admit/internal/saturation"
	"github.com/admitd/admit/internal/webui"
	"github.com/admitd/admit/server"
)

// serveHTTP starts the HTTP server, which serves:
//
//   - /metrics: Prometheus metrics. With authentication, the caller needs a role that may scrape.
//   - /debug/pprof: pprof profiles for administrators, if the profiles setting is on.
//   - /healthz: 200 while the process is alive.
//   - /readyz: 200 while the node can serve or forward calls, and otherwise 503, as when it is starting or draining.
//   - /: the static files of the web UI, which contain no data.
//   - /api/: the JSON API, with the same authentication as gRPC. Without any, writes need the AdminToken.
//   - /forward-auth/: ShouldRateLimit for nginx, Caddy and Traefik.
//   - /json and /healthcheck: ShouldRateLimit and /readyz as envoyproxy/ratelimit serves them.
//   - /test/advance: moves the time of a node in test mode. Any other node refuses.
func (n *Node) serveHTTP(context.Context) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", n.guarded((*server.Permissions).MayScrape, "metrics, admin or an unscoped reader", promhttp.HandlerFor(n.reg, promhttp.HandlerOpts{
		ErrorLog:      slog.NewLogLogger(n.log.Handler(), slog.LevelError),
		ErrorHandling: promhttp.ContinueOnError,
	})))
	if n.cfg.Profiles {
		mux.Handle("GET /debug/pprof/", n.guarded((*server.Permissions).IsAdmin, "admin", profiles()))
	}
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { writeText(w, http.StatusOK, "alive") })
	mux.HandleFunc("GET /readyz", n.readyz)
	mux.HandleFunc("GET /healthcheck", n.healthcheck)
	mux.Handle("POST /test/advance", n.advanceHandler())
	mux.HandleFunc("/json", n.serveAPI)
	mux.HandleFunc("/forward-auth/", n.serveForwardAuth)
	mux.Handle("/", webui.Handler())
	mux.Handle("/api/", http.StripPrefix("/api", http.HandlerFunc(n.serveAPI)))
	srv := &http.Server{
		Handler:           mux,
		ErrorLog:          slog.NewLogLogger(n.log.Handler(), slog.LevelWarn),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       time.Minute,
		ConnState:         saturation.TrackIdle,
		MaxHeaderBytes:    16 << 10,
	}
	refuseGRPC(srv, n.GRPCAddr())
	if secured := n.security.httpTLS(); secured != nil {
		n.httpListener = tls.NewListener(n.httpListener, secured)
	}
	n.onStop(func(ctx context.Context) {
		if srv.Shutdown(ctx) != nil {
			_ = srv.Close() // the shutdown timeout has passed, so drop the remaining connections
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

// profiles serves the pprof endpoints. A profile may outlast the server's write timeout,
// because net/http/pprof extends the deadline by the profile's length.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}

// serveAPI serves the JSON API, or 503 until the gRPC server has been created.
func (n *Node) serveAPI(w http.ResponseWriter, r *http.Request) {
	api := n.api.Load()
	if api == nil {
		writeText(w, http.StatusServiceUnavailable, "the node is starting")
		return
	}
	api.ServeHTTP(w, r)
}

// serveForwardAuth is like serveAPI, but returns 503 until the node has a policy. Without one every request would be
// allowed, and nginx has no health check that would avoid this node.
func (n *Node) serveForwardAuth(w http.ResponseWriter, r *http.Request) {
	if !n.started.Load() {
		writeText(w, http.StatusServiceUnavailable, "the node is starting")
		return
	}
	n.serveAPI(w, r)
}

// guarded wraps next so that it serves only authenticated callers whose permissions satisfy allowed. roles lists the
// accepted roles for the error message. If authentication is off, it returns next.
func (n *Node) guarded(allowed func(*server.Permissions) bool, roles string, next http.Handler) http.Handler {
	if n.security.httpGuard == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, ok := n.security.httpGuard.Identify(r.TLS, server.BearerToken(r.Header.Get("Authorization")))
		switch {
		case !ok:
			n.auditDenial(caller, r, "the caller is not authenticated")
			w.Header().Set("WWW-Authenticate", "Bearer")
			writeText(w, http.StatusUnauthorized, "a valid bearer token or client certificate is required")
		case !allowed(caller.Permissions):
			n.auditDenial(caller, r, "it needs role "+roles)
			writeText(w, http.StatusForbidden, "permission denied: use a credential with role "+roles)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// auditDenial writes a denied HTTP request to the audit log. It logs the route pattern instead of the path, which the
// caller controls. The audit log belongs to the gRPC server, so denials before that exists are not logged.
func (n *Node) auditDenial(caller server.Identity, r *http.Request, reason string) {
	if n.api.Load() != nil {
		n.server.AuditDenial(caller, r.Pattern, r.RemoteAddr, reason)
	}
}

func writeText(w http.ResponseWriter, code int, text string) {
	w.WriteHeader(code)
	_, _ = io.WriteString(w, text+"\n") // fails only if the caller has disconnected
}
