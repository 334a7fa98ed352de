package server

import (
	"context"
	"mime"
	"net"
	"net/http"
	"path"
	"regexp"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/internal/envoy/forwardauth"
	"github.com/admitd/admit/internal/saturation"
	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/limiter"
	"github.com/admitd/admit/server/internal/tracing"
)

const (
	// httpTimeout exceeds the longest max_wait.
	httpTimeout      = 70 * time.Second
	uiTimeout        = 10 * time.Second
	httpWriteTimeout = 20 * time.Second
)

// compression matches the content codings that compress a body.
var compression = regexp.MustCompile(`(?i)\b(gzip|deflate|br|zstd|compress)\b`)

// uiMethods are the reads that the web UI needs.
var uiMethods = map[string]bool{
	admitv1.StatusService_QueueHealth_FullMethodName:  true,
	admitv1.StatusService_LaneHistory_FullMethodName:  true,
	admitv1.StatusService_GetTenant_FullMethodName:    true,
	admitv1.StatusService_ListTenants_FullMethodName:  true,
	admitv1.StatusService_ListPermits_FullMethodName:  true,
	admitv1.StatusService_TopShed_FullMethodName:      true,
	admitv1.StatusService_Explain_FullMethodName:      true,
	admitv1.DueWorkService_ListEntries_FullMethodName: true,
	admitv1.DueWorkService_GetEntry_FullMethodName:    true,
	admitv1.DueWorkService_ListGroups_FullMethodName:  true,
	admitv1.DueWorkService_ListDead_FullMethodName:    true,
	admitv1.EventService_ListEvents_FullMethodName:    true,
	admitv1.PolicyService_GetPolicy_FullMethodName:    true,
	admitv1.ClusterService_ListMembers_FullMethodName: true,

	admitv1.DueWorkService_ListWorkers_FullMethodName:  true,
	admitv1.DueWorkService_ListFinished_FullMethodName: true,
	admitv1.UsageService_GetUsage_FullMethodName:       true,
	admitv1.UsageService_ListBudgets_FullMethodName:    true,
}

// httpAPI serves POST /SERVICE/METHOD with the handlers and interceptors of gRPC.
type httpAPI struct {
	server      *Server
	gate        checkpoint
	interceptor grpc.UnaryServerInterceptor
	routes      httpRoutes
	readOnly    bool
	adminToken  string // this and openWork are set only by OpenHTTPAPI
	openWork    bool
	overload    *limiter.Groups
	waits       httpWaits
}

// httpRoutes holds connect's handler for each method.
type httpRoutes map[string]http.Handler

// Handle omits connect's catch-all route for each service, so that an unknown method is a plain 404.
func (r httpRoutes) Handle(pattern string, handler http.Handler) {
	if !strings.HasSuffix(pattern, "/") {
		r[pattern] = handler
	}
}

// newHTTPCounter returns the counter of API calls over HTTP.
func newHTTPCounter() *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "admit_http_calls_total", Help: "Completed API calls over HTTP, including those from the web UI.",
	}, []string{"call", "grpc_code"})
}

// HTTP returns a handler for the read-only methods that the web UI needs. A nil guard
// disables authentication.
func (s *Server) HTTP(guard Guard) http.Handler {
	h := newHTTPAPI(s, guard, 0)
	h.readOnly = true
	return h
}

// HTTPAPI returns a handler for every public unary method. It rejects Acquire, BatchAcquire and
// NextDue while maxWaiting of them are open; see httpWaits. A nil guard disables authentication. The caller
// checks the Host and Origin headers.
func (s *Server) HTTPAPI(guard Guard, maxWaiting int) http.Handler {
	return newHTTPAPI(s, guard, maxWaiting)
}

func newHTTPAPI(s *Server, guard Guard, maxWaiting int) *httpAPI {
	gate := checkpoint{guard, s.chains.authorizer.audit}
	h := &httpAPI{
		server: s, gate: gate, interceptor: s.chains.unary(gate), routes: httpRoutes{},
		overload: s.api.limiter.NewGroups(), waits: httpWaits{limit: int64(maxWaiting)},
	}
	methods := connect.NewServer()
	for method := range s.api.methods {
		methods.Register(connect.Method{Spec: connect.Spec{Procedure: method, StreamType: connect.StreamTypeUnary}, Handler: h.serveUnary})
	}
	connecthttp.Mount(h.routes, methods,
		connecthttp.WithCodecs(rawJSON{}), connecthttp.WithReadMaxBytes(maxReceiveBytes), connecthttp.WithCompressors())
	delete(h.routes, forwardv1.ForwardService_ReadPoint_FullMethodName) // for nodes only
	return h
}

func (h *httpAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	method := r.URL.Path
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if method == envoyJSONPath {
		method = ratelimitv3.RateLimitService_ShouldRateLimit_FullMethodName
		// Clients of envoyproxy/ratelimit send any content type to /json, so ignore it. A browser, which sets
		// Origin, must still send application/json, so that a cross-site request needs a CORS preflight.
		if r.Header.Get("Origin") == "" {
			mediaType = "application/json"
		}
	}
	forwardAuth := strings.HasPrefix(method, forwardauth.Prefix)
	if forwardAuth {
		method = ratelimitv3.RateLimitService_ShouldRateLimit_FullMethodName
	}
	switch {
	case h.routes[method] == nil && method != permissionsPath:
		http.NotFound(w, r)
	case !h.serves(method):
		http.Error(w, path.Base(method)+" is not served: HTTP is read-only with http_read_only", http.StatusNotFound)
	case forwardAuth:
		h.serveForwardAuth(w, r)
	case r.Method != http.MethodPost || mediaType != "application/json":
		// This also rejects what a browser sends to another site without a preflight, except for forward auth.
		http.Error(w, "POST a request as application/json", http.StatusUnsupportedMediaType)
	default:
		w.Header().Set("Cache-Control", "no-store")
		err := statusError(h.serve(w, r, method), true)
		code, _ := ending(err)
		h.server.httpCalls.WithLabelValues(path.Base(method), code).Inc()
		if method == ratelimitv3.RateLimitService_ShouldRateLimit_FullMethodName && isPoolFull(err) {
			writeHTTPErrorAs(w, http.StatusInternalServerError, err) // a 4xx would blame the gateway's client
		} else if err != nil {
			writeHTTPError(w, err)
		}
	}
}

func (h *httpAPI) serves(method string) bool {
	return !h.readOnly || uiMethods[method] || method == permissionsPath
}

// serve writes a successful response, or returns an error and writes nothing.
func (h *httpAPI) serve(w http.ResponseWriter, r *http.Request, method string) error {
	if method == permissionsPath {
		return h.servePermissions(w, r)
	}
	timeout := httpTimeout
	if uiMethods[method] {
		timeout = uiTimeout
	}
	// Extend the write deadline, which may be shorter than a long poll. The error is ignored, because not every
	// ResponseWriter supports deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(timeout + httpWriteTimeout))
	capture := &errorCapture{ResponseWriter: w}
	ctx, cancel := context.WithTimeout(context.WithValue(incoming(r), errorCaptureKey{}, capture), timeout)
	defer cancel()
	r = r.Clone(ctx)
	if coding := compression.FindString(r.Header.Get("Content-Encoding")); coding != "" {
		return invalidRequest("Content-Encoding is " + coding + ", but compressed bodies are not supported; send plain JSON")
	}
	// The API ignores media type parameters and any other Content-Encoding, such as UTF-8; connect would reject them.
	r.Header.Set("Content-Type", "application/json")
	r.Header.Del("Content-Encoding")
	if r.URL.Path == envoyJSONPath {
		return h.serveEnvoyJSON(w, r)
	}
	wait, err := h.enterUpload(ctx, method, r)
	if err != nil {
		return err
	}
	defer h.server.api.waits.Leave(wait) // the body is held until then
	h.routes[method].ServeHTTP(capture, r)
	return capture.err()
}

// serveUnary is connect's handler for every method.
func (h *httpAPI) serveUnary(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
	var body []byte
	if err := stream.Receive(&body); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err // a slow upload used up the deadline, or the caller has gone
	}
	resp, err := h.call(ctx, spec.Procedure, body)
	if err != nil {
		ctx.Value(errorCaptureKey{}).(*errorCapture).callErr = err
		return err
	}
	return stream.Send(resp)
}

func (h *httpAPI) call(ctx context.Context, method string, body []byte) ([]byte, error) {
	resp, err := h.invoke(ctx, method, func(into proto.Message) error { return decodeJSON(body, into) })
	if err != nil {
		return nil, err
	}
	return encodeJSON(method, resp)
}

// invoke calls a method's handler, subject to the overload limits. It runs after the body has
// been read, so slow senders do not count against those limits.
func (h *httpAPI) invoke(ctx context.Context, method string, decode func(proto.Message) error) (any, error) {
	return h.server.httpInFlight.run(context.WithValue(ctx, httpMethodKey{}, method), func(ctx context.Context) (any, error) {
		m := h.server.api.methods[method]
		leave := func() {}
		defer func() { leave() }()
		return h.gate.beforeDecoding(h.limited(method, m.Handler))(m.service, ctx, func(req any) error {
			if err := decode(req.(proto.Message)); err != nil {
				return err
			}
			left, ok := h.waits.enter(req)
			if !ok {
				h.server.router.limits.Reached(saturation.Waits)
				return errTooManyCalls
			}
			leave = left
			return h.checkAdminToken(ctx, method, req)
		}, h.interceptor)
	})
}

// limited counts a handler's calls as in flight, by the caller's credential.
func (h *httpAPI) limited(method string, handler grpc.MethodHandler) grpc.MethodHandler {
	return func(srv any, ctx context.Context, decode func(any) error, around grpc.UnaryServerInterceptor) (any, error) {
		from, _ := peer.FromContext(ctx)
		ctx, err := h.overload.Enter(ctx, identityOf(ctx).Name, method)
		if err != nil {
			return nil, err
		}
		defer limiter.Leave(ctx)
		return handler(srv, peer.NewContext(ctx, from), decode, around)
	}
}

type httpMethodKey struct{}

// httpMethod is grpc.Method for a call over HTTP.
func httpMethod(ctx context.Context) string {
	method, _ := ctx.Value(httpMethodKey{}).(string)
	return method
}

// incoming builds a gRPC-style context for an HTTP request, with its peer, credentials and trace
// header.
func incoming(r *http.Request) context.Context {
	from := &peer.Peer{Addr: remote(r.RemoteAddr)}
	if r.TLS != nil {
		from.AuthInfo = credentials.TLSInfo{State: *r.TLS}
	}
	md := metadata.MD{}
	md.Append("authorization", r.Header.Values("Authorization")...)
	md.Append(tracing.Header, r.Header.Values(tracing.Header)...)
	return metadata.NewIncomingContext(peer.NewContext(r.Context(), from), md)
}

// remote is an http.Request's RemoteAddr as a net.Addr.
type remote string

var _ net.Addr = remote("")

func (remote) Network() string  { return "tcp" }
func (a remote) String() string { return string(a) }
