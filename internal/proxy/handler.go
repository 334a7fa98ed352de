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
	cfg         *Config
	routes      []*route
	groups      []routeGroup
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
	for _, g := range h.groups {
		if rest := g[0].strip(req.URL); rest != nil {
			x := &exchange{handler: h, group: g, route: g[0], writer: w, in: req, url: rest, arrived: time.Now()}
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
	h := x.handler
	who, refused := h.identify(x.in, x.route)
	if refused != nil {
		return refused
	}
	x.caller = who
	if refused := x.checkRequest(); refused != nil {
		return refused
	}
	running := claim{limit: h.requests, tenant: who.tenant}
	x.waiting, x.buffered = claim{limit: h.waiting, tenant: who.tenant}, claim{limit: h.buffered, tenant: who.tenant}
	defer running.release()
	defer x.stopWaiting()
	if !running.grow(1) || !x.waiting.grow(1) {
		return refuse(http.StatusTooManyRequests, "QUEUE_FULL", "the tenant has too many requests in the proxy").shortly()
	}
	if x.body, refused = x.readBody(); refused != nil {
		return refused
	}
	req := x.providerRequest()
	if name, lists := req.ListsModels(); lists && x.group.byModel() {
		return x.listModels(name)
	}
	if refused := x.chooseRoute(req); refused != nil {
		return refused
	}
	if refused := x.prepare(req); refused != nil {
		return refused
	}
	x.forward()
	return nil
}

func (x *exchange) providerRequest() *provider.Request {
	return &provider.Request{Method: x.in.Method, Path: x.url.Path, ContentType: x.in.Header.Get("Content-Type"), Body: x.body}
}

func (x *exchange) chooseRoute(req *provider.Request) *refusal {
	r := x.route
	if x.group.byModel() {
		if r = x.group.routeFor(req.Model()); r == nil {
			return unknownModel(req.Model())
		}
	}
	x.useRoute(r)
	return x.checkRoute(r)
}

func (x *exchange) useRoute(r *route) {
	x.route, x.visits, x.work = r, make([]visit, len(r.targets.all)), client.Work{Pool: r.Pool, Tenant: x.caller.tenant}
}

// prepare finds out what the request asks of the target, and of admit. The first target's URL stands for all.
func (x *exchange) prepare(req *provider.Request) (refused *refusal) {
	r := x.route
	req.Path, req.DefaultMaxTokens = r.targets.all[0].resolve(x.in.URL, x.url).Path, int64(r.DefaultMaxTokens)
	var err error
	if x.call, err = r.provider.Read(req); err != nil {
		return refuse(http.StatusBadRequest, "INVALID_BODY", "%v", err)
	}
	p, refused := r.policy()
	if refused != nil {
		return refused
	}
	if x.call.Kind == provider.Free {
		name, lists := req.ListsModels()
		x.listsModels = lists && name == ""
	} else if x.work.Keys, refused = x.keysOf(req, p); refused != nil {
		return refused
	}
	return x.plan(p)
}

// plan decides what to ask admit for under a policy.
func (x *exchange) plan(p *pool) (refused *refusal) {
	category, byModel := x.route.category(x.in.Header, x.url.Path, &x.call, p)
	l := p.limits[category]
	switch {
	case !x.caller.categories.Allows(category) && !x.listsModels:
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
	case !slices.ContainsFunc(x.group, func(r *route) bool { return x.checkRoute(r) == nil }):
		return x.checkRoute(x.route)
	}
	return nil
}

func (x *exchange) checkRoute(r *route) *refusal {
	switch {
	case !x.caller.pools.Allows(r.Pool):
		return refuse(http.StatusForbidden, "PERMISSION_DENIED", "this API key may not use this route")
	case !r.allows(x.url.Path):
		return refuse(http.StatusForbidden, "PERMISSION_DENIED", "the route's allow_paths lack %.200q", x.url.Path)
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
