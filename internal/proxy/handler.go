package proxy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
)

// callerTimeout is how long a caller may take to send its body, or to accept a piece of the response.
const callerTimeout = time.Minute

// handler serves the routes.
type handler struct {
	cfg *Config
	// routes has the longest path first.
	routes      []*route
	credentials atomic.Pointer[credentials]
	// unrouted counts the requests that have no route.
	unrouted routeMetrics

	requests, waiting, buffered *fairLimit
	// draining ends when the proxy begins to stop.
	draining context.Context
	// exchanges outlive their requests by the release of a permit.
	exchanges sync.WaitGroup
}

func (h *handler) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	for _, r := range h.routes {
		if rest := r.strip(req.URL); rest != nil {
			x := &exchange{handler: h, route: r, writer: w, in: req, url: rest, arrived: time.Now()}
			if refused := x.serve(); refused != nil {
				x.refuse(refused)
			}
			return
		}
	}
	refused := refuse(http.StatusNotFound, "NO_ROUTE", "no route has the path %.200q", req.URL.Path)
	h.unrouted.refused(refused)
	refused.write(w, provider.Named(""))
}

func (x *exchange) refuse(refused *refusal) {
	if x.in.Context().Err() != nil && refused.status != http.StatusRequestTimeout {
		x.route.metrics.abandoned.Inc()
		return
	}
	x.route.metrics.refused(refused)
	x.route.log.Debug("refused a request", "tenant", x.caller.tenant, "status", refused.status, "reason", refused.reason)
	refused.write(x.writer, x.route.provider)
}

// serve checks a request and forwards it, or returns why not.
func (x *exchange) serve() *refusal {
	h, r := x.handler, x.route
	who, refused := h.identify(x.in, r)
	if refused != nil {
		return refused
	}
	if refused := x.checkRequest(); refused != nil {
		return refused
	}
	x.caller = who
	running := claim{limit: h.requests, tenant: who.tenant}
	x.waiting, x.buffered = claim{limit: h.waiting, tenant: who.tenant}, claim{limit: h.buffered, tenant: who.tenant}
	defer running.release()
	defer x.stopWaiting()
	if !running.grow(1) || !x.waiting.grow(1) {
		return refuse(http.StatusTooManyRequests, "QUEUE_FULL", "the tenant has too many requests in the proxy").shortly()
	}
	if refused := x.read(); refused != nil {
		return refused
	}
	p, refused := r.policy()
	if refused != nil {
		return refused
	}
	if refused := x.plan(p); refused != nil {
		return refused
	}
	x.forward()
	return nil
}

// read finds out what the request asks of the target.
func (x *exchange) read() (refused *refusal) {
	if x.body, refused = x.readBody(); refused != nil {
		return refused
	}
	r := x.route
	x.target = r.resolve(x.in.URL, x.url)
	req := &provider.Request{
		Method: x.in.Method, Path: x.target.Path, ContentType: x.in.Header.Get("Content-Type"), Body: x.body,
		DefaultMaxTokens: int64(r.DefaultMaxTokens),
	}
	var err error
	if x.call, err = r.provider.Read(req); err != nil {
		return refuse(http.StatusBadRequest, "INVALID_BODY", "%v", err)
	}
	if x.work = (client.Work{Pool: r.Pool, Tenant: x.caller.tenant}); x.call.Kind != provider.Free {
		x.work.Keys, refused = r.keysOf(x.in.Header, req)
	}
	return refused
}

// plan decides what to ask admit for under a policy.
func (x *exchange) plan(p *pool) (refused *refusal) {
	category, byModel := x.route.category(x.in.Header, x.url.Path, &x.call, p)
	l := p.limits[category]
	switch {
	case !x.caller.categories.Allows(category):
		return refuse(http.StatusForbidden, "PERMISSION_DENIED", "this API key may not use the category %.128q", category)
	case p == unknownPool:
		l = p.limits[""]
	case l == nil:
		return refuse(http.StatusBadRequest, "INVALID_FIELD", "the pool has no category %.128q", category)
	}
	b, refused := newBill(x.route, &x.call, x.url.Path, l)
	if refused == nil {
		x.policy, x.bill, x.work.Category, x.byModel = p, b, category, byModel
		x.scope = scopeOf(&x.call, l)
	}
	return refused
}

// checkRequest refuses what could reach beyond the target's path, or echo the provider's key.
func (x *exchange) checkRequest() *refusal {
	path := x.url.Path
	dots := func(segment string) bool {
		segment, _, _ = strings.Cut(segment, ";") // some servers drop parameters first
		return segment == "." || segment == ".."
	}
	switch {
	case x.in.Method == http.MethodTrace || x.in.Method == http.MethodConnect || strings.EqualFold(x.in.Header.Get("Upgrade"), "websocket"):
		return refuse(http.StatusBadRequest, "UNSUPPORTED", "the proxy does not forward TRACE, CONNECT or WebSockets")
	case slices.ContainsFunc(strings.FieldsFunc(path, func(r rune) bool { return r == '/' || r == '\\' }), dots):
		return refuse(http.StatusBadRequest, "INVALID_FIELD", "the path must not have a . or .. segment")
	case !x.route.allows(path):
		return refuse(http.StatusForbidden, "PERMISSION_DENIED", "the route's allow_paths lack %.200q", path)
	}
	return nil
}

// readBody reads the whole body, which is needed for the estimate and after a 429.
func (x *exchange) readBody() ([]byte, *refusal) {
	limit, length := x.handler.cfg.MaxBodyBytes, x.in.ContentLength
	tooLarge := func() *refusal {
		return refuse(http.StatusRequestEntityTooLarge, "BODY_TOO_LARGE", "the body is larger than max_body_bytes, which is %d", limit)
	}
	if length == 0 {
		return nil, nil
	} else if length > int64(limit) {
		return nil, tooLarge()
	}
	var body []byte
	for size := max(int(length), 4096); len(body) <= limit; size *= 2 {
		if size = min(size, limit) + 1; length > 0 {
			size = int(length) + 1 // the last byte makes room to see the end
		}
		if !x.buffered.grow(size - cap(body)) {
			return nil, refuse(http.StatusTooManyRequests, "QUEUE_FULL", "the tenant's waiting requests fill its part of max_buffer_bytes").shortly()
		}
		body = append(make([]byte, 0, size), body...)
		for len(body) < size {
			n, err := x.in.Body.Read(body[len(body):size])
			switch body = body[:len(body)+n]; {
			case err == io.EOF && len(body) <= limit:
				return body, nil
			case errors.Is(err, os.ErrDeadlineExceeded):
				return nil, refuse(http.StatusRequestTimeout, "BODY_TIMEOUT", "the body did not arrive within %s", callerTimeout)
			case err != nil && err != io.EOF:
				return nil, refuse(http.StatusBadRequest, "INVALID_BODY", "the body is incomplete")
			}
		}
	}
	return nil, tooLarge()
}

// policy returns the pool's last known policy. Without one a request could pass the meters, so it
// runs only if the route fails open.
func (r *route) policy() (*pool, *refusal) {
	if p := r.pool.last.Load(); p != nil {
		return p, nil
	}
	switch code := status.Code(r.pool.err()); {
	case code != codes.Unavailable && code != codes.DeadlineExceeded:
		return nil, refusalFor(r.pool.err())
	case r.FailOpen:
		return unknownPool, nil
	}
	return nil, unavailable()
}
